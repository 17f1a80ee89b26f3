//go:build long

package nodetest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

func bindBrokenBatch(r *reprise.Registry, _ string) {
	list, index := reprise.NewActivity[int, reprise.Page[int, int]]("list"), reprise.NewActivity[int, reprise.None]("index")
	reprise.Bind(r, list, func(context.Context, int) (reprise.Page[int, int], error) {
		return reprise.Page[int, int]{Items: []int{1}}, nil
	})
	reprise.Bind(r, index, func(context.Context, int) (reprise.None, error) {
		return reprise.None{}, reprise.NewError("broken", "it is broken")
	})
	reprise.Bind(r, reprise.NewOrchestrator[int, int64]("import"), func(o *reprise.Orchestration, _ int) (int64, error) {
		report, err := reprise.Batch(o, list, index, 1, reprise.Tolerate(1))
		return report.Failed, err
	})
}

var importRun = api.StartRequest{Instance: api.InstanceRef{Hub: "default", ID: "import"}, Execution: "e1", Name: "import", Input: history.Payload("0")}

func TestARunKnowsABatchFromBeforeTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindBrokenBatch
		w.release(history.RerunLevel - 1)
		w.start("n1", 1)
		w.ready()
		ref := w.submit(importRun)
		time.Sleep(time.Minute)
		if in := w.status(w.nodes["n1"], ref); in.HasBatch || len(in.Causes) != 1 {
			t.Fatalf("before the upgrade, the run is %+v", in)
		}
		w.upgrade("n1", newer)
		time.Sleep(15 * time.Minute)
		if in := w.endsAs(ref, history.Completed, "1"); !in.HasBatch {
			t.Errorf("after the upgrade, the run is %+v", in)
		}
	})
}

func TestABatchRetryWithoutCodeSaysSo(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindBrokenBatch
		w.start("a", 1)
		w.ready()
		if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), importRun); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		w.crash("a")
		w.bind = func(*reprise.Registry, string) {}
		w.start("a", 0)
		w.ready()
		stage := &theatre{testCluster: w, ports: map[string]theatrePort{}}
		stage.open("a")
		ctx, c := w.within(10*time.Minute), stage.via("a")
		retry, err := c.RetryBatch(ctx, "import", "")
		stage.must(err)
		after, err := c.WaitForBatchRetry(ctx, retry)
		if t.Log(after.HeldUp); err != nil || after.Repaired || len(after.HeldUp) != 1 || !strings.Contains(after.HeldUp[0], "list") {
			t.Errorf("the outcome is %+v, %v", after, err)
		}
	})
}

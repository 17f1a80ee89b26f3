//go:build long

package nodetest

import (
	"context"
	"strings"
	"sync/atomic"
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

func TestRestoredItemsHaveTheirOldKeys(t *testing.T) {
	for name, c := range map[string]struct{ before, after, want string }{
		"a sorted list has changed": {"8 10 11 12", "9 10 12 13", "10 11 12 13 8 9"},
		"equal items":               {"1 2 2 1 3", "1 2 2 1 3", "1 1 2 2 3"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var bank keyedBank
				var listed atomic.Value
				w.bind = func(r *reprise.Registry, _ string) {
					list := reprise.NewActivity[int, reprise.Page[remittance, int]]("list")
					reprise.Bind(r, remit, bank.remit)
					reprise.Bind(r, list, func(_ context.Context, from int) (page reprise.Page[remittance, int], _ error) {
						all := strings.Fields(listed.Load().(string))
						if page.Items = []remittance{{Invoice: all[from]}}; from+1 < len(all) {
							page.Next = from + 1
						}
						return page, nil
					})
					reprise.Bind(r, payables, func(o *reprise.Orchestration, _ string) (none reprise.None, _ error) {
						if _, err := invoiced.Await(o); err != nil {
							return none, err
						}
						return none, problemOf(reprise.Batch(o, list, remit, 2))
					})
				}
				p, n := payer{w, reprise.JSON}, w.start("a", 1)
				w.ready()
				p.begin(n, "all", "")
				backup, _, _ := w.backUp(n)
				listed.Store(c.before)
				p.finish(n, "all")
				w.crash("a")
				time.Sleep(time.Hour) // simulated; the old cluster is gone
				listed.Store(c.after)
				p.finish(w.restore("x", backup), "all")
				if got := bank.of(""); got != c.want {
					t.Errorf("it has paid the invoices %s, want %s", got, c.want)
				}
			})
		})
	}
}

// Other languages tell "" from no cursor, although a list takes both for its beginning.
func TestAListDoesNotBeginAgain(t *testing.T) {
	for afterLast, want := range map[string]history.Status{"": history.Completed, "start": history.Failed} {
		bubble(t, func(t *testing.T, w *testCluster) {
			var bank keyedBank
			w.bind = func(r *reprise.Registry, _ string) {
				list := reprise.NewActivity[*string, reprise.Page[remittance, *string]]("list")
				reprise.Bind(r, remit, bank.remit)
				reprise.Bind(r, list, func(_ context.Context, at *string) (reprise.Page[remittance, *string], error) {
					if at != nil && *at == "2" {
						return reprise.Page[remittance, *string]{Items: []remittance{{Invoice: "2"}}, Next: &afterLast}, nil
					}
					return reprise.Page[remittance, *string]{Items: []remittance{{Invoice: "1"}}, Next: new("2")}, nil
				})
				reprise.Bind(r, reprise.NewOrchestrator[int, reprise.BatchReport]("import"), func(o *reprise.Orchestration, _ int) (reprise.BatchReport, error) {
					return reprise.Batch(o, list, remit, 2)
				})
			}
			n := w.start("n1", 1)
			w.ready()
			ref := w.submit(importRun)
			time.Sleep(time.Minute) // simulated; a list that begins again would never end
			if in := w.status(n, ref); in.Status != want || bank.of("") != "1 2" {
				t.Errorf("with the last cursor %q, the run is %v, and has paid %s", afterLast, in.Status, bank.of(""))
			}
		})
	}
}

//go:build long

package nodetest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// workCounts adds up the work that all nodes report, by "kind name state", without zeros. waited is the longest wait.
func workCounts(w *testCluster) (counts map[string]int, waited map[string]time.Duration) {
	w.t.Helper()
	counts, waited = map[string]int{}, map[string]time.Duration{}
	for _, n := range w.nodes {
		families, err := n.Metrics().Gather()
		if err != nil {
			w.t.Fatal(err)
		}
		for _, f := range families {
			for _, m := range f.GetMetric() {
				if value, l := m.GetGauge().GetValue(), m.GetLabel(); f.GetName() == "reprise_work_wait_seconds" {
					waited[l[1].GetValue()] = max(waited[l[1].GetValue()], time.Duration(value)*time.Second)
				} else if f.GetName() == "reprise_work_items" && value != 0 {
					counts[l[0].GetValue()+" "+l[1].GetValue()+" "+l[2].GetValue()] += int(value)
				}
			}
		}
	}
	return counts, waited
}

func (w *testCluster) wantWork(want map[string]int) {
	w.t.Helper()
	time.Sleep(10 * time.Second) // for new leaders, and for all that can begin
	if got, _ := workCounts(w); !maps.Equal(got, want) {
		w.t.Fatalf("the nodes report %v, want %v", got, want)
	}
}

var (
	spread = reprise.NewOrchestrator[spreadInput, int]("spread")
	// absent is bound by nobody, and the others by bindSpread.
	spreadActivities = []string{"absent", "capped", "failing", "lengthy"}
)

type spreadInput struct {
	Activity string
	Count    int
}

// bindSpread binds an orchestrator that starts many activities of one name.
func bindSpread(r *reprise.Registry, _ string) {
	activities := map[string]reprise.Activity[int, int]{}
	for _, name := range spreadActivities {
		activities[name] = reprise.NewActivity[int, int](name)
	}
	reprise.Bind(r, spread, func(o *reprise.Orchestration, in spreadInput) (int, error) {
		var futures []reprise.Future[int]
		for range in.Count {
			futures = append(futures, activities[in.Activity].Start(o, 0, reprise.Retry(2, time.Hour), reprise.Timeout(2*time.Hour)))
		}
		all, err := reprise.All(o, futures...)
		return len(all), err
	})
	anHour := func(ctx context.Context, _ int) (int, error) {
		select {
		case <-time.After(time.Hour):
		case <-ctx.Done():
		}
		return 0, ctx.Err()
	}
	reprise.Bind(r, activities["lengthy"], anHour)
	reprise.Bind(r, activities["capped"], anHour)
	reprise.LimitActivity(r, activities["capped"], reprise.ActivityLimits{AtOnce: 1})
	reprise.Bind(r, activities["failing"], func(context.Context, int) (int, error) { return 0, reprise.NewError("refused", "not now") })
}

func TestWorkThatWaitsIsCountedOnce(t *testing.T) {
	for name, inMemory := range map[string]int{"in memory": 0, "on the disk": 2} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bind, w.configure = bindSpread, func(c *cluster.Config) { c.Limits.Attempts = inMemory }
				names := []string{"n1", "n2", "n3"}
				for _, name := range names {
					w.start(name, 3)
				}
				w.ready()
				n := w.nodes["n1"]
				for i := range 200 { // more than a partition reads
					w.launch(n, startOf("unknown", fmt.Sprint("u", i), 0))
				}
				w.launch(n, startOf("forgotten", "f", 0))
				w.signal(n, "@nobody@1", "add", 1, api.RequestIdentity{})
				for _, activity := range spreadActivities {
					w.launch(n, startOf("spread", activity, spreadInput{activity, 10}))
				}
				want := map[string]int{
					"orchestrator unknown waiting": 200, "orchestrator forgotten waiting": 1, "entity nobody waiting": 1,
					"activity absent waiting": 10, "activity capped running": 3, "activity capped limited": 7, "activity lengthy running": 10,
				}
				w.wantWork(want)

				time.Sleep(time.Minute)
				for _, name := range names { // none must see another one die, or attempts become suspects
					w.network.Pause(peer.NodeID(name))
				}
				for _, name := range names {
					w.crash(name)
				}
				for _, name := range names {
					w.start(name, 0)
				}
				w.ready()
				w.wantWork(want)
				_, waited := workCounts(w)
				if min(waited["unknown"], waited["nobody"], waited["absent"]) < time.Minute || waited["capped"] != 0 {
					t.Errorf("after the restart, the oldest have waited %v", waited)
				}

				n = w.nodes["n2"]
				suspend := func(id string) {
					if err := n.Suspend(w.within(time.Minute), api.SuspendRequest{Instance: refOf(id)}); err != nil {
						t.Fatal(err)
					}
				}
				suspend("f")
				for i := range 190 {
					suspend(fmt.Sprint("u", i))
				}
				for _, id := range []string{"u0", "u199", "absent", "lengthy"} {
					if err := n.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: refOf(id)}); err != nil {
						t.Fatal(err)
					}
				}
				w.wantWork(map[string]int{"orchestrator unknown waiting": 9, "entity nobody waiting": 1, "activity capped running": 3, "activity capped limited": 7})
			})
		})
	}
}

func TestSuspectsCountAsWork(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindSpread
		w.start("a", 1)
		w.ready()
		ref := w.launch(w.nodes["a"], startOf("spread", "lengthy", spreadInput{"lengthy", 10}))
		suspect := func(c history.Cause) bool { return c.State == history.ActivitySuspect }
		for deaths := 0; !slices.ContainsFunc(w.status(w.nodes["a"], ref).Causes, suspect); deaths++ {
			if deaths == 6 {
				t.Fatal("no attempt waits for a trial")
			}
			w.crash("a")
			w.start("a", 1)
			w.ready()
			pass(100 * time.Millisecond)
		}
		if got, _ := workCounts(w); got["activity lengthy running"]+got["activity lengthy limited"]+got["activity lengthy waiting"] != 10 {
			t.Errorf("the node reports %v", got)
		}
	})
}

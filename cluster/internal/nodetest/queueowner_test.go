//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// changeQueue changes a queue through a node.
func (w *testCluster) changeQueue(by string, c history.QueueChange) history.QueueState {
	w.t.Helper()
	q, err := w.nodes[by].ChangeQueue(w.t.Context(), "default", c, api.RequestIdentity{})
	if err != nil {
		w.t.Fatal(err)
	}
	return q
}

// Every node shows the same queues, and a repeated change does not undo a later one.
func TestQueuesAreChangedThroughAnyNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		pause, who := history.QueueChange{Queue: "q0", Paused: new(true)}, api.RequestIdentity{ID: "pause", Sent: time.Now()}
		for name, n := range w.nodes {
			if _, err := n.ChangeQueue(t.Context(), "default", pause, api.RequestIdentity{}); !errors.Is(err, api.ErrNotFound) {
				t.Errorf("the pause of an unknown queue through %s: %v", name, err)
			}
			if _, err := n.Queue(t.Context(), "default", history.QueueQuery{Queue: "q0", Key: new("\x00")}); !errors.Is(err, api.ErrInvalid) {
				t.Errorf("an invalid key through %s: %v", name, err)
			}
		}
		for i := range 6 {
			w.changeQueue("b", history.QueueChange{Queue: fmt.Sprint("q", i), Declared: &history.QueueLimits{PerKey: 3, InAll: 9}, PerKey: new(0)})
		}
		if q, err := a.ChangeQueue(t.Context(), "default", pause, who); err != nil || !q.Set.Paused {
			t.Fatalf("%+v, %v", q, err)
		}
		w.changeQueue("c", history.QueueChange{Queue: "q0", Paused: new(false)})
		if q, err := a.ChangeQueue(t.Context(), "default", pause, who); err != nil || q.Set.Paused {
			t.Errorf("after a copy of the pause: %+v, %v", q, err)
		}
		w.changeQueue("c", history.QueueChange{Queue: "q5", Delete: true})
		for name, n := range w.nodes {
			all, err := n.Queues(t.Context(), "default")
			if err != nil || len(all) != 5 || all[4].Name != "q4" || all[4].Limits != (history.QueueLimits{InAll: 9}) || all[4].Set.PerKey == nil {
				t.Errorf("%s lists %+v, %v", name, all, err)
			}
			if all, err := n.Queues(t.Context(), "other"); err != nil || len(all) > 0 {
				t.Errorf("%s lists %+v in another task hub, %v", name, all, err)
			}
		}
	})
}

func TestRefusalsAndEvictionsAreCounted(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		for i, whenFull := range []history.WhenFull{history.FullRefuses, history.FullRefuses, history.FullRefuses, history.FullCancelsOldest} {
			req := startOf("list", fmt.Sprint("run-", i), collection{Want: 1})
			req.Queue = &history.QueueEntry{Queue: "runs", Limits: &history.QueueLimits{PerKey: 1, MaxWaiting: 9, WhenFull: whenFull}}
			if _, err := a.StartInstance(w.within(time.Minute), req); errors.Is(err, api.ErrQueueFull) != (i == 1 || i == 2) {
				t.Fatalf("start %d: %v", i, err)
			}
		}
		w.crash("a")
		a = w.start("a", 1)
		w.until("the metrics count them", func() bool {
			m := gathered(t, a)
			return m["reprise_queue_refused_total"] == 2 && m["reprise_queue_evicted_total"] == 1
		})
	})
}

// In a paused cluster, an operator pauses one key, gives another one more places, and holds a limiter. Nothing runs
// before the resumption.
func TestFlowIsChangedAfterAPausedRestore(t *testing.T) {
	provider := reprise.NewLimiter("provider", reprise.AtMost(10, time.Second))
	ask := reprise.NewActivity[int, int]("ask", reprise.Uses(provider))
	bubble(t, func(t *testing.T, w *testCluster) {
		var asked ledger
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, ask, func(context.Context, int) (int, error) { asked.write("ask"); return 0, nil })
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("asks"), func(o *reprise.Orchestration, n int) (int, error) { return ask.Call(o, n) })
		}
		old := w.start("a", 1)
		w.ready()
		w.run(old, old, startOf("asks", "before", 0))
		for _, id := range []string{"open-1", "open-2", "shut-1", "shut-2"} {
			req := startOf("list", id, collection{Want: 1})
			req.Queue = &history.QueueEntry{Queue: "runs", Key: id[:4], Limits: &history.QueueLimits{PerKey: 1, MaxWaiting: 9}}
			w.launch(old, req)
		}
		backup, _, _ := w.backUp(old)
		w.crash("a")
		time.Sleep(2 * testDeathDelay) // until membership has forgotten it
		w.disks["x"] = vfs.NewMem()
		if _, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: w.disks["x"], Logger: w.logger()}, backup); err != nil {
			t.Fatal(err)
		}
		x := w.start("x", 1)
		w.ready()
		w.changeQueue("x", history.QueueChange{Queue: "runs", Key: new("shut"), Paused: new(true)})
		w.changeQueue("x", history.QueueChange{Queue: "runs", PerKey: new(2)})
		if _, err := x.ChangeLimiter(t.Context(), "default", history.LimiterChange{Limiter: "provider", Hold: true}, api.RequestIdentity{}); err != nil {
			t.Errorf("the hold of a limiter: %v", err)
		}
		want := func(open, shut history.Status) {
			t.Helper()
			time.Sleep(time.Minute) // of simulated time
			if o, s := w.status(x, refOf("open-2")).Status, w.status(x, refOf("shut-2")).Status; o != open || s != shut {
				t.Fatalf("the runs that have waited are %v and %v, want %v and %v", o, s, open, shut)
			}
		}
		want(history.Pending, history.Pending)
		if err := x.ResumeCluster(w.within(time.Minute)); err != nil {
			t.Fatal(err)
		}
		w.launch(x, startOf("asks", "after", 0))
		if want(history.Running, history.Pending); len(asked.read()) != 1 {
			t.Errorf("%d calls, want only the one before the hold", len(asked.read()))
		}
		w.changeQueue("x", history.QueueChange{Queue: "runs", Key: new("shut"), Paused: new(false)})
		want(history.Running, history.Running)
	})
}

// Why and the metrics say who waits, and the queue goes with its task hub.
func TestQueueIsExplainedAndDeleted(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		var last api.InstanceRef
		for i := range 5 {
			req := startOf("list", fmt.Sprint("run-", i), collection{Want: 1})
			req.Queue = &history.QueueEntry{Queue: "runs", Key: "acme", Limits: &history.QueueLimits{PerKey: 2}}
			last = w.launch(a, req)
			w.until("the queue knows the run", func() bool {
				d, err := a.Queue(t.Context(), "default", history.QueueQuery{Queue: "runs"})
				return err == nil && d.Holding+d.Waiting == int64(i+1)
			})
		}
		for name, n := range w.nodes {
			answer, err := n.Why(t.Context(), last)
			if err != nil || len(answer.Chain) == 0 {
				t.Fatalf("%+v, %v", answer, err)
			}
			if c := answer.Chain[0].Cause; c.State != history.QueueKeyFull || c.Queue.Number != 3 || !slices.Equal(c.Queue.Holders, []history.InstanceID{"run-0", "run-1"}) {
				t.Errorf("%s says %q: %+v", name, answer.Sentences, c.Queue)
			}
		}
		var holding, waiting float64
		for _, n := range w.nodes {
			m := gathered(t, n)
			holding, waiting = holding+m["reprise_queue_holding"], waiting+m["reprise_queue_waiting"]
		}
		if holding != 2 || waiting != 3 {
			t.Errorf("the metrics count %v holders and %v waiters", holding, waiting)
		}
		if _, err := a.ChangeQueue(t.Context(), "default", history.QueueChange{Queue: "runs", Delete: true}, api.RequestIdentity{}); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("the deletion of a queue with runs: %v", err)
		}
		if err := a.DeleteTaskHub(t.Context(), "default"); err != nil {
			t.Fatal(err)
		}
		w.until("it is deleted", func() bool { return !a.Layouts.Hub("default").Deleted })
		if all, err := a.Queues(t.Context(), "default"); err != nil || len(all) > 0 {
			t.Errorf("%+v are left, %v", all, err)
		}
	})
}

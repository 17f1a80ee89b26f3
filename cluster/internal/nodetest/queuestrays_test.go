//go:build long

package nodetest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// A run on each node is stopped, while its function runs on in a Go worker at node c.
func TestQueueWaitsForFunctionsThatTheNodesHaveLost(t *testing.T) {
	late := func(w *testCluster, g *testGoWorker) { w.crash("c"); pass(8 * time.Second); g.moveTo(w.nodes["a"]) }
	for name, c := range map[string]strayCase{
		"local, no fault":       {local: true, limits: "waits"},
		"local, cut":            {true, "waits", func(w *testCluster, g *testGoWorker) { g.moveTo(w.nodes["a"]) }},
		"local, worker's node":  {true, "waits", late},
		"local, another node":   {true, "waits", func(w *testCluster, _ *testGoWorker) { w.crash("b") }},
		"plain, terminated":     {false, "waits", late},
		"plain, oldest cancels": {false, "cancels", late},
		"plain, cut off":        {false, "waits", func(w *testCluster, g *testGoWorker) { g.moveTo(nil); pass(15 * time.Second); g.moveTo(w.nodes["a"]) }},
	} {
		t.Run(name, func(t *testing.T) { bubble(t, c.run) })
	}
}

type strayCase struct {
	local  bool
	limits string // those of this one of orderedQueues
	fault  func(*testCluster, *testGoWorker)
}

func (c strayCase) run(t *testing.T, w *testCluster) {
	const takes = 20 * time.Second
	options := []reprise.ActivityOption{reprise.Timeout(25 * time.Second)}
	if c.local {
		options = append(options, reprise.Local())
	}
	deaf := reprise.NewActivity[time.Duration, int32]("deaf", options...)
	job := reprise.NewOrchestrator[time.Duration, int32]("job")
	var begun atomic.Int32
	r := reprise.NewRegistry()
	reprise.Bind(r, deaf, func(_ context.Context, d time.Duration) (int32, error) {
		defer pass(d)
		return begun.Add(1), nil
	})
	bindJob := func(r *reprise.Registry, _ string) {
		reprise.Bind(r, job, func(o *reprise.Orchestration, d time.Duration) (int32, error) {
			if d == 0 {
				return 0, nil
			}
			return deaf.Call(o, d)
		})
	}
	if c.local {
		bindJob(r, "")
	} else {
		w.bind = bindJob
	}
	w.three()
	g := w.goWorker("w1", "c", r)
	start := func(key int, id string, d time.Duration) api.InstanceRef {
		req := startOf(job.Name(), id, d)
		req.Queue = &history.QueueEntry{Queue: "waits", Key: fmt.Sprint(key), Limits: new(orderedQueues[c.limits].Limits())}
		w.mustStart(req)
		return req.Instance
	}
	var old, next []api.InstanceRef
	began := time.Now()
	for key, node := range []string{"a", "b", "c"} {
		old = append(old, start(key, w.idLedBy(node, "old"), takes))
	}
	w.until("the functions run", func() bool { return begun.Load() == 3 })
	for key, ref := range old {
		if next = append(next, start(key, fmt.Sprint("next", key), 0)); c.limits == "cancels" {
			continue
		}
		if err := w.nodes["a"].Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}); err != nil {
			t.Fatal(err)
		}
	}
	limit := takes
	if pass(time.Second); c.fault != nil {
		limit = history.QueueGrace
		c.fault(w, g)
	}
	for _, ref := range next {
		in, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true})
		if err != nil {
			t.Fatal(err)
		}
		if waited := in.Completed.Sub(began); waited < takes || waited > limit+5*time.Second {
			t.Errorf("%s has waited for %v, want %v to %v", ref.ID, waited, takes, limit)
		}
	}
}

// No node is left that saw the others go, and the run ends before its worker is back.
func TestQueueWaitsForFunctionsThatOutliveAllNodes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		deaf := reprise.NewActivity[int, int]("deaf")
		job := reprise.NewOrchestrator[bool, int]("job")
		var runs atomic.Bool
		r := reprise.NewRegistry()
		reprise.Bind(r, deaf, func(context.Context, int) (int, error) {
			runs.Store(true)
			defer runs.Store(false)
			pass(25 * time.Second)
			return 0, nil
		})
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, job, func(o *reprise.Orchestration, calls bool) (int, error) {
				if !calls {
					return 0, nil
				}
				return deaf.Call(o, 0)
			})
		}
		w.start("a", 1)
		w.ready()
		g := w.goWorker("w1", "a", r)
		old, next := startOf(job.Name(), "old", true), startOf(job.Name(), "next", false)
		for _, req := range []api.StartRequest{old, next} {
			req.Queue = &history.QueueEntry{Queue: "waits", Key: "k", Limits: new(orderedQueues["waits"].Limits())}
			w.mustStart(req)
		}
		w.until("the function runs", runs.Load)
		pass(2 * time.Second)
		g.moveTo(nil)
		w.crash("a")
		a := w.start("a", 1)
		w.ready()
		pass(2 * time.Second)
		if err := a.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: old.Instance}); err != nil {
			t.Fatal(err)
		}
		if _, err := a.Wait(w.within(time.Minute), api.WaitRequest{Instance: next.Instance, Ended: true}); err != nil || runs.Load() {
			t.Errorf("the next run has ended with %v; the function still runs: %v", err, runs.Load())
		}
		pass(history.QueueGrace)
	})
}

// The cluster cannot ask such a worker what it still runs.
func TestQueueWaitsForAnotherSDKAfterAllNodesRestart(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[bool, int]("job"), func(o *reprise.Orchestration, calls bool) (int, error) {
				if !calls {
					return 0, nil
				}
				return reprise.NewActivity[int, int]("foreign").Call(o, 0)
			})
		}
		w.start("a", 1)
		w.ready()
		p := w.puppet("a", workers.Hello{})
		old, next := startOf("job", "old", true), startOf("job", "next", false)
		for _, req := range []api.StartRequest{old, next} {
			req.Queue = &history.QueueEntry{Queue: "waits", Key: "k", Limits: new(orderedQueues["waits"].Limits())}
			w.mustStart(req)
		}
		p.next()
		pass(2 * time.Second)
		w.crash("a")
		crashed, a := time.Now(), w.start("a", 1)
		w.ready()
		pass(2 * time.Second)
		p.must(a.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: old.Instance}))
		if waited := w.end("a", next.Instance).Completed.Sub(crashed); waited < history.QueueGrace {
			t.Errorf("the next run has ended %v of simulated time after the crash", waited)
		}
	})
}

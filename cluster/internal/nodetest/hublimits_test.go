//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// limitHub sets the limits of the task hub "default", and waits until all nodes know them.
func (w *testCluster) limitHub(limits history.HubLimits) {
	w.t.Helper()
	if err := w.nodes["a"].SetTaskHub(w.within(time.Minute), "default", &history.HubSettings{Limits: limits}); err != nil {
		w.t.Fatal(err)
	}
	w.until("all nodes know the limits", func() bool {
		for _, n := range w.nodes {
			if n.Layouts.Hub("default").Limits != limits {
				return false
			}
		}
		return true
	})
}

// TestConcurrentActivities: a task hub never runs more activities than its limit, and uses all of it, also
// while nodes die and come back. Another one does not wait for it.
func TestConcurrentActivities(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	for _, limit := range []int{1, 5} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				m := newMeter()
				w.bind = bindJobs(func(ctx context.Context, _, in string) (string, error) {
					hub := string(reprise.Attempt(ctx).TaskHub)
					m.enter(hub)
					defer m.leave(hub)
					select {
					case <-time.After(200 * time.Millisecond):
						return in, nil
					case <-ctx.Done():
						return "", ctx.Err()
					}
				})
				w.three()
				w.limitHub(history.HubLimits{ConcurrentActivities: limit})
				w.runJobs("a", 3, 10*limit, func() {
					time.Sleep(1100 * time.Millisecond) // of simulated time; at multiples of 200 ms, attempts end and make room
					free := startOf("jobs", "free", 20)
					free.Instance.Hub = "other"
					began := time.Now()
					w.run(w.nodes["a"], w.nodes["b"], free)
					if took := time.Since(began); took > time.Second { // in the bubble, only what waits takes time
						t.Errorf("the other task hub needed %v", took)
					}
					blocked := 0
					for i := range 3 {
						in := w.status(w.nodes["b"], api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("l", i))})
						if strings.Contains(fmt.Sprint(in.Waiting), "have used their shares") {
							blocked++
						}
					}
					if blocked == 0 {
						t.Error("no status names the limit")
					}
					for _, victim := range []string{"c", "b"} {
						w.crash(victim)
						time.Sleep(3 * time.Second) // until its death is known and its share is divided
						w.start(victim, 3)
						w.ready()
					}
				})
				if m.max("default") != limit {
					t.Errorf("%d ran at a time, the limit is %d", m.max("default"), limit)
				}
				if m.max("other") <= 5 {
					t.Errorf("the other task hub ran only %d at a time", m.max("other"))
				}
			})
		})
	}
}

// Nodes that bind no activities divide the limit among those that have workers.
func TestConcurrentActivitiesOnWorkers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		w.configure = func(c *cluster.Config) { c.WorkerActivityGrace = time.Hour }
		w.three()
		w.limitHub(history.HubLimits{ConcurrentActivities: 2})
		first := w.puppet("b", workers.Hello{})
		w.launch(w.nodes["a"], startOf("script", "s", 0))
		first.decide(first.next(), taskAction(1, "paint", ""), taskAction(2, "paint", ""), taskAction(3, "paint", ""))
		running := []*dt.WorkItem{first.next(), first.next()}
		first.getsNothing()

		// The activities of a worker that has disconnected count while it may still answer.
		first.leave()
		second := w.puppet("c", workers.Hello{Request: &dt.GetWorkItemsRequest{WorkItemFilters: &dt.WorkItemFilters{Activities: []*dt.ActivityFilter{{Name: "paint"}}}}})
		second.getsNothing()
		first.finish(running[0], "1")
		second.next()
	})
}

// All nodes must agree on who shares the limit, also after a node has lost its workers in a restart.
func TestConcurrentActivitiesAfterWorkersHaveMoved(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		w.three()
		w.limitHub(history.HubLimits{ConcurrentActivities: 50})
		w.slowWorker("b", 1)
		w.crash("b")
		w.start("b", 3)
		w.ready()
		w.slowWorker("c", 2)
		w.endsSoon(w.launch(w.nodes["a"], startOf("script", "s", 0)))
	})
}

// The protocol cannot stop a worker. So an activity counts until its answer comes, also if nobody wants that.
func TestConcurrentActivitiesOfTerminatedInstances(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		a := w.start("a", 1)
		w.ready()
		w.limitHub(history.HubLimits{ConcurrentActivities: 1})
		p := w.puppet("a", workers.Hello{})
		ref := w.launch(a, startOf("script", "first", 0))
		p.decide(p.next(), taskAction(1, "paint", ""))
		unwanted := p.next()
		p.must(a.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: ref}))
		w.launch(a, startOf("script", "second", 0))
		p.decide(p.next(), taskAction(1, "paint", ""))
		p.getsNothing()
		p.finish(unwanted, "1")
		p.next()
	})
}

// TestConcurrentActivitiesChange: a new limit counts what runs already, and when it is gone, nothing waits.
func TestConcurrentActivitiesChange(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		m := newMeter()
		w.bind = bindJobs(func(_ context.Context, _, in string) (string, error) {
			m.enter("now")
			defer m.leave("now")
			time.Sleep(10 * time.Second) // as long as the attempt takes
			return in, nil
		})
		w.three()
		start := func(id string) {
			t.Helper()
			if _, err := w.nodes["a"].StartInstance(t.Context(), startOf("jobs", id, 9)); err != nil {
				t.Fatal(err)
			}
		}
		running := func() int {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.now["now"]
		}
		start("first")
		w.until("all run", func() bool { return running() == 9 })
		w.limitHub(history.HubLimits{ConcurrentActivities: 6})
		start("second")
		time.Sleep(5 * time.Second) // whatever may begin has begun
		if n := running(); n != 9 {
			t.Errorf("%d run, although 9 ran before the limit was 6", n)
		}
		time.Sleep(8 * time.Second) // the first ones have ended
		if n := running(); n != 6 {
			t.Errorf("%d run, the limit is 6", n)
		}
		w.limitHub(history.HubLimits{})
		w.until("the rest runs, too", func() bool { return running() == 9 })
	})
}

// TestSmallLimitTakesTurns: an activity runs although only one node binds it, and there is no share of the
// limit for each node.
func TestSmallLimitTakesTurns(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	for name, ahead := range map[string]time.Duration{"right clocks": 0, "a slow clock": -time.Hour} {
		t.Run(name, func(t *testing.T) { testSmallLimit(t, ahead) })
	}
}

// testSmallLimit runs activities with a limit of one, while the clock of a node is wrong.
func testSmallLimit(t *testing.T, ahead time.Duration) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.setClock("c", ahead)
		m := newMeter()
		only := func(node string) reprise.Activity[string, string] {
			return reprise.NewActivity[string, string]("only-" + node)
		}
		w.bind = func(r *reprise.Registry, node string) {
			reprise.Bind(r, only(node), func(context.Context, string) (string, error) {
				m.enter(node)
				defer m.leave(node)
				time.Sleep(time.Second) // of simulated time, as long as the attempt takes
				return node, nil
			})
			reprise.Bind(r, tasks, func(o *reprise.Orchestration, _ int) ([]string, error) {
				return reprise.All(o, only("a").Start(o, ""), only("b").Start(o, ""), only("c").Start(o, ""))
			})
		}
		w.three()
		w.limitHub(history.HubLimits{ConcurrentActivities: 1})
		if in := w.run(w.nodes["a"], w.nodes["b"], startOf("jobs", "x", 3)); string(in.Output) != `["a","b","c"]` {
			t.Errorf("%v: %s", in.Status, in.Output)
		}
		if m.max("all") != 1 {
			t.Errorf("%d ran at a time", m.max("all"))
		}
	})
}

// TestStoredBytes: clients start nothing while a task hub stores too much.
func TestStoredBytes(t *testing.T) {
	dose.FullOnly(t, "it moves a lot of data")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.three()
		a := w.nodes["a"]
		start := func(i int) error {
			_, err := a.StartInstance(t.Context(), startOf("list", fmt.Sprint("x", i), map[string]any{"Want": 1, "Padding": strings.Repeat("x", 20_000)}))
			return err
		}
		for i := range 4 {
			if err := start(i); err != nil {
				t.Fatal(err)
			}
		}
		var size int64
		w.until("the histories are there", func() bool {
			hub, err := a.TaskHub(t.Context(), "default")
			size = hub.Bytes
			return err == nil && size > 80_000
		})
		if size > 84_000 {
			t.Errorf("4 histories with 20,000 bytes each have %d", size)
		}
		w.limitHub(history.HubLimits{StoredBytes: 50_000})
		var limited *api.LimitError
		if err := start(4); !errors.As(err, &limited) || !strings.Contains(limited.Limit, "stored-bytes") {
			t.Fatalf("a start above the limit: %v", err)
		}
		for i := range 2 {
			ref := api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("x", i))}
			if err := a.Terminate(t.Context(), api.TerminateRequest{Instance: ref}); err != nil {
				t.Fatal(err)
			}
			if _, err := a.Purge(t.Context(), api.PurgeRequest{Instance: ref}, false); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(limited.RetryAfter) // as long as the refusal has said
		if err := start(4); err != nil {
			t.Errorf("below the limit: %v", err)
		}
		w.until("the new history counts", func() bool {
			hub, err := a.TaskHub(t.Context(), "default")
			return err == nil && hub.Bytes > 60_000
		})
		time.Sleep(bytesFor) // then the size is read again
		if err := start(5); !errors.As(err, &limited) {
			t.Errorf("a start above the limit: %v", err)
		}
	})
}

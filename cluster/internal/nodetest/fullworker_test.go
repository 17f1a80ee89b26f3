//go:build long

package nodetest

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// steadyWorker connects a worker that ends each run in one step. It returns a function that lists the steps so far.
func steadyWorker(w *testCluster, node string, limit int, step time.Duration) func() []history.InstanceID {
	p := w.puppet(node, workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentOrchestrationWorkItems: int32(limit)}})
	var mu sync.Mutex
	var got []history.InstanceID
	go func() {
		for {
			select {
			case <-p.ended:
				return
			case it := <-p.items:
				mu.Lock()
				got = append(got, history.InstanceID(it.GetOrchestratorRequest().InstanceId))
				mu.Unlock()
				time.AfterFunc(step, func() {
					if err := p.try(it, endAction(history.Completed, "1")); err != nil {
						w.t.Error(err)
					}
				})
			}
		}
	}()
	return func() []history.InstanceID {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(got)
	}
}

// submitMany starts 200 runs a second. Their IDs have another order.
func (w *testCluster) submitMany(name string, n int) (refs []api.InstanceRef) {
	var starts sync.WaitGroup
	ctx := w.within(time.Minute)
	for i := range n {
		req := startOf(name, fmt.Sprint(n-i), 0)
		refs = append(refs, req.Instance)
		starts.Go(func() {
			if _, err := w.nodes["n1"].StartInstance(ctx, req); err != nil {
				w.t.Error(err)
			}
		})
		time.Sleep(5 * time.Millisecond) // of simulated time, for the rate
	}
	starts.Wait()
	return refs
}

// creations waits until all runs have completed, and returns when their leaders got them.
func creations(w *testCluster, within time.Duration, refs []api.InstanceRef) []time.Time {
	var waits sync.WaitGroup
	ctx, created := w.within(within), make([]time.Time, len(refs))
	for i, ref := range refs {
		waits.Go(func() {
			in, err := w.nodes["n1"].Wait(ctx, api.WaitRequest{Instance: ref, Ended: true})
			if created[i] = in.Created; err != nil || in.Status != history.Completed {
				w.t.Errorf("%s is %v, %v", ref.ID, in.Status, err)
			}
		})
		time.Sleep(5 * time.Millisecond) // of simulated time, so that the requests are no burst
	}
	waits.Wait()
	return created
}

func hasParkedNothing(w *testCluster) {
	w.t.Helper()
	for name, n := range w.nodes {
		for _, l := range n.Replicas.Leaders() {
			if parked := l.Stats().Parked; parked > 0 {
				w.t.Errorf("a leader on %s has parked %d instances", name, parked)
			}
		}
	}
}

func TestFullWorkerParksNothing(t *testing.T) {
	for _, c := range []struct {
		runs, limit int
		step        time.Duration
	}{{1000, 10, 500 * time.Millisecond}, {12, 1, 2 * time.Second}, {100, 10, 2 * time.Second}} {
		t.Run(fmt.Sprint(c.runs), func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				steps := steadyWorker(w, "n2", c.limit, c.step)
				busyUntil := time.Now().Add(time.Duration(c.runs/c.limit) * c.step)
				refs := w.submitMany("script", c.runs)
				last := refs[c.runs-1]
				w.tells(300*time.Millisecond, last, "in the queue for the workers", "Wait, or start another worker")
				if got := w.status(w.nodes["n3"], last).Causes[0]; got.Code != "workers-full" || got.NeedsPerson {
					t.Errorf("the last run waits for %#v", got)
				}
				w.allComplete(6*c.step, w.submit(startOf("other", "other", 0)))
				created := creations(w, time.Until(busyUntil)*5/4+4*c.step, refs) // the worker stays in use
				hasParkedNothing(w)

				// The steps that a leader starts at the same time have no order among them.
				waiting := make(map[uint32][]time.Time)
				for i, ref := range refs {
					p, _ := w.nodes["n1"].Router.PartitionOf(ref)
					waiting[p] = append(waiting[p], created[i])
				}
				for _, times := range waiting {
					slices.SortFunc(times, time.Time.Compare)
				}
				for _, id := range slices.DeleteFunc(steps(), func(id history.InstanceID) bool { return id == "other" }) {
					ref := refOf(string(id))
					p, _ := w.nodes["n1"].Router.PartitionOf(ref)
					i := slices.IndexFunc(waiting[p], created[slices.Index(refs, ref)].Equal)
					if i < 0 || i >= c.limit {
						t.Fatalf("run %s has overtaken %d runs of partition %d", id, i, p)
					}
					waiting[p] = slices.Delete(waiting[p], i, i+1)
				}
			})
		})
	}
}

func TestBacklogOfAFullWorkerOutlivesALeader(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		steadyWorker(w, "n2", 4, 500*time.Millisecond)
		refs := w.submitMany("script", 90)
		w.crash("n3")
		w.allComplete(time.Minute, refs...)
		hasParkedNothing(w)
	})
}

// parkedUnbound returns what the alert on missing code counts.
func parkedUnbound(w *testCluster) (sum int64) {
	for _, n := range w.nodes {
		for _, l := range n.Replicas.Leaders() {
			sum += l.Stats().Counts.Parked[partition.Unbound]
		}
	}
	return sum
}

func (w *testCluster) troublesAt(node string) []history.Trouble {
	w.t.Helper()
	o, err := w.nodes[node].Overview(w.within(time.Minute), "default")
	if err != nil {
		w.t.Fatal(err)
	}
	return o.Troubles
}

func TestBacklogOutlivesTheNodeOfItsWorker(t *testing.T) {
	for _, away := range []time.Duration{time.Second, 30 * time.Second} {
		t.Run(away.String(), func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				const limit = 2
				w.puppet("n2", workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentOrchestrationWorkItems: limit}})
				refs := w.submitMany("script", 160)
				w.crash("n2")
				time.Sleep(away) // of simulated time, until the worker connects again
				steps := steadyWorker(w, "n3", limit, 500*time.Millisecond)
				w.until("the worker has a turn", func() bool { return len(steps()) > 0 })
				for _, g := range w.troublesAt("n1") {
					if g.Code == "unknown-name" || g.Code == "no-worker" {
						t.Errorf("with a worker, there is %+v", g)
					}
				}
				w.until("the worker has had half", func() bool { return len(steps()) >= len(refs)/2 })
				if n, all := parkedUnbound(w), w.troublesAt("n1"); n > 0 || len(all) > 0 {
					t.Errorf("%d runs are parked, and the troubles are %+v", n, all)
				}
				w.allComplete(time.Minute, refs...)
				for _, ref := range refs[:4*limit] {
					if at := slices.Index(steps(), ref.ID); at > len(refs)*2/3 {
						t.Errorf("run %s was among the first, and has had turn %d", ref.ID, at)
					}
				}
			})
		})
	}
}

// allNeedPerson checks the first cause of some runs, on all nodes.
func allNeedPerson(w *testCluster, want bool, refs []api.InstanceRef) {
	w.t.Helper()
	for name, n := range w.nodes {
		for _, ref := range refs {
			if causes := w.status(n, ref).Causes; len(causes) > 0 && causes[0].NeedsPerson != want || len(causes) == 0 && want {
				w.t.Fatalf("%s says that run %s waits for %#v", name, ref.ID, causes)
			}
		}
	}
}

func TestBacklogOfAHungWorkerNeedsAPerson(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		p := w.puppet("n2", workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentOrchestrationWorkItems: 1}})
		w.submit(startOf("script", "first", 0))
		p.decide(p.next(), endAction(history.Completed, "1"))
		refs := w.submitMany("script", 30)
		allNeedPerson(w, false, refs)
		w.tells(2*stepTimeout, refs[29], "in the queue for the workers", "its workers do not answer", "Restart the workers")
		w.tells(0, refs[1], "its workers do not answer", "Restart the workers")
		allNeedPerson(w, true, refs)
		if all := w.troublesAt("n3"); len(all) != 1 || all[0].Code != "workers-silent" || !all[0].NeedsPerson || all[0].Count != 30 || all[0].Example == "" {
			t.Errorf("the troubles are %+v", all)
		}

		p.decide(p.next(), endAction(history.Completed, "1"))
		w.tells(stepTimeout/2, refs[29], "Wait, or start another worker")
		allNeedPerson(w, false, refs)
		hasParkedNothing(w)
		if all := w.troublesAt("n3"); len(all) > 0 {
			t.Errorf("after an answer, the troubles are %+v", all)
		}

		w.crash("n3")
		w.tells(20*stepTimeout, refs[29], "the workers do not continue")
		if parkedUnbound(w) == 0 {
			t.Error("no run is parked")
		}
		steadyWorker(w, "n1", 4, 100*time.Millisecond)
		w.allComplete(time.Minute, refs...)
	})
}

// A worker that has sent no token loses its stream when it is late, and opens another.
func TestHungWorkerThatConnectsAgainNeedsAPerson(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		hello := workers.Hello{Request: &dt.GetWorkItemsRequest{MaxConcurrentOrchestrationWorkItems: 1}}
		p := w.puppet("n2", hello)
		refs := w.submitMany("script", 30)
		<-p.ended
		time.Sleep(time.Second) // of simulated time, as an SDK does
		p = w.puppet("n2", hello)
		w.tells(stepTimeout/2, refs[29], "its workers do not answer")
		allNeedPerson(w, true, refs)

		p.leave() // an operator restarts it
		<-p.ended
		time.Sleep(time.Second) // of simulated time, until all nodes know
		w.puppet("n2", hello)
		time.Sleep(stepTimeout / 2) // of simulated time, in its first turn
		if c := w.status(w.nodes["n2"], refs[29]).Causes; len(c) == 0 || c[0].Code == "workers-silent" {
			t.Errorf("after the restart, a run waits for %#v", c)
		}
	})
}

// The runs wait much longer than a step may take.
func TestBacklogOfASlowWorkerNeedsNobody(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		steadyWorker(w, "n2", 1, stepTimeout*3/4)
		refs := w.submitMany("script", 18)
		for range 12 {
			time.Sleep(stepTimeout) // of simulated time, between the looks
			allNeedPerson(w, false, refs)
		}
		w.allComplete(time.Minute, refs...)
		hasParkedNothing(w)
	})
}

func TestMisspeltNameGetsAnOffer(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		ref := w.submit(startOf("raer", "a", 0))
		var in api.Instance
		w.until("it is parked", func() bool { in = w.status(w.nodes["n1"], ref); return in.Parked != "" })
		const want = `no running node or worker has code named "raer" (did you mean "rare"?)`
		if c := in.Causes[0]; in.Parked != want || c.Code != "unknown-name" || c.Subject != "raer" || !c.NeedsPerson {
			t.Errorf("it is parked with %q and %#v", in.Parked, c)
		}
		if a, err := w.nodes["n2"].Why(w.within(time.Minute), ref); err != nil || !slices.Contains(a.Sentences, "It is parked: "+want+".") {
			t.Errorf("why says %q, %v", a.Sentences, err)
		}
		o, err := w.nodes["n3"].Overview(w.within(time.Minute), ref.Hub)
		if err != nil || len(o.Troubles) != 1 || o.Troubles[0].Code != "unknown-name" || o.Troubles[0].Detail != want || !o.Troubles[0].NeedsPerson {
			t.Errorf("the troubles are %+v, %v", o.Troubles, err)
		}
	})
}

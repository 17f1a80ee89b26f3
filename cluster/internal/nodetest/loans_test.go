//go:build long

package nodetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// placed runs the activity job once for each element, on that node; on any node for an empty one.
var placed = reprise.NewOrchestrator[[]string, []string]("placed")

// bindPlaced binds it, and an activity with limits that takes so long. The nodes need [labelByName].
func bindPlaced(m *meter, l reprise.ActivityLimits, d time.Duration) func(*reprise.Registry, string) {
	return func(r *reprise.Registry, node string) {
		reprise.Bind(r, job, func(ctx context.Context, _ string) (string, error) {
			m.enter(node)
			defer m.leave(node)
			return takes(d, &ledger{})(ctx, node, "")
		})
		reprise.LimitActivity(r, job, l)
		reprise.Bind(r, placed, func(o *reprise.Orchestration, nodes []string) ([]string, error) {
			var all []reprise.Future[string]
			for _, on := range nodes {
				var opts []reprise.ActivityOption
				if on != "" {
					opts = append(opts, reprise.OnNodes("node="+on))
				}
				all = append(all, job.Start(o, "", opts...))
			}
			return reprise.All(o, all...)
		})
	}
}

func (w *testCluster) place(id string, nodes ...string) api.InstanceRef {
	return w.launch(w.nodes["a"], startOf("placed", id, nodes))
}

// Whichever node has the labels, it can use the whole limit.
func TestLimitFollowsTheLabels(t *testing.T) {
	for _, limit := range []int{1, 6} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				m := newMeter()
				w.bind, w.configure = bindPlaced(m, reprise.ActivityLimits{AtOncePerCluster: limit}, 3*time.Second), labelByName
				w.three()
				for _, node := range []string{"a", "b", "c"} {
					w.endsSoon(w.place(node, slices.Repeat([]string{node}, 4*limit)...))
					if m.max(node) != limit || m.max("all") != limit {
						t.Errorf("%s ran %d at a time, and all nodes %d", node, m.max(node), m.max("all"))
					}
				}
			})
		})
	}
}

// A backlog for one node does not starve the attempts for the others.
func TestNodesTakeTurnsWithASmallLimit(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	for name, l := range map[string]reprise.ActivityLimits{
		"at once": {AtOncePerCluster: 1},
		"rate":    {RatePerCluster: reprise.Rate{Count: 1, Per: 5 * time.Second}},
	} {
		for _, last := range []string{"a", "b", "c"} {
			t.Run(name+" "+last, func(t *testing.T) {
				bubble(t, func(t *testing.T, w *testCluster) {
					m := newMeter()
					w.bind, w.configure = bindPlaced(m, l, 3*time.Second), labelByName
					w.three()
					for _, node := range []string{"a", "b", "c"} {
						if node != last {
							w.place(node, slices.Repeat([]string{node}, 100)...) // more than endsSoon waits for
						}
					}
					time.Sleep(10 * time.Second) // of simulated time, until the two are in turns
					w.endsSoon(w.place("late", last, last, last))
					if m.max("all") != 1 || m.max("a")+m.max("b")+m.max("c") != 3 {
						t.Errorf("the most at a time: %v", m.most)
					}
					m.checkRate(t, l.RatePerCluster)
				})
			})
		}
	}
}

// checkRate fails if more attempts began in any period than a full bucket and the rate allow.
func (m *meter) checkRate(t *testing.T, r reprise.Rate) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := 0; r.Count > 0 && i < len(m.times); i++ {
		for j := i + r.Count; j < len(m.times); j++ {
			if d := m.times[j].Sub(m.times[i]); d+time.Millisecond < time.Duration(j-i+1-r.Count)*r.Per/time.Duration(r.Count) {
				t.Fatalf("%d attempts began in %v of simulated time", j-i+1, d)
			}
		}
	}
}

// The tokens move with a share, so that moving it earns none.
func TestRateFollowsTheLabels(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		m, rate := newMeter(), reprise.Rate{Count: 1, Per: 10 * time.Second}
		w.bind, w.configure = bindPlaced(m, reprise.ActivityLimits{RatePerCluster: rate}, time.Millisecond), labelByName
		w.three()
		for _, node := range []string{"a", "b", "c"} {
			w.endsSoon(w.place(node, node, node))
		}
		m.checkRate(t, rate)
	})
}

// The share of a task hub comes when it is needed, not when it is the node's turn.
func TestLimitOfATaskHubFollowsTheLabels(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		m := newMeter()
		w.bind, w.configure = bindPlaced(m, reprise.ActivityLimits{}, 3*time.Second), labelByName
		w.three()
		w.limitHub(history.HubLimits{ConcurrentActivities: 3})
		w.endsSoon(w.place("x", slices.Repeat([]string{"b"}, 6)...))
		if m.max("all") != 3 {
			t.Errorf("%d ran at a time", m.max("all"))
		}
	})
}

// While a node waits for one attempt, the others use the rest of its share.
func TestStoppingNodeLendsItsShare(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		m := newMeter()
		w.bind, w.configure = bindPlaced(m, reprise.ActivityLimits{AtOncePerCluster: 6}, 10*time.Second), labelByName
		w.three()
		w.place("first", "c")
		w.until("it runs", func() bool { return m.max("c") == 1 })
		c := w.nodes["c"]
		var stopping sync.WaitGroup
		defer stopping.Wait()
		stopping.Go(func() { c.PrepareStop(t.Context()) })
		w.until("c is stopping", func() bool { return c.says().Leaving })
		w.place("more", make([]string, 12)...)
		time.Sleep(8 * time.Second) // of simulated time: no attempt has ended yet
		if m.max("all") != 6 || m.max("c") != 1 {
			t.Errorf("%d ran at a time, %d of them on c", m.max("all"), m.max("c"))
		}
	})
}

// Attempts for random nodes, slow links and planned restarts: the limit holds, and everything ends.
func TestLoansKeepTheLimit(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				m, rng, limit := newMeter(), rand.New(rand.NewPCG(seed, 0)), int(seed%4)+1
				w.bind, w.configure = bindPlaced(m, reprise.ActivityLimits{AtOncePerCluster: limit}, 1300*time.Millisecond), labelByName
				w.three()
				w.network.SetUsual(peer.Fault{MaxDelay: 80 * time.Millisecond})
				var refs []api.InstanceRef
				for i := range 16 {
					node := []string{"a", "b", "c", ""}[rng.IntN(4)]
					refs = append(refs, w.place(fmt.Sprint(i), slices.Repeat([]string{node}, 1+rng.IntN(2*limit))...))
					if i%5 == 4 && node != "" {
						w.stopNodes(t.Context(), 0, node)
						w.start(node, 3)
						w.ready()
					}
					time.Sleep(time.Duration(rng.IntN(7000)) * time.Millisecond) // of simulated time, so that some loans end
				}
				for _, ref := range refs {
					w.endsSoon(ref)
				}
				if m.max("all") != limit {
					t.Errorf("%d ran at a time, the limit is %d", m.max("all"), limit)
				}
			})
		})
	}
}

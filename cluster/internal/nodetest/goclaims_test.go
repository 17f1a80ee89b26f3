//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// claimBubble runs a test with three nodes that leave the activities of "bursts" to workers.
func claimBubble(t *testing.T, f func(*testing.T, *burstCluster)) {
	burstBubble(t, reprise.ActivityLimits{}, false, f)
}

// dialNext makes the worker's next stream go to a node, without cutting the present one.
func (g *testGoWorker) dialNext(node *testNode) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.node = node
}

// wantOnce checks the outcomes of instances, and that a function has begun once for each.
func (c *burstCluster) wantOnce(want map[string]int, refs ...api.InstanceRef) {
	c.t.Helper()
	sum := 0
	for _, n := range want {
		sum += n
	}
	c.wantBegun(want, sum, refs...)
}

func (c *burstCluster) wantBegun(want map[string]int, begun int, refs ...api.InstanceRef) {
	c.t.Helper()
	got := c.outcomes(refs...)
	c.counting.Lock()
	defer c.counting.Unlock()
	if !maps.Equal(got, want) || len(c.begun) != begun {
		c.t.Errorf("the outcomes are %v after %d functions, want %v after %d", got, len(c.begun), want, begun)
	}
}

// longAndOnce starts 12 attempts on the partitions of all nodes. Half of them run at most once.
func (c *burstCluster) longAndOnce(takes time.Duration) []api.InstanceRef {
	c.t.Helper()
	e := burst{Activity: "heeds", Count: 2, Takes: takes}
	refs := c.sendToAll(e)
	e.Once = true
	refs = append(refs, c.sendToAll(e)...)
	c.untilRunning(12)
	return refs
}

// pass lets simulated time pass.
func pass(d time.Duration) { time.Sleep(d) }

func TestGoWorkerClaimsItsAttempts(t *testing.T) {
	dose.FullOnly(t, "it runs clusters for simulated minutes")
	for name, fault := range map[string]func(*burstCluster, *testGoWorker){
		"cut, same node":  func(c *burstCluster, g *testGoWorker) { g.moveTo(c.nodes["c"]) },
		"cut, other node": func(c *burstCluster, g *testGoWorker) { g.moveTo(c.nodes["b"]) },
		"cut again and again": func(c *burstCluster, g *testGoWorker) {
			for i := range 30 {
				g.moveTo(c.nodes[[]string{"a", "b", "b", "c"}[i%4]])
				pass(time.Duration(i*7%90) * time.Millisecond)
			}
		},
		"node killed": func(c *burstCluster, g *testGoWorker) {
			g.dialNext(c.nodes["b"])
			c.crash("c")
		},
		"node killed, worker late": func(c *burstCluster, g *testGoWorker) {
			c.crash("c")
			pass(workerwire.ClaimGrace - 3*time.Second)
			g.moveTo(c.nodes["b"])
		},
		"node killed and back": func(c *burstCluster, g *testGoWorker) {
			c.crash("c")
			n := c.start("c", 3)
			pass(workerwire.ClaimGrace - 5*time.Second) // it leads again meanwhile
			g.moveTo(n)
		},
		"the next node is killed, too": func(c *burstCluster, g *testGoWorker) {
			g.dialNext(c.nodes["b"])
			c.crash("c")
			c.start("c", 3)
			c.eventually(c.nodes["a"], "leaders are spread", spreadAsPreferred)
			g.dialNext(c.nodes["c"])
			c.crash("b")
		},
		"node stopped": func(c *burstCluster, g *testGoWorker) {
			g.dialNext(c.nodes["b"])
			c.stopNodes(c.t.Context(), 0, "c")
		},
		"node restarted, no other address": func(c *burstCluster, g *testGoWorker) {
			c.stopNodes(c.t.Context(), 0, "c")
			pass(10 * time.Second)
			g.moveTo(c.start("c", 3))
		},
		"all nodes restarted": func(c *burstCluster, g *testGoWorker) {
			c.stopNodes(c.t.Context(), 0, "a", "b", "c")
			pass(2 * workerwire.ClaimGrace)
			c.start("a", 3)
			c.start("b", 3)
			pass(10 * time.Second)
			g.moveTo(c.start("c", 3))
		},
	} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.join("w1", "c", 64)
				refs := c.longAndOnce(30 * time.Second)
				// These end during the fault, so their results are on their way, or wait in the worker.
				refs = append(refs, c.sendToAll(burst{Activity: "heeds", Count: 2, Takes: 100 * time.Millisecond})...)
				c.untilRunning(18)
				c.join("idle", "a", 64).dialNext(nil) // it would get what is repeated
				fault(c, g)
				c.wantOnce(map[string]int{"w1": 18}, refs...)
			})
		})
	}
}

func TestOnlyNodeRestartsUnderItsGoWorkers(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		c := &burstCluster{testCluster: w, running: make(map[string]int), most: make(map[string]int)}
		w.bind = func(r *reprise.Registry, _ string) { reprise.Bind(r, bursts, runBursts) }
		w.start("a", 1)
		w.ready()
		first, second := c.join("w1", "a", 4), c.join("w2", "a", 4)
		ref := c.send("a", burst{Activity: "heeds", Count: 6, Takes: 15 * time.Second, Once: true})
		c.untilRunning(6)
		w.stopNodes(t.Context(), 0, "a")
		n := w.start("a", 1)
		first.moveTo(n)
		pass(10 * time.Second)
		if causes := fmt.Sprint(w.status(n, ref).Waiting); !strings.Contains(causes, "a worker that has lost its node may still run it") {
			t.Errorf("the instance waits for %s", causes)
		}
		second.moveTo(n)
		c.wantOnce(map[string]int{"w1": 3, "w2": 3}, ref)
	})
}

func TestAllNodesAreKilledUnderAGoWorker(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.join("w1", "c", 64)
		refs := c.longAndOnce(10 * time.Second)
		for _, node := range []string{"a", "b", "c"} {
			c.crash(node)
		}
		c.three()
		g.moveTo(c.nodes["c"])
		c.wantOnce(map[string]int{"w1": 12}, refs...)
	})
}

func TestStopAndDrainDoNotWaitForGoWorkers(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.join("w1", "c", 64)
		refs := c.longAndOnce(45 * time.Second)
		if cost, err := c.nodes["a"].SafeToStop(c.within(time.Minute), "c"); err != nil || len(cost.Reasons())+len(cost.Activities)+len(cost.AtMostOnce) > 0 {
			t.Errorf("a stop costs %+v, %v", cost, err)
		}
		// It reaches no other node at first, so the drain must wait.
		c.drain("a", "c", `c runs 12 attempts of the activity "heeds"`)
		pass(workerwire.ClaimGrace + time.Second)
		c.drainWaits("a", "c", `c runs 12 attempts of the activity "heeds"`)
		g.dialNext(c.nodes["b"])
		c.drainWaits("a", "c")
		c.untilRunning(12)
		g.dialNext(c.nodes["a"])
		c.stopNodes(t.Context(), 0, "b")
		c.untilRunning(12)
		if log := c.logged(); strings.Contains(log, "waiting for activities") || strings.Contains(log, "cut off activities") {
			t.Error("the node has waited for the activities of its worker")
		}
		c.wantOnce(map[string]int{"w1": 12}, refs...)
	})
}

// A rolling restart under load: attempts are on their way to the worker whenever it is sent away.
func TestRollingRestartRepeatsNothingOnGoWorkers(t *testing.T) {
	dose.FullOnly(t, "it runs clusters for simulated minutes")
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.join("w1", "c", 8)
		refs := c.sendToAll(burst{Activity: "heeds", Count: 40, Takes: time.Second, Once: true})
		for _, move := range [][2]string{{"c", "b"}, {"b", "c"}} {
			pass(3 * time.Second)
			g.dialNext(c.nodes[move[1]])
			c.stopNodes(t.Context(), 0, move[0])
			c.start(move[0], 3)
			c.eventually(c.nodes["a"], "leaders are spread", spreadAsPreferred)
		}
		c.wantOnce(map[string]int{"w1": 120}, refs...)
	})
}

func TestAttemptsOfALostGoWorkerRunAgain(t *testing.T) {
	dose.FullOnly(t, "it runs clusters for simulated minutes")
	for name, withNode := range map[string]bool{"alone": false, "with its node": true} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.join("w1", "c", 64)
				grace := workerwire.ReconnectGrace + 400*time.Millisecond
				if withNode {
					grace = workerwire.ClaimGrace + 3*time.Second
				}
				refs := c.longAndOnce(grace + 3*time.Second)
				if c.join("w2", "a", 64); withNode {
					c.crash("c")
				}
				g.moveTo(nil)
				pass(grace)
				c.wantMost(map[string]int{"w2": 6})
				g.moveTo(c.nodes["b"]) // too late: its attempts are canceled
				c.untilRunning(6)
				c.wantBegun(map[string]int{"w2": 6, reprise.ErrOutcomeUnknown.Error(): 6}, 18, refs...)
			})
		})
	}
}

func TestCancellationFollowsAGoWorker(t *testing.T) {
	for _, away := range []time.Duration{0, time.Second} {
		claimBubble(t, func(t *testing.T, c *burstCluster) {
			g := c.join("w1", "c", 64)
			ref := c.send("a", burst{Activity: "heeds", Count: 3, Takes: time.Hour})
			c.untilRunning(3)
			g.moveTo(nil)
			if away == 0 {
				g.moveTo(c.nodes["b"])
			}
			c.terminateTree(string(ref.ID))
			pass(away)
			g.dialNext(c.nodes["b"])
			c.untilRunning(0)
		})
	}
}

func TestClaimedAttemptsCountTowardsLimits(t *testing.T) {
	dose.FullOnly(t, "it runs clusters for simulated minutes")
	for name, limit := range map[string]struct {
		activity reprise.ActivityLimits
		hub      history.HubLimits
	}{
		"of the cluster":  {activity: reprise.ActivityLimits{AtOncePerCluster: 6}},
		"of the task hub": {hub: history.HubLimits{ConcurrentActivities: 6}},
		"of each worker":  {activity: reprise.ActivityLimits{AtOnce: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			burstBubble(t, limit.activity, false, func(t *testing.T, c *burstCluster) {
				c.limitHub(limit.hub)
				c.join("w1", "a", 64)
				second, third := c.join("w2", "b", 64), c.join("w3", "c", 64)
				pass(2 * time.Second) // until the nodes have agreed on their shares
				refs := c.sendToAll(burst{Activity: "heeds", Count: 4, Takes: 12 * time.Second})
				c.untilRunning(6)
				second.moveTo(c.nodes["c"])
				pass(3 * time.Second)
				c.crash("c")
				pass(6 * time.Second)
				second.moveTo(c.nodes["b"])
				third.moveTo(c.nodes["a"])
				c.outcomes(refs...)
				if c.wantMost(map[string]int{"": 6}); len(c.begun) != 12 {
					t.Errorf("%d functions have begun", len(c.begun))
				}
			})
		})
	}
}

// abandoned is the worker's end of a stream. It fails when gone is done, but the node does not notice.
type abandoned struct {
	workerconn.Stream
	gone context.Context
}

func (s abandoned) Recv() (*reprisev1.WorkFrames, error) {
	got := make(chan *reprisev1.WorkFrames, 1)
	go func() {
		m, _ := s.Stream.Recv() // nil says that it has failed
		got <- m
	}()
	select {
	case m := <-got:
		if m != nil {
			return m, nil
		}
	case <-s.gone.Done():
	}
	return nil, errors.New("the stream was abandoned")
}

func TestGoWorkerLeavesAHalfOpenStream(t *testing.T) {
	for _, next := range []string{"b", "c"} {
		claimBubble(t, func(t *testing.T, c *burstCluster) {
			gone, abandon := context.WithCancel(t.Context())
			oldEnded := make(chan error, 1)
			g := c.join("w1", "c", 64, func(cfg *goworker.Config) {
				connect, node := cfg.Connect, c.nodes["c"]
				cfg.Connect = func(ctx context.Context, serve func(workerconn.Stream) error) error {
					here, there := workerconn.Pipe(t.Context())
					go func() { oldEnded <- node.ConnectGoWorker(ctx, workers.Caller{Hub: history.DefaultTaskHub}, there) }()
					t.Log(serve(abandoned{here, gone}))
					return connect(ctx, serve)
				}
			})
			refs := c.longAndOnce(3 * time.Second)
			g.dialNext(c.nodes[next])
			abandon()
			if err := <-oldEnded; !strings.Contains(err.Error(), "newer connection") {
				t.Errorf("the old stream has ended with: %v", err)
			}
			c.wantOnce(map[string]int{"w1": 12}, refs...)
		})
	}
}

// claimAs sends claims and then their results by hand. It returns the notes that it gets, and why the stream ended.
func claimAs(ctx context.Context, n *testNode, claims ...workerwire.Claim) (notes []workerconn.Method, err error) {
	ctx, cancel := context.WithTimeout(ctx, 7*time.Second)
	defer cancel()
	here, there := workerconn.Pipe(ctx)
	conn := workerconn.New(ctx, here)
	offer := workerwire.Offer{Name: "odd", About: history.GoWorker{Process: "p", Code: "c", Revision: 1}}
	offer.Names[history.ActivityWork] = []string{"heeds"}
	if err := errors.Join(workerwire.Send(conn, workerwire.NoteClaim, claims), workerwire.Send(conn, workerwire.NoteOffer, offer)); err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		_ = conn.Run(workerconn.Handlers{Notes: map[workerconn.Method]func([]byte) error{ // the node's reason is the one of interest
			workerwire.NoteWelcome: func([]byte) error { return nil },
			workerwire.NoteCancel: workerwire.Handle(func(c workerwire.Cancel) error {
				notes = append(notes, workerwire.NoteCancel)
				return workerwire.Send(conn, workerwire.NoteEnded, workerwire.Ended{Result: contract.ActivityResult{Attempt: c.Attempt, Result: history.Payload(`"odd"`)}})
			}),
			workerwire.NoteForget: func([]byte) error { notes = append(notes, workerwire.NoteForget); return nil },
		}})
	})
	err = n.ConnectGoWorker(ctx, workers.Caller{Hub: history.DefaultTaskHub}, there)
	cancel()
	wg.Wait()
	return notes, err
}

func TestFalseClaimsChangeNothing(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		c.join("w1", "c", 64)
		ref := c.send("a", burst{Activity: "heeds", Count: 1, Takes: 25 * time.Second, Once: true})
		n := c.nodes["c"]
		partition, _ := n.Router.PartitionOf(ref)
		id := contract.AttemptID{Partition: partition, Hub: ref.Hub, Instance: ref.ID, Execution: c.status(n, ref).Execution}
		foreign, future, misplaced := id, id, id
		foreign.Hub, future.Fence, misplaced.Partition = "other", history.Fence{Epoch: 1 << 60, N: 1}, 1<<20
		if _, err := claimAs(t.Context(), n, workerwire.Claim{Attempt: foreign, Activity: "heeds"}); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("a claim for another task hub ends with: %v", err)
		}
		for _, id := range []contract.AttemptID{id, future, misplaced} {
			notes, err := claimAs(t.Context(), n, workerwire.Claim{Attempt: id, Activity: "heeds"})
			if !slices.Equal(notes, []workerconn.Method{workerwire.NoteCancel, workerwire.NoteForget}) {
				t.Errorf("the claim of %+v gets %v, and ends with: %v", id, notes, err)
			}
		}
		more := c.launch(n, startOf("bursts", c.idInPartition(partition), burst{Activity: "heeds", Count: 1, Once: true}))
		c.wantOnce(map[string]int{"w1": 2}, ref, more)
	})
}

func (w *testCluster) idInPartition(partition uint32) string {
	for i := 0; ; i++ {
		id := fmt.Sprint("p", i)
		if p, _ := w.nodes["a"].Router.PartitionOf(api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(id)}); p == partition {
			return id
		}
	}
}

func TestGoWorkerFinishesItsWork(t *testing.T) {
	for name, fault := range map[string]func(*burstCluster, *testGoWorker){
		"connected": func(*burstCluster, *testGoWorker) {},
		"its node is killed": func(c *burstCluster, g *testGoWorker) {
			c.crash("c")
			pass(11 * time.Second) // the results wait in the worker
			g.moveTo(c.nodes["b"])
		},
	} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.join("w1", "c", 64)
				refs := c.longAndOnce(10 * time.Second)
				var stopping sync.WaitGroup
				stopping.Go(g.stop)
				pass(time.Second)
				refs = append(refs, c.send("a", burst{Activity: "heeds", Count: 1}))
				fault(c, g)
				stopping.Wait()
				c.join("w2", "a", 64)
				if c.wantOnce(map[string]int{"w1": 12, "w2": 1}, refs...); strings.Contains(c.logged(), "may run again") {
					t.Error("the worker has not heard that its results are recorded")
				}
			})
		})
	}
}

func TestGoWorkerCutsOffWhatOutlastsItsStop(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		r := reprise.NewRegistry()
		c.bindActivities(r)
		began := make(chan struct{}, 2)
		reprise.Bind(r, reprise.NewActivity[time.Duration, string]("yields"), func(ctx context.Context, _ time.Duration) (string, error) {
			if began <- struct{}{}; reprise.Attempt(ctx).Node == "w1" {
				<-reprise.Stopping(ctx)
				return "", reprise.ErrStopping
			}
			return "yielded", nil
		})
		g := c.goWorker("w1", "c", r, func(cfg *goworker.Config) { cfg.StopGrace = time.Second })
		refs := append(c.longAndOnce(3*time.Second), c.send("a", burst{Activity: "yields", Count: 1}))
		<-began
		c.goWorker("w2", "a", r)
		g.stop()
		c.wantBegun(map[string]int{"w2": 6, "yielded": 1, reprise.ErrOutcomeUnknown.Error(): 6}, 18, refs...)
		if log := c.logged(); !strings.Contains(log, "activities=12 names=[heeds]") {
			t.Error("the worker has not said what it has cut off")
		}
	})
}

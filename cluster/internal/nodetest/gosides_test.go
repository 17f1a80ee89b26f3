//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/worker"
)

// testSide is a side connection of a [testGoWorker].
type testSide struct {
	cut, resetAtNode func()
	ended            chan struct{}
}

// openSide opens a side connection, and waits until the cluster has settled.
func (w *testCluster) openSide(g *testGoWorker, node string) testSide {
	stream, cut := context.WithCancelCause(w.t.Context())
	here, reset := w.nodes[node].acceptWorker(stream, cut)
	side := testSide{func() { cut(errors.New("the stream was cut")) }, reset, make(chan struct{})}
	go func() {
		cut(g.sides.Serve(stream, here))
		close(side.ended)
	}()
	pass(time.Second)
	return side
}

// sidedWorker has its main connection at c, and side connections at a and b.
type sidedWorker struct {
	*testGoWorker
	a, b testSide
}

func (c *burstCluster) joinAll(name string, slots int) sidedWorker {
	g := c.join(name, "c", slots)
	return sidedWorker{g, c.openSide(g, "a"), c.openSide(g, "b")}
}

// wantLent checks that all nodes know one worker, whose side connections have these slots.
func (w *testCluster) wantLent(want ...int) {
	w.t.Helper()
	for name, n := range w.nodes {
		known := n.KnownWorkers(history.DefaultTaskHub)
		if len(known) != 1 {
			w.t.Fatalf("%s knows %d workers", name, len(known))
		}
		var got []int
		for _, side := range known[0].Go.Sides {
			got = append(got, side.Slots)
		}
		if !slices.Equal(got, want) {
			w.t.Errorf("%s knows side connections with the slots %v, want %v", name, got, want)
		}
	}
}

func TestWorkerWithSidesCountsOnce(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 48)
		c.wantLent(16, 16)
		refs := c.longAndOnce(time.Minute)
		for name, n := range c.nodes {
			listed, err := n.Workers(t.Context(), history.DefaultTaskHub)
			if err != nil || len(listed) != 1 || listed[0].Running[history.ActivityWork] != 12 {
				t.Errorf("%s lists %+v, want one worker with 12 activities: %v", name, listed, err)
			}
		}
		c.wantOnce(map[string]int{"w1": 12}, refs...)
	})
}

func TestSlotsHoldForAllConnectionsTogether(t *testing.T) {
	for name, change := range map[string]func(*burstCluster, sidedWorker){
		"steady":     func(*burstCluster, sidedWorker) {},
		"a side cut": func(_ *burstCluster, g sidedWorker) { g.a.cut() },
		"a side cut, and back": func(c *burstCluster, g sidedWorker) {
			g.a.cut()
			pass(10 * time.Millisecond)
			c.openSide(g.testGoWorker, "a")
		},
		"the main one cut":            func(c *burstCluster, g sidedWorker) { g.moveTo(c.nodes["c"]) },
		"the main one goes to a side": func(c *burstCluster, g sidedWorker) { g.moveTo(c.nodes["a"]) },
	} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.joinAll("w1", 24)
				refs := c.sendToAll(burst{Activity: "heeds", Count: 50, Takes: 3 * time.Second, Once: true})
				pass(time.Second)
				change(c, g)
				c.wantOnce(map[string]int{"w1": 150}, refs...)
				c.wantMost(map[string]int{"w1": 21}) // an eighth is for other activities
			})
		})
	}
}

func TestOneLeaderFillsAllConnections(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 24)
		c.wantOnce(map[string]int{"w1": 100}, c.send("a", burst{Activity: "heeds", Count: 100, Takes: time.Second}))
		c.wantMost(map[string]int{"w1": 21})
	})
}

func TestLimitOfAnActivityHoldsWithSides(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{AtOnce: 2}, false, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 48)
		c.wantOnce(map[string]int{"w1": 15}, c.sendToAll(burst{Activity: "heeds", Count: 5, Takes: time.Second})...)
		c.wantMost(map[string]int{"w1": 2})
	})
}

func TestLossOfAConnectionIsNoLossOfTheWorker(t *testing.T) {
	for name, fault := range map[string]func(*burstCluster, sidedWorker){
		"a side cut":                  func(_ *burstCluster, g sidedWorker) { g.a.cut() },
		"the main one cut":            func(c *burstCluster, g sidedWorker) { g.moveTo(c.nodes["c"]) },
		"the main one goes to a side": func(c *burstCluster, g sidedWorker) { g.moveTo(c.nodes["b"]) },
		"all cut": func(c *burstCluster, g sidedWorker) {
			g.a.cut()
			g.moveTo(c.nodes["b"])
			g.b.cut()
		},
		"the node of a side killed": func(c *burstCluster, _ sidedWorker) { c.crash("b") },
		"the node of a side drained": func(c *burstCluster, g sidedWorker) {
			c.drain("a", "b")
			<-g.b.ended
			c.untilRunning(12)
		},
		"the node of a side stopped": func(c *burstCluster, _ sidedWorker) { c.stopNodes(c.t.Context(), 0, "b") },
		"the node of a side killed, while the main one is away": func(c *burstCluster, g sidedWorker) {
			c.stopNodes(c.t.Context(), 0, "c")
			n := c.start("c", 3)
			pass(2 * time.Second)
			c.crash("b")
			pass(workerwire.ClaimGrace / 2)
			g.moveTo(n)
		},
		"the node of the main one killed": func(c *burstCluster, g sidedWorker) {
			g.dialNext(c.nodes["b"])
			c.crash("c")
		},
	} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.joinAll("w1", 96)
				refs := c.longAndOnce(time.Minute)
				// These end during the fault, so their results are on their way, or wait in the worker.
				refs = append(refs, c.sendToAll(burst{Activity: "heeds", Count: 2, Takes: 100 * time.Millisecond, Once: true})...)
				c.untilRunning(18)
				fault(c, g)
				c.wantOnce(map[string]int{"w1": 18}, refs...)
			})
		})
	}
}

func TestAttemptsOnAllConnectionsOfALostWorkerRunAgain(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.joinAll("w1", 96)
		refs := c.longAndOnce(time.Minute)
		c.join("w2", "a", 64)
		g.moveTo(nil)
		g.a.cut()
		g.b.cut()
		pass(workerwire.ReconnectGrace + time.Second)
		c.wantMost(map[string]int{"w2": 6})
		c.wantBegun(map[string]int{"w2": 6, reprise.ErrOutcomeUnknown.Error(): 6}, 18, refs...)
	})
}

func TestNodeHasOneConnectionOfAWorker(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.joinAll("w1", 48)
		<-c.openSide(g.testGoWorker, "c").ended
		<-c.openSide(g.testGoWorker, "a").ended
		g.moveTo(c.nodes["b"])
		<-g.b.ended
		c.openSide(g.testGoWorker, "c")
		c.wantLent(16, 16)
	})
}

func TestWorkerWithSidesFinishesItsWork(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.joinAll("w1", 96)
		refs := c.longAndOnce(10 * time.Second)
		var stopping sync.WaitGroup
		stopping.Go(g.stop)
		pass(time.Second)
		refs = append(refs, c.sendToAll(burst{Activity: "heeds", Count: 1})...)
		stopping.Wait()
		g.a.cut()
		g.b.cut()
		c.join("w2", "a", 64)
		if c.wantOnce(map[string]int{"w1": 12, "w2": 3}, refs...); strings.Contains(c.logged(), "may run again") {
			t.Error("the worker has not heard that its results are recorded")
		}
	})
}

func TestCancellationFollowsAnAttemptOffItsSide(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.joinAll("w1", 96)
		ref := c.send("a", burst{Activity: "heeds", Count: 3, Takes: time.Hour})
		c.untilRunning(3)
		g.a.cut()
		c.terminateTree(string(ref.ID))
		c.untilRunning(0)
	})
}

// A firewall resets the node's end of a connection. The worker notices only by the silence.
func TestWorkerOutlastsAResetThatOnlyTheNodeSees(t *testing.T) {
	for name, ofMain := range map[string]bool{"a side connection": false, "the main connection": true} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.joinAll("w1", 96)
				refs := c.longAndOnce(time.Minute)
				if ofMain {
					g.resetAtNode()
				} else {
					g.a.resetAtNode()
				}
				c.wantOnce(map[string]int{"w1": 12}, refs...)
			})
		})
	}
}

func TestClaimMayWaitBehindOtherMessages(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		var lag lag
		side := c.openSide(c.join("w1", "c", 96, lag.slowDown), "a")
		ref := c.send("a", burst{Activity: "heeds", Count: 6, Takes: time.Minute, Once: true})
		c.untilRunning(6)
		lag.set(2 * workerwire.ReconnectGrace)
		side.cut()
		pass(time.Second)
		lag.set(0)
		c.wantOnce(map[string]int{"w1": 6}, ref)
	})
}

func TestMemoryHoldsForAllConnectionsTogether(t *testing.T) {
	lapBubble(t, 64, func(t *testing.T, c *lapCluster) {
		c.worker.stop()
		g := c.goWorker("w2", "c", c.code(), func(cfg *goworker.Config) { cfg.Memory.Attempts = memory.NewPool(3 << 19) })
		c.openSide(g, "a")
		c.openSide(g, "b")
		var refs []api.InstanceRef
		for i := range 6 {
			refs = append(refs, c.launch(c.nodes["a"], startOf("laps", c.idLedBy("a", fmt.Sprint("r", i, "-")), course{Laps: 1, Ballast: 1 << 20})))
		}
		if pass(900 * time.Millisecond); len(c.book.read()) != 1 {
			t.Errorf("%d inputs of 1 MiB are in a worker with 1.5 MiB for attempts", len(c.book.read()))
		}
		for _, ref := range refs {
			if in := c.end("a", ref); in.Status != history.Completed {
				t.Errorf("%s is %v with %+v", ref.ID, in.Status, in.Failure)
			}
		}
	})
}

// The main connection is idle when the token expires, and there is no other token.
func TestSidesFinishTheirWorkWithAnExpiredToken(t *testing.T) {
	withIssuedTokens(t, func(t *testing.T, c *issuedCluster) {
		c.open("a")
		api, err := client.Dial([]string{"a:1", "b:1", "c:1"}, client.WithToken(c.issuer.Token(oidctest.Claims{"exp": 20 * time.Second})),
			client.WithDialer(func(ctx context.Context, address string) (net.Conn, error) { return c.port(address).DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		r := reprise.NewRegistry()
		reprise.Bind(r, beatingStep, func(ctx context.Context, seconds int) (int, error) {
			for c.begun.Add(1); seconds > 0 && ctx.Err() == nil; seconds-- {
				pass(time.Second)
				_ = reprise.Heartbeat(ctx, seconds) // the result shows whether they have arrived
			}
			return 0, ctx.Err()
		})
		ended := make(chan error)
		go func() {
			ended <- worker.Run(t.Context(), api, r, worker.WithName("w"), worker.WithProgram("1"), worker.WithLogger(slog.New(slog.DiscardHandler)))
		}()
		pass(5 * time.Second)
		at := "a"
		if c.nodeOfWorker("a", "w") == at {
			at = "b"
		}
		ref := c.launch(c.nodes[at], startOf("job-of-node", c.idLedBy(at, "j"), 120))
		if pass(time.Minute); c.nodeOfWorker("a", "w") == "" {
			t.Error("the worker runs an activity, and is in no list")
		}
		c.wantCompleted("a", ref)
		if err := errors.Join(<-ended, api.Close()); !errors.Is(err, client.ErrUnauthenticated) {
			t.Errorf("the worker has ended with %v", err)
		}
	})
}

func TestAttemptsTakeNoDetourWhileThereIsRoom(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 96)
		ref := c.send("a", burst{Activity: "heeds", Count: 20, Takes: time.Minute})
		c.untilRunning(20)
		for _, cause := range c.status(c.nodes["b"], ref).Causes {
			if cause.Node != "a" {
				t.Errorf("an attempt goes through node %q", cause.Node)
			}
		}
		one := c.send("b", burst{Activity: "heeds", Count: 1, Takes: time.Minute})
		c.untilRunning(21)
		answer, err := c.nodes["a"].Why(c.within(time.Minute), one)
		if text := fmt.Sprint(answer.Sentences); err != nil || !strings.Contains(text, "21 of its 96 slots") {
			t.Errorf("why says %s: %v", text, err)
		}
		c.wantOnce(map[string]int{"w1": 21}, ref, one)
	})
}

func TestNoDetourBesideAWorkerWithoutSides(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 96)
		c.join("w2", "c", 4)
		ref := c.send("a", burst{Activity: "heeds", Count: 20, Takes: time.Minute})
		c.untilRunning(20)
		through := make(map[string]int)
		for _, cause := range c.status(c.nodes["b"], ref).Causes {
			through[cause.Node]++
		}
		if on := c.outcomes(ref); through["a"] != on["w1"] {
			t.Errorf("the attempts went through the nodes %v to the workers %v", through, on)
		}
	})
}

func TestEqualWorkersGetEqualLoad(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		for _, main := range []string{"a", "b", "c"} {
			g := c.join("w"+main, main, 64)
			for side := range c.nodes {
				if side != main {
					c.openSide(g, side)
				}
			}
		}
		c.wantOutcomes(map[string]int{"wa": 12, "wb": 12, "wc": 12}, c.send("a", burst{Activity: "heeds", Count: 36, Takes: time.Minute}))
	})
}

// The node asks for the worker's side connections while its network stalls. A late answer does not mean that there are none.
func TestWorkerOutlastsAResetAndAShortStall(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		g := c.joinAll("w1", 96)
		refs := c.longAndOnce(time.Minute)
		g.resetAtNode()
		pass(workerwire.ReconnectGrace - 100*time.Millisecond)
		c.network.Pause("c")
		pass(700 * time.Millisecond)
		c.network.Resume("c")
		c.wantOnce(map[string]int{"w1": 12}, refs...)
	})
}

//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// Only an attempt that may have reached a node can have an unknown outcome.
func TestWaitingStepsOutliveTheNodeOfTheirWorker(t *testing.T) {
	for name, kill := range map[string]func(*burstCluster){
		"its connections are reset": func(c *burstCluster) { c.network.Crash("c") },
		"it loses its power":        func(c *burstCluster) { c.network.Isolate([]peer.NodeID{"c"}, []peer.NodeID{"a", "b"}) },
	} {
		t.Run(name, func(t *testing.T) {
			claimBubble(t, func(t *testing.T, c *burstCluster) {
				g := c.join("w1", "c", 8)
				waiting := c.send("a", burst{Activity: "heeds", Count: 20, Takes: 10 * time.Second, Once: true})
				c.untilRunning(7) // an eighth is for other activities
				pass(time.Second)
				kill(c)
				g.moveTo(nil)
				late := c.send("b", burst{Activity: "heeds", Count: 5, Once: true})
				pass(4 * time.Second) // the membership takes that long
				c.crash("c")
				pass(4 * time.Second)
				g.moveTo(c.nodes["b"])
				c.wantOnce(map[string]int{"w1": 25}, waiting, late)
			})
		})
	}
}

// A leader does not know what other leaders run on a worker, so it tries again and again. If it dies then, only the
// step that it was trying has an unknown outcome.
func TestWaitingStepsOutliveTheirLeader(t *testing.T) {
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		c.join("w1", "c", 32)
		running := c.send("b", burst{Activity: "heeds", Count: 28, Takes: time.Minute})
		c.untilRunning(28) // an eighth is for other activities
		waiting := c.send("a", burst{Activity: "heeds", Count: 30, Once: true})
		pass(3 * time.Second)
		c.network.Isolate([]peer.NodeID{"a"}, []peer.NodeID{"c"}) // so the next try gets no answer
		pass(2 * time.Second)
		c.crash("a")
		c.network.Heal()
		c.start("a", 3)
		if got := c.outcomes(running, waiting); got["w1"] < 28+29 {
			t.Errorf("the outcomes are %v", got)
		}
	})
}

// aloneBubble runs a test with one node that leaves the activities of "bursts" to workers.
func aloneBubble(t *testing.T, f func(*testing.T, *burstCluster)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) { reprise.Bind(r, bursts, runBursts) }
		w.start("a", 1)
		w.ready()
		f(t, &burstCluster{testCluster: w, running: make(map[string]int), most: make(map[string]int)})
	})
}

func TestOnlyNodeIsKilledUnderItsGoWorker(t *testing.T) {
	for _, kills := range []int{1, 2} {
		aloneBubble(t, func(t *testing.T, c *burstCluster) {
			g := c.join("w1", "a", 64)
			plain := c.send("a", burst{Activity: "heeds", Count: 3, Takes: time.Minute})
			once := c.send("a", burst{Activity: "heeds", Count: 3, Takes: time.Minute, Once: true})
			c.untilRunning(6)
			for range kills {
				c.crash("a")
				c.start("a", 1)
				pass(5 * time.Second)
			}
			c.join("idle", "a", 64) // it would get what is repeated
			pass(5 * time.Second)
			g.moveTo(c.nodes["a"])
			c.wantOnce(map[string]int{"w1": 6}, plain, once)
		})
	}
}

func TestKilledNodeDoesNotWaitForAWorkerThatHadLeft(t *testing.T) {
	aloneBubble(t, func(t *testing.T, c *burstCluster) {
		c.join("w1", "a", 64).stop()
		ref := c.send("a", burst{Activity: "heeds", Count: 1})
		pass(10 * time.Second)
		c.crash("a")
		c.start("a", 1)
		restarted := time.Now() // simulated
		c.join("w2", "a", 64)
		if c.wantOnce(map[string]int{"w2": 1}, ref); time.Since(restarted) > workerwire.ClaimGrace/2 {
			t.Errorf("the step has waited for %v", time.Since(restarted))
		}
	})
}

// restartCase ends all nodes just after a worker of an SDK has connected to the last one and got an attempt.
type restartCase struct {
	nodes []string
	back  []string // the nodes that start again
	once  bool
}

func (c restartCase) run(t *testing.T, f func(h *heldAttempt, restart func())) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var options []reprise.ActivityOption
		if c.once {
			options = append(options, reprise.AtMostOnce())
		}
		charge := reprise.NewActivity[int, int]("charge-card", options...)
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("pays"), func(o *reprise.Orchestration, in int) (int, error) { return charge.Call(o, in) })
		}
		for _, name := range c.nodes {
			w.start(name, len(c.nodes))
		}
		w.ready()
		h := &heldAttempt{testCluster: w, holder: w.puppet(c.nodes[len(c.nodes)-1], workers.Hello{})}
		h.ref = w.submit(startOf("pays", "order", 0))
		h.item = h.holder.next()
		f(h, func() {
			for _, name := range c.nodes {
				if w.nodes[name] != nil {
					w.crash(name)
				}
			}
			for _, name := range c.back {
				h.holder.node = w.start(name, len(c.nodes))
			}
			pass(5 * time.Second) // for the elections
			h.other = w.puppet(c.back[0], workers.Hello{})
		})
	})
}

func TestAllNodesAreKilledUnderAWorkerOfAnSDK(t *testing.T) {
	one, three := []string{"n1"}, []string{"n1", "n2", "n3"}
	for name, story := range map[string]func(*heldAttempt, func()){
		"it answers": func(h *heldAttempt, restart func()) {
			restart()
			h.other.getsNothing()
			h.endsByHolder()
		},
		"they are killed again": func(h *heldAttempt, restart func()) {
			restart()
			restart()
			h.other.getsNothing()
			h.endsByHolder()
		},
		"it sends heartbeats": func(h *heldAttempt, restart func()) {
			for range 2 {
				restart()
				for range 5 {
					h.other.getsNothing()
					h.holder.must(h.holder.node.HeartbeatActivity(h.within(time.Minute), api.HeartbeatRequest{Token: h.token()}))
				}
			}
			h.endsByHolder()
		},
		"another task hub answers": func(h *heldAttempt, restart func()) {
			restart()
			stranger := *h.holder
			stranger.from.Hub = "other"
			stranger.finish(h.item, "3")
			h.other.getsNothing()
			h.endsByHolder()
		},
		"it has died, too": func(h *heldAttempt, restart func()) {
			restart()
			h.other.getsNothing()
			pass(25 * time.Second)
			h.endsByOther()
		},
	} {
		for size, c := range map[string]restartCase{
			"one node": {nodes: one, back: one}, "three nodes": {nodes: three, back: three}, "its node stays away": {nodes: three, back: three[:2]},
		} {
			t.Run(name+", "+size, func(t *testing.T) { c.run(t, story) })
		}
	}
	t.Run("at most once", func(t *testing.T) {
		restartCase{three, three, true}.run(t, func(h *heldAttempt, restart func()) {
			restart()
			h.other.getsNothing()
			h.endsByHolder()
		})
	})
}

func TestPlannedRestartAwaitsOnlyWorkersWithAttempts(t *testing.T) {
	restartCase{nodes: []string{"n1"}}.run(t, func(h *heldAttempt, _ func()) {
		restart := func() {
			h.stopNodes(h.t.Context(), 0, "n1")
			h.holder.node = h.start("n1", 1)
			h.ready()
		}
		restart()
		h.other = h.puppet("n1", workers.Hello{})
		h.other.getsNothing()
		h.endsByHolder()
		h.other.leave()
		h.ref = h.submit(startOf("pays", "waits", 0))
		pass(30 * time.Second) // the grace of the first restart
		restart()
		h.puppet("n1", workers.Hello{}).next()
	})
}

func TestAllNodesAreKilledUnderAnOperation(t *testing.T) {
	for name, answers := range map[string]bool{"it answers": true, "it has died, too": false} {
		t.Run(name, func(t *testing.T) {
			withHeldEntity(t, func(h *heldEntity) {
				for _, name := range []string{"n1", "n2", "n3"} {
					h.crash(name)
				}
				h.start("n1", 3)
				h.holder.node = h.start("n3", 3)
				pass(5 * time.Second) // for the elections
				h.other = h.puppet("n1", workers.Hello{})
				h.other.getsNothing()
				h.signal(h.nodes["n3"], "@agent@new", "run", 1, requestNow("new"))
				h.other.operate(h.other.next(), "2") // what has come since does not wait
				if answers {
					h.holder.operate(h.item, "1")
				} else {
					pass(15 * time.Second)
					h.other.operate(h.other.next(), "1")
				}
				h.endsWith("1", 0)
				h.other.getsNothing()
			})
		})
	}
}

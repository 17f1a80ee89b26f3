//go:build long

package nodetest

import (
	"maps"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
)

// through counts the running attempts of an instance by the node that has passed them to the worker.
func (c *burstCluster) through(ref api.InstanceRef) map[string]int {
	nodes := make(map[string]int)
	for _, cause := range c.status(c.nodes["a"], ref).Causes {
		nodes[cause.Node]++
	}
	return nodes
}

func TestLimitedWorkerGetsWorkFromItsLeaders(t *testing.T) {
	for name, limits := range map[string]reprise.ActivityLimits{
		"at once":     {AtOnce: 6},
		"a rate":      {Rate: reprise.Rate{Count: 6, Per: time.Hour}},
		"per cluster": {AtOncePerCluster: 6},
	} {
		t.Run(name, func(t *testing.T) {
			burstBubble(t, limits, false, func(t *testing.T, c *burstCluster) {
				c.joinAll("w1", 48)
				pass(2 * time.Second) // the nodes confirm their shares
				for i, node := range []string{"a", "b", "c"} {
					ref := c.send(node, burst{Activity: "heeds", Count: 2, Takes: time.Minute})
					c.untilRunning(2 * (i + 1))
					if got := c.through(ref); !maps.Equal(got, map[string]int{node: 2}) {
						t.Errorf("the attempts that %s leads go through %v", node, got)
					}
				}
				c.sendToAll(burst{Activity: "heeds", Count: 2, Takes: time.Minute})
				pass(5 * time.Second)
				c.wantMost(map[string]int{"w1": 6})
			})
		})
	}
}

func TestLimitOfAWorkerOutlastsANode(t *testing.T) {
	for name, fault := range map[string]func(*burstCluster, sidedWorker){
		"steady":                    func(*burstCluster, sidedWorker) {},
		"the node of a side killed": func(c *burstCluster, _ sidedWorker) { c.crash("b") },
		"the node of the main one killed": func(c *burstCluster, g sidedWorker) {
			g.dialNext(c.nodes["b"])
			c.crash("c")
		},
		"a side cut, and back": func(c *burstCluster, g sidedWorker) {
			g.a.cut()
			pass(10 * time.Millisecond)
			c.openSide(g.testGoWorker, "a")
		},
	} {
		for kind, limits := range map[string]reprise.ActivityLimits{"worker": {AtOnce: 6}, "cluster": {AtOncePerCluster: 6}} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				burstBubble(t, limits, false, func(t *testing.T, c *burstCluster) {
					g := c.joinAll("w1", 48)
					c.wantLent(16, 16)
					refs := c.sendToAll(burst{Activity: "heeds", Count: 4, Takes: 20 * time.Second})
					c.untilRunning(6)
					fault(c, g)
					c.wantOnce(map[string]int{"w1": 12}, refs...)
					c.wantMost(map[string]int{"w1": 6})
				})
			})
		}
	}
}

func TestOneLeaderUsesTheWholeLimitOfAWorker(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{AtOnce: 7}, false, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 48)
		c.wantLent(16, 16)
		c.wantOnce(map[string]int{"w1": 30}, c.send("a", burst{Activity: "heeds", Count: 30, Takes: time.Second}))
		c.wantMost(map[string]int{"w1": 7})
	})
}

// The backlog takes each place of the main connection as soon as it is free.
func TestLimitIsDividedDuringABacklog(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{AtOnce: 6}, false, func(t *testing.T, c *burstCluster) {
		g := c.join("w1", "c", 48)
		var refs []api.InstanceRef
		for _, takes := range []time.Duration{170, 230, 290} { // so that they seldom end together
			refs = append(refs, c.send("c", burst{Activity: "heeds", Count: 50, Takes: takes * time.Millisecond}))
		}
		c.untilRunning(6)
		c.openSide(g, "a")
		c.openSide(g, "b")
		c.wantLent(16, 16)
		c.wantOnce(map[string]int{"w1": 150}, refs...)
		c.wantMost(map[string]int{"w1": 6})
	})
}

func TestShareOfARateComesBackWithoutTokens(t *testing.T) {
	burstBubble(t, reprise.ActivityLimits{Rate: reprise.Rate{Count: 6, Per: 6 * time.Hour}}, false, func(t *testing.T, c *burstCluster) {
		c.joinAll("w1", 48)
		c.wantLent(16, 16)
		c.send("a", burst{Activity: "heeds", Count: 20, Takes: time.Hour})
		c.untilRunning(6)
		c.crash("b")
		pass(30 * time.Second)
		c.wantLent(16)
		c.wantMost(map[string]int{"w1": 6})
	})
}

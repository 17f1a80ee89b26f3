//go:build long

package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// countVoters returns how many replicas of a partition vote, and how many of them answer.
func countVoters(p api.Partition) (all, reachable int) {
	for _, r := range p.Replicas {
		if r.Voter {
			all++
			if r.Reachable {
				reachable++
			}
		}
	}
	return all, reachable
}

func isLed(p api.Partition) bool { return p.Leader != "" }

// votesOn reports whether exactly these nodes vote in every group, and all of them answer.
func votesOn(names ...string) func(api.Cluster) bool {
	return everyGroup(func(p api.Partition) bool {
		for _, name := range names {
			if !slices.ContainsFunc(p.Replicas, func(r api.Replica) bool { return r.Voter && r.Node == name }) {
				return false
			}
		}
		all, reachable := countVoters(p)
		return all == len(names) && reachable == len(names) && p.Leader != ""
	})
}

// TestSecondNodeFollows: somebody tries a second node and stops it again. The first one works
// on.
func TestSecondNodeFollows(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a, b := w.start("a", 1), w.start("b", 0)
		w.eventually(a, "b follows in every group", func(d api.Cluster) bool {
			return votesOn("a")(d) && everyGroup(func(p api.Partition) bool {
				return len(p.Replicas) == 2 && p.Replicas[1].Applied == p.Replicas[0].Applied
			})(d)
		})
		w.run(b, b, startOf("chain", "x", 2))
		time.Sleep(time.Minute) // it stays so
		if now, err := a.Describe(t.Context()); err != nil || !votesOn("a")(now) {
			t.Fatalf("voters: %s, %v", route.MustJSON(now), err)
		}
		w.crash("b")
		time.Sleep(time.Minute)
		w.run(a, a, startOf("chain", "y", 2))
		w.start("b", 0)
		w.start("c", 0)
		w.eventually(a, "three nodes vote", votesOn("a", "b", "c"))
		w.crash("a")
		w.run(w.nodes["b"], w.nodes["c"], startOf("chain", "z", 2))
	})
}

// TestTwoNodesCreateACluster: one of them votes.
func TestTwoNodesCreateACluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 2)
		w.start("b", 2)
		w.eventually(a, "a votes alone", votesOn("a"))
		w.crash("b")
		w.run(a, a, startOf("chain", "x", 2))
	})
}

// TestReplacementUnderANewName: a node dies for ever, another one joins, and then the next
// one dies. Everything still has a leader.
func TestReplacementUnderANewName(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	for name, pause := range map[string]time.Duration{"soon": time.Second, "later": 2 * awayAfter} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				a := w.start("a", 3)
				w.start("b", 3)
				w.start("c", 3)
				w.eventually(a, "all vote", votesOn("a", "b", "c"))
				w.crash("c")
				time.Sleep(pause)
				w.start("d", 0)
				if pause < awayAtJoin {
					time.Sleep(awayAfter)
				}
				w.eventually(a, "the new node votes for the dead one", votesOn("a", "b", "d"))
				w.crash("b")
				time.Sleep(10 * time.Second)
				w.run(a, w.nodes["d"], startOf("chain", "x", 2))
				d := w.eventually(a, "every group has a leader", everyGroup(isLed))
				if len(d.Nodes) != 4 {
					t.Errorf("nodes: %+v", d.Nodes)
				}
				// The dead ones come back and get their share again.
				w.start("b", 0)
				w.start("c", 0)
				w.eventually(a, "c has replicas", func(d api.Cluster) bool {
					found := false
					for _, p := range d.Partitions {
						all, reachable := countVoters(p)
						if all != 3 || reachable != 3 || len(p.Replicas) != 3 {
							return false
						}
						for _, r := range p.Replicas {
							found = found || r.Node == "c"
						}
					}
					return found
				})
			})
		})
	}
}

// TestRecoverFromFollower: of two nodes, the disk with the only votes is lost for ever. The
// follower can be recovered.
func TestRecoverFromFollower(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.run(a, a, startOf("chain", "x0", 2))
		w.start("b", 0)
		w.eventually(a, "b has everything", func(d api.Cluster) bool {
			return len(d.Partitions) > 0 && len(d.Partitions[0].Replicas) == 2 && votesOn("a")(d) && level(d)
		})
		w.crash("a")
		w.crash("b")
		delete(w.disks, "a")
		if _, err := cluster.Recover(w.recovering("b", "a")); err != nil {
			t.Fatal(err)
		}
		b := w.start("b", 0)
		w.ready()
		w.complete(b, 1)
		w.start("a", 0)
		w.eventually(b, "there are two replicas again", everyGroup(func(p api.Partition) bool {
			all, reachable := countVoters(p)
			return all == 1 && reachable == 1 && len(p.Replicas) == 2
		}))
		w.complete(w.nodes["a"], 1)
	})
}

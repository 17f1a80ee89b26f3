//go:build long

package nodetest

import (
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/raftlog"
)

// bootstrapStages are the stages of a bootstrap that a proposes. b is told before c.
var bootstrapStages = []struct {
	name    string
	reached func(a, b, c local.Record) bool
}{
	{"proposed", func(a, _, _ local.Record) bool { return a.Bootstrap != nil }},
	{"b accepted", func(_, b, _ local.Record) bool { return b.Bootstrap != nil }},
	{"c accepted", func(_, _, c local.Record) bool { return c.Bootstrap != nil }},
	{"decided", func(a, _, _ local.Record) bool { return a.Bootstrap != nil && a.Bootstrap.Decided() }},
	{"a serves", func(a, _, _ local.Record) bool { return a.Cluster != "" }},
	{"b serves", func(_, b, _ local.Record) bool { return b.Cluster != "" }},
	{"c serves", func(_, _, c local.Record) bool { return c.Cluster != "" }},
}

// TestCrashDuringBootstrap crashes each node at each stage of a bootstrap, with and without the
// loss of its disk. In the end there must be one cluster, of all three.
func TestCrashDuringBootstrap(t *testing.T) {
	stages, victims := dose.Of(bootstrapStages[2:4], bootstrapStages), dose.Of([]string{"a"}, []string{"a", "b", "c"})
	for _, stage := range stages {
		for _, victim := range victims {
			for _, lost := range []bool{false, true} {
				name := fmt.Sprintf("%s, %s crashes", stage.name, victim)
				if lost {
					name += " and loses its disk"
				}
				t.Run(name, func(t *testing.T) {
					bubble(t, func(t *testing.T, w *testCluster) {
						w.bootstrapUntil(stage.reached)
						w.crash(victim)
						if lost {
							delete(w.disks, victim)
						}
						time.Sleep(3 * time.Second) // the others note that it is gone and go on, or wait
						w.start(victim, 3)
						w.oneCluster()
					})
				})
			}
		}
	}
}

// bootstrapUntil starts three nodes and lets them create a cluster up to a stage. Messages are
// slow, so that each stage lasts.
func (w *testCluster) bootstrapUntil(reached func(a, b, c local.Record) bool) {
	w.t.Helper()
	w.network.SetUsual(peer.Fault{MinDelay: 20 * time.Millisecond, MaxDelay: 20 * time.Millisecond})
	for _, name := range []string{"a", "b", "c"} {
		w.start(name, 3)
	}
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if reached(w.nodes["a"].Data.Record(), w.nodes["b"].Data.Record(), w.nodes["c"].Data.Record()) {
			return
		}
	}
	w.t.Fatal("the stage is never reached")
}

// oneCluster waits until three nodes are one cluster that works.
func (w *testCluster) oneCluster() {
	w.t.Helper()
	w.ready()
	d := w.eventually(w.nodes["a"], "every group has three voters", func(d api.Cluster) bool {
		for _, p := range d.Partitions {
			voters := 0
			for _, r := range p.Replicas {
				if r.Voter && r.Reachable {
					voters++
				}
			}
			if voters != 3 || len(p.Replicas) != 3 {
				return false
			}
		}
		return len(d.Partitions) == 5
	})
	for name, n := range w.nodes {
		if got := n.Data.Record().Cluster; got != d.ID {
			w.t.Errorf("%s is in cluster %s, others in %s", name, got, d.ID)
		}
		if err := w.fatal[name]; err != nil {
			w.t.Errorf("%s ended: %v", name, err)
		}
	}
	w.run(w.nodes["a"], w.nodes["c"], startOf("chain", "x", 2))
}

// TestProposerIsLostAfterItToldSome: b knows that the cluster exists and c does not. Both must
// continue without a.
func TestProposerIsLostAfterItToldSome(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bootstrapUntil(func(_, b, c local.Record) bool { return b.Cluster != "" && c.Cluster == "" })
		w.crash("a")
		for _, name := range []string{"b", "c"} {
			if err := w.nodes[name].Ready(w.within(time.Minute)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		delete(w.disks, "a")
		w.start("a", 3)
		w.oneCluster()
	})
}

// TestLogsAreLostDuringBootstrap: the node remembers that it accepted, but its replicas have
// new identities.
func TestLogsAreLostDuringBootstrap(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bootstrapUntil(func(a, b, _ local.Record) bool {
			return a.Bootstrap != nil && a.Bootstrap.Decided() && b.Cluster == ""
		})
		w.crash("b")
		if err := w.disks["b"].RemoveAll("/data/raft"); err != nil {
			t.Fatal(err)
		}
		w.start("b", 3)
		w.oneCluster()
	})
}

// TestRestartOfProposerWhileAnotherIsGone: what is left to tell a dead node keeps
// the proposer from nothing.
func TestRestartOfProposerWhileAnotherIsGone(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bootstrapUntil(func(_, _, c local.Record) bool { return c.Cluster != "" })
		w.crash("b")
		w.crash("a")
		w.start("d", 0)
		w.start("a", 3)
		w.eventually(w.nodes["a"], "the layout has the new node", func(d api.Cluster) bool { return len(d.Nodes) == 4 })
	})
}

// TestBelongsBeforeItKnowsTheLayout: a node notes that it belongs to a cluster, and
// learns the layout next. In between, its tend runs: it waits for the same lock as
// the note, and goes on with it.
func TestBelongsBeforeItKnowsTheLayout(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		time.Sleep(time.Second) // until they see each other
		if err := a.Data.Update(func(r *local.Record) { r.Cluster = "x" }); err != nil {
			t.Fatal(err)
		}
		if settled, err := a.Control.Joiner.Step(t.Context()); settled || err != nil {
			t.Errorf("settled: %v, %v", settled, err)
		}
	})
}

// TestLateProposal: what a node has given up does not come back.
func TestLateProposal(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bootstrapUntil(func(_, b, _ local.Record) bool { return b.Bootstrap != nil })
		b := w.nodes["b"]
		w.crash("a")
		accept := func(p *local.Proposal) (servers map[uint32]raftlog.ServerID, err error) {
			answer, err := b.RPC.Call(t.Context(), "b", "cluster/accept", route.MustJSON(p))
			if err != nil {
				return nil, err
			}
			err = json.Unmarshal(answer, &servers)
			return servers, err
		}
		first := b.Data.Record().Bootstrap
		again := *first
		layout := *first.Layout
		layout.Cluster, again.Layout = "another", &layout
		before, err := accept(first)
		if err != nil {
			t.Fatal(err)
		}
		after, err := accept(&again)
		if err != nil {
			t.Fatalf("the proposer lost its disk and proposes anew: %v", err)
		}
		for g, id := range after {
			if id == before[g] {
				t.Errorf("replica %s of group %d is in both clusters", id, g)
			}
		}
		if _, err := accept(first); !errors.Is(err, cluster.ErrOtherCluster) {
			t.Errorf("the first proposal, late: %v", err)
		}
		third := layout
		third.Cluster = "a third"
		other := local.Proposal{Proposer: "z", Layout: &third}
		if _, err := accept(&other); !errors.Is(err, cluster.ErrOtherCluster) {
			t.Errorf("proposal of another node: %v", err)
		}
		w.start("a", 3)
	})
}

var bootstrapsFlag = flag.Int("bootstraps", 0, "how many clusters TestBootstrapOnABadNetwork creates; 0: a few")

// TestBootstrapOnABadNetwork creates clusters on a network that loses, doubles, reorders and
// delays messages. The nodes start one after the other, crash, lose their disks, are cut off
// and freeze. When the network works again, there must be one cluster each time.
func TestBootstrapOnABadNetwork(t *testing.T) {
	for seed := range uint64(cmp.Or(*bootstrapsFlag, dose.Of(2, dose.Hunt(6, 20)))) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				rng := rand.New(rand.NewPCG(seed, 1))
				w.network = peer.NewMemory(seed)
				upTo := func(d time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(d))) }
				w.network.SetUsual(peer.Fault{
					Drop: 0.3 * rng.Float64(), Duplicate: 0.2 * rng.Float64(), Reorder: 0.5 * rng.Float64(),
					MaxDelay: time.Millisecond + upTo(400*time.Millisecond),
				})
				names := []string{"a", "b", "c"}
				rng.Shuffle(3, func(i, j int) { names[i], names[j] = names[j], names[i] })
				for _, name := range names {
					w.start(name, 3)
					time.Sleep(upTo(time.Second << rng.IntN(4)))
				}
				for range rng.IntN(5) {
					name := names[rng.IntN(3)]
					switch rng.IntN(4) {
					case 0:
						w.crash(name)
						time.Sleep(upTo(4 * time.Second))
						w.start(name, 3)
					case 1:
						// Not while others may remember it as a voter: see TestCrashWhileFounding.
						lost := w.nodes[name].Data.Record().Cluster == ""
						w.crash(name)
						if lost {
							delete(w.disks, name)
						}
						time.Sleep(upTo(4 * time.Second))
						w.start(name, 3)
					case 2:
						var others []peer.NodeID
						for _, other := range names {
							others = append(others, peer.NodeID(other))
						}
						w.network.Isolate([]peer.NodeID{peer.NodeID(name)}, others)
						time.Sleep(upTo(4 * time.Second))
						w.network.Heal()
					case 3:
						w.network.Pause(peer.NodeID(name))
						time.Sleep(upTo(4 * time.Second))
						w.network.Resume(peer.NodeID(name))
					}
					time.Sleep(upTo(2 * time.Second))
				}
				w.network.SetUsual(peer.Fault{})
				w.oneCluster()
			})
		})
	}
}

// TestJoinersDoNotDisturbBootstrap: nodes that only join start first, and have the lowest names.
func TestJoinersDoNotDisturbBootstrap(t *testing.T) {
	for _, expect := range []int{1, 3} {
		t.Run(fmt.Sprint(expect), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.start("a", 0)
				w.start("b", 0)
				for _, name := range []string{"x", "y", "z"}[:expect] {
					w.start(name, expect)
				}
				w.ready()
				w.eventually(w.nodes["a"], "all nodes belong to the cluster", func(d api.Cluster) bool { return len(d.Nodes) == expect+2 })
			})
		})
	}
}

//go:build long

package nodetest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
)

// removed waits until a node has ended because it was removed.
func (w *testCluster) removed(name string) {
	w.t.Helper()
	ended := func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.fatal[name]
	}
	w.until(name+" ends", func() bool { return ended() != nil })
	if err := ended(); !errors.Is(err, cluster.ErrRemoved) || !strings.Contains(err.Error(), "empty data directory") {
		w.t.Fatalf("%s ended: %v", name, err)
	}
	w.crash(name)
	delete(w.fatal, name)
}

// TestRemoveDeadNode: the name can be used again, but not with the old data.
func TestRemoveDeadNode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a, b := w.start("a", 3), w.start("b", 3)
		w.start("c", 3)
		w.eventually(a, "all vote", votesOn("a", "b", "c"))
		if err := b.RemoveNode(t.Context(), "c", false); !errors.Is(err, cluster.ErrRemovalRefused) || !strings.Contains(err.Error(), "alive") {
			t.Errorf("a node that is alive: %v", err)
		}
		if err := b.RemoveNode(t.Context(), "d", true); !errors.Is(err, cluster.ErrNoNode) {
			t.Errorf("a node that does not exist: %v", err)
		}
		w.crash("c")  // and nobody has noticed yet
		for range 2 { // the second time, it is done already
			if err := b.RemoveNode(t.Context(), "c", false); err != nil {
				t.Fatal(err)
			}
		}
		w.eventually(a, "one of two votes", func(d api.Cluster) bool {
			return len(d.Nodes) == 2 && everyGroup(func(p api.Partition) bool {
				all, _ := countVoters(p)
				return all == 1 && len(p.Replicas) == 2
			})(d)
		})
		w.start("c", 0)
		w.removed("c")
		if d, _ := a.Describe(t.Context()); len(d.Nodes) != 2 {
			t.Errorf("the node came back: %+v", d.Nodes)
		}
		delete(w.disks, "c")
		w.start("c", 0)
		w.eventually(a, "all vote again", votesOn("a", "b", "c"))
		w.run(a, w.nodes["c"], startOf("chain", "x", 2))
	})
}

// TestRemoveLiveVoter removes the node that has the only votes. It ends when the other one
// has them.
func TestRemoveLiveVoter(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a, b := w.start("a", 1), w.start("b", 0)
		w.eventually(a, "b follows", func(d api.Cluster) bool {
			return len(d.Partitions) > 0 && len(d.Partitions[0].Replicas) == 2 && votesOn("a")(d)
		})
		w.run(a, b, startOf("chain", "x", 2))
		if err := b.RemoveNode(t.Context(), "a", true); err != nil {
			t.Fatal(err)
		}
		w.removed("a")
		w.eventually(b, "b votes alone", votesOn("b"))
		w.run(b, b, startOf("chain", "y", 2))
		if err := b.RemoveNode(t.Context(), "b", true); !errors.Is(err, cluster.ErrRemovalRefused) {
			t.Errorf("the only node: %v", err)
		}
		w.start("c", 0)
		w.eventually(b, "c follows", func(d api.Cluster) bool { return len(d.Nodes) == 2 && len(d.Partitions[0].Replicas) == 2 })
		w.crash("c")
		time.Sleep(10 * time.Second)
		if err := b.RemoveNode(t.Context(), "b", true); !errors.Is(err, cluster.ErrRemovalRefused) {
			t.Errorf("the only node that is alive: %v", err)
		}
	})
}

// TestRemoveDuringBootstrap: c dies for ever before it knows that the cluster exists. When it
// was removed, nobody tries to tell it any more.
func TestRemoveDuringBootstrap(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bootstrapUntil(func(_, b, c local.Record) bool { return b.Cluster != "" && c.Cluster == "" })
		w.crash("c")
		a := w.nodes["a"]
		if err := a.Ready(w.within(time.Minute)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if a.Data.Record().Told {
			t.Fatal("c has been told: nothing is tested")
		}
		if err := a.RemoveNode(t.Context(), "c", false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if !a.Data.Record().Told {
			t.Error("a still tries to tell c")
		}
	})
}

// TestRemoveWithoutMajority: nobody can remove a node whose data may be needed.
func TestRemoveWithoutMajority(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.eventually(a, "all vote", votesOn("a", "b", "c"))
		w.crash("b")
		w.crash("c")
		time.Sleep(10 * time.Second)
		if err := a.RemoveNode(t.Context(), "c", true); !errors.Is(err, cluster.ErrRemovalRefused) || !strings.Contains(err.Error(), "groups 0-4 without a leader") {
			t.Errorf("removal without a majority: %v", err)
		}
		w.start("b", 3)
		w.eventually(a, "a and b lead", everyGroup(isLed))
		if err := a.RemoveNode(t.Context(), "c", false); err != nil {
			t.Fatal(err)
		}
	})
}

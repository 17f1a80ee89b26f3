//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The format levels of two releases.
const (
	older = layout.OldestLevel
	newer = layout.FormatLevel
)

// release makes the nodes that start from now on programs that know a format level.
func (w *testCluster) release(level int) {
	w.configure = func(c *cluster.Config) { c.FormatLevel, c.UpgradeAfter = level, 10*time.Minute }
}

// upgrade replaces the program of a node.
func (w *testCluster) upgrade(name string, level int) {
	w.t.Helper()
	w.crash(name)
	time.Sleep(2 * testDeathDelay) // until the others know
	w.release(level)
	w.start(name, 0)
	w.ready()
}

// threeOlder starts a cluster of three nodes of the older release.
func (w *testCluster) threeOlder() {
	w.t.Helper()
	w.release(older)
	for _, name := range []string{"a", "b", "c"} {
		w.start(name, 3)
	}
	w.ready()
}

func (w *testCluster) level() int {
	w.t.Helper()
	d, err := w.nodes["a"].Describe(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return d.FormatLevel
}

// refused checks that a node has ended, because its program is too old.
func refused(w *testCluster, name string) {
	w.t.Helper()
	ended := func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.fatal[name]
	}
	w.until(name+" ends", func() bool { return ended() != nil })
	if err := ended(); !strings.Contains(err.Error(), fmt.Sprint("format level ", newer)) || !strings.Contains(err.Error(), "start this node with the newer release") {
		w.t.Errorf("%s ended: %v", name, err)
	}
	w.crash(name)
}

// TestUpgradeCluster: the level rises only when all nodes support it. From then on, the older
// program refuses the disks, and changes nothing on them.
func TestUpgradeCluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.threeOlder()
		if level, err := w.nodes["a"].UpgradeCluster(t.Context()); level != older || err != nil {
			t.Errorf("without a newer program: level %d, %v", level, err)
		}
		w.upgrade("a", newer)
		w.upgrade("b", newer)
		refused := func(why string) {
			t.Helper()
			if _, err := w.nodes["a"].UpgradeCluster(t.Context()); !errors.Is(err, manage.ErrUpgradeRefused) || !strings.Contains(err.Error(), why) {
				t.Errorf("error %v, want one that says: %s", err, why)
			}
		}
		refused("c runs release")
		w.crash("c")
		time.Sleep(2 * testDeathDelay)
		refused("c is dead")
		w.release(newer)
		w.start("c", 0)
		w.ready()
		w.upgrade("b", older) // until now, any node can go back
		w.upgrade("b", newer)
		for range 2 { // the second time, it is done already
			if level, err := w.nodes["b"].UpgradeCluster(t.Context()); level != newer || err != nil {
				t.Fatalf("level %d, %v", level, err)
			}
			if level := w.nodes["b"].Layouts.Current().FormatLevel; level != newer {
				t.Errorf("the node that was asked writes level %d", level)
			}
		}
		w.until("all nodes write the new level", func() bool {
			return w.nodes["a"].Layouts.Current().FormatLevel == newer && w.nodes["c"].Layouts.Current().FormatLevel == newer
		})
		w.crash("c")
		w.release(older)
		if _, err := w.tryStart("c", 0); !errors.Is(err, cluster.ErrNewerFormat) {
			t.Errorf("the older program starts: %v", err)
		}
		w.release(newer)
		w.start("c", 0)
		w.eventually(w.nodes["a"], "all vote", votesOn("a", "b", "c"))
		w.run(w.nodes["a"], w.nodes["c"], startOf("chain", "x", 2))
	})
}

// TestOlderProgramMeetsNewerCluster: a new node, and one with a copy of a disk from before the
// upgrade. Both end, and the cluster goes on.
func TestOlderProgramMeetsNewerCluster(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.threeOlder()
		w.crash("c")
		before := vfs.NewMem()
		if ok, err := vfs.Clone(w.disks["c"], before, "/data", "/data"); !ok || err != nil {
			t.Fatalf("copy the disk: %v, %v", ok, err)
		}
		time.Sleep(2 * testDeathDelay)
		w.release(newer)
		w.start("c", 0)
		w.ready()
		w.upgrade("a", newer)
		w.upgrade("b", newer)
		if _, err := w.nodes["a"].UpgradeCluster(t.Context()); err != nil {
			t.Fatal(err)
		}
		w.release(older)
		w.start("d", 0)
		refused(w, "d")
		if d, _ := w.nodes["a"].Describe(t.Context()); len(d.Nodes) != 3 {
			t.Errorf("the node is a member: %+v", d.Nodes)
		}
		w.crash("c")
		time.Sleep(2 * testDeathDelay)
		now := w.disks["c"]
		w.disks["c"] = before
		w.start("c", 0)
		refused(w, "c")
		w.disks["c"] = now
		w.release(newer)
		w.start("c", 0)
		w.eventually(w.nodes["a"], "all vote", votesOn("a", "b", "c"))
	})
}

// TestUpgradeByItself: the level rises when all nodes have supported it for some time. An older
// program begins that time anew, a dead node only delays the end.
func TestUpgradeByItself(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.threeOlder()
		for _, name := range []string{"a", "b", "c"} {
			w.upgrade(name, newer)
		}
		time.Sleep(9 * time.Minute)
		w.upgrade("c", older)
		w.upgrade("c", newer)
		time.Sleep(9 * time.Minute)
		if w.level() != older {
			t.Error("the level rose, though c had just run the older program")
		}
		w.crash("c")
		time.Sleep(20 * time.Minute)
		if w.level() != older {
			t.Error("the level rose without c")
		}
		w.start("c", 0)
		w.until("the level rises", func() bool { return w.level() == newer })
	})
}

// TestUpgradeOnlyOnRequest: with a negative time, the level does not rise by itself, not even without peers.
func TestUpgradeOnlyOnRequest(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.release(older)
		w.start("a", 1)
		w.ready()
		w.crash("a")
		w.configure = func(c *cluster.Config) { c.FormatLevel, c.UpgradeAfter = newer, -1 }
		w.start("a", 0)
		w.ready()
		time.Sleep(time.Hour)
		if w.level() != older {
			t.Error("the level rose by itself")
		}
		if level, err := w.nodes["a"].UpgradeCluster(t.Context()); level != newer || err != nil {
			t.Errorf("on request: level %d, %v", level, err)
		}
	})
}

// TestNewClusterOfTwoReleases has the highest format level that all its nodes know.
func TestNewClusterOfTwoReleases(t *testing.T) {
	for _, first := range []int{older, newer} { // a proposes
		bubble(t, func(t *testing.T, w *testCluster) {
			w.release(first)
			w.start("a", 2)
			w.release(older + newer - first)
			w.start("b", 2)
			w.ready()
			if w.level() != older {
				t.Errorf("level %d", w.level())
			}
		})
	}
}

// TestRefusedUpgradeChangesNothing: a node does not answer in time, so the level stays, and all nodes
// can still go back.
func TestRefusedUpgradeChangesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.threeOlder()
		for _, name := range []string{"a", "b", "c"} {
			w.upgrade(name, newer)
		}
		d, err := w.nodes["a"].Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		first, slow := d.Partitions[0].Leader, "c"
		if first == slow {
			slow = "b"
		}
		w.network.SetLink(peer.NodeID(first), peer.NodeID(slow), peer.Fault{MinDelay: 4 * time.Second, MaxDelay: 4 * time.Second})
		if _, err := w.nodes[first].UpgradeCluster(t.Context()); err == nil {
			t.Fatalf("the level has risen, although %s did not answer", slow)
		}
		w.network.SetLink(peer.NodeID(first), peer.NodeID(slow), peer.Fault{})
		w.upgrade(first, older)
	})
}

// A rewind right after the upgrade must not meet a leader that still has the old level.
func TestAllNodesKnowTheRaisedLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.threeOlder()
		for _, name := range []string{"a", "b", "c"} {
			w.upgrade(name, newer)
		}
		if _, err := w.nodes["a"].UpgradeCluster(w.within(time.Minute)); err != nil {
			t.Fatal(err)
		}
		var asked sync.WaitGroup
		for name, n := range w.nodes {
			asked.Go(func() {
				if d, err := n.Describe(t.Context()); err != nil || d.FormatLevel != newer {
					t.Errorf("%s has level %d: %v", name, d.FormatLevel, err)
				}
			})
		}
		asked.Wait()
	})
}

//go:build long

package nodetest

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
)

// replacing is a cluster of a, b and c with one completed run.
type replacing struct {
	*testCluster
	a *testNode
}

func withReplacing(t *testing.T, f func(t *testing.T, w replacing)) {
	bubble(t, func(t *testing.T, c *testCluster) {
		w := replacing{c, c.start("a", 3)}
		w.start("b", 3)
		w.start("c", 3)
		w.identities("c")
		w.run(w.a, w.a, startOf("chain", "before", 2))
		w.eventually(w.a, "all nodes have the run", level)
		f(t, w)
	})
}

// identities waits until all nodes vote, and returns the replicas of one.
func (w replacing) identities(node string) (ids []string) {
	w.t.Helper()
	for _, p := range w.eventually(w.a, "all vote", votesOn("a", "b", "c")).Partitions {
		for _, r := range p.Replicas {
			if r.Node == node && r.Voter {
				ids = append(ids, r.ServerID)
			}
		}
	}
	return ids
}

func (w replacing) order(node string) {
	w.t.Helper()
	if err := w.a.ReplaceReplicas(w.t.Context(), node); err != nil {
		w.t.Fatal(err)
	}
}

func (w replacing) refuses(node string, want error, text string) {
	w.t.Helper()
	if err := w.a.ReplaceReplicas(w.t.Context(), node); !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		w.t.Fatalf("replace %s: %v, want %q", node, err, text)
	}
}

func (w replacing) ended(node string) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer delete(w.fatal, node)
	return w.fatal[node]
}

// supervise restarts a node when it asks for that.
func (w replacing) supervise(node string) {
	w.t.Helper()
	w.until(node+" ends", func() bool { return errors.Is(w.ended(node), cluster.ErrReplacing) })
	w.crash(node)
	w.start(node, 3)
}

func (w replacing) staysUp(node string) {
	w.t.Helper()
	time.Sleep(15 * time.Second) // simulated: long enough to follow an order
	if err := w.ended(node); err != nil {
		w.t.Fatalf("%s ended: %v", node, err)
	}
}

func (w replacing) keepsOldStores(node string) bool {
	names, err := w.disks[node].List("/data")
	if err != nil {
		w.t.Fatal(err)
	}
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "replaced-") })
}

// repaired checks that c has none of its old replicas, and can stand in for b.
func (w replacing) repaired(old []string) {
	w.t.Helper()
	if !w.keepsOldStores("c") {
		w.t.Error("the old stores are gone before the new ones are complete")
	}
	if now := w.identities("c"); slices.ContainsFunc(now, func(id string) bool { return slices.Contains(old, id) }) {
		w.t.Errorf("c had %v, and has %v", old, now)
	}
	w.until("the old stores are deleted", func() bool { return !w.keepsOldStores("c") })
	w.crash("b")
	w.endsSoon(startOf("chain", "before", 2).Instance)
	w.run(w.a, w.nodes["c"], startOf("chain", "after", 2))
	w.start("b", 3)
}

func TestReplaceHappensOnce(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.order("c")
		w.supervise("c")
		w.crash("c") // before it has copied anything
		w.start("c", 3)
		w.repaired(old)
		old = w.identities("c")
		w.crash("c")
		w.start("c", 3)
		w.staysUp("c")
		if now := w.identities("c"); !slices.Equal(now, old) {
			t.Errorf("a restart changed %v to %v", old, now)
		}
		w.crash("c")
		delete(w.disks, "c")
		w.start("c", 0)
		w.staysUp("c")
	})
}

func TestReplaceStoresThatDoNotOpen(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.crash("c")
		if err := w.disks["c"].Remove("/data/raft/marks"); err != nil {
			t.Fatal(err)
		}
		fails := func() {
			t.Helper()
			if _, err := w.tryStart("c", 3); !errors.Is(err, cluster.ErrCorrupt) {
				t.Fatalf("start: %v", err)
			}
			w.network.Crash("c")
		}
		fails()
		fails() // without an order, it keeps its data
		w.ready()
		w.order("c")
		w.crash("b")
		fails() // also with one that is no longer safe
		w.start("b", 3)
		w.ready()
		w.start("c", 3)
		w.repaired(old)
	})
}

func TestReplaceWaitsForTheMajority(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.order("c")
		w.crash("b")
		w.staysUp("c")
		w.refuses("c", manage.ErrReplaceRefused, "b does not answer")
		w.crash("c")
		w.run(w.a, w.start("c", 3), startOf("chain", "meanwhile", 2))
		w.start("b", 3)
		w.supervise("c")
		w.repaired(old)
	})
}

func TestReplaceAtTheNextStart(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.crash("c")
		w.ready()
		w.order("c")
		w.start("c", 3)
		w.repaired(old)
	})
}

func TestReplaceAfterAKilledStart(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		w.crash("c")
		disk, killed := w.disks["c"], vfs.NewMem()
		var once sync.Once
		w.configure = func(c *cluster.Config) {
			c.FS = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) (err error) {
				if strings.HasPrefix(op.Path, "/data/raft/log") {
					once.Do(func() { _, err = vfs.Clone(disk, killed, "/data", "/data") })
				}
				return err
			}))
		}
		c := w.start("c", 3)
		w.until("the start counts as complete", func() bool { return !c.Data.Record().Failed })
		dir, err := local.OpenStoppedDir(killed, "/data")
		if err != nil {
			t.Fatal(err)
		}
		if err := dir.Close(); err != nil || !dir.Record.Failed {
			t.Errorf("a start that is killed in its stores leaves no note (%v)", err)
		}
	})
}

func TestReplaceBesideANodeThatStops(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		w.order("c")
		w.nodes["b"].PrepareStop(t.Context())
		w.staysUp("c")
		w.refuses("c", manage.ErrReplaceRefused, "b is stopping")
		w.crash("c")
		w.ready()
		if w.start("c", 3); w.keepsOldStores("c") {
			t.Error("c has set its stores aside")
		}
	})
}

func TestReplaceExpires(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		w.order("c")
		w.crash("b")
		time.Sleep(130 * time.Second) // simulated, until the order has expired
		w.start("b", 3)
		w.identities("b")
		w.staysUp("c")
		w.order("c")
		w.supervise("c")
	})
}

func TestReplaceIsRepeated(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		w.order("c")
		first := w.a.Layouts.Current().Replace["c"]
		w.order("c")
		w.supervise("c")
		w.until("c is back", func() bool { m, alive := w.a.Members.Get("c"); return alive && !m.Leaving })
		w.order("c")
		if last := w.a.Layouts.Current().Replace["c"]; last != first {
			t.Errorf("order %d has followed order %d", last, first)
		}
		w.identities("c")
		w.staysUp("c")
		w.order("c")
		w.supervise("c")
	})
}

// copying leaves c down, after it has set its stores aside and before it has copied anything.
func (w replacing) copying() {
	w.t.Helper()
	w.order("c")
	w.supervise("c")
	w.crash("c")
	w.ready()
}

// setAside checks how often stores were set aside since its last call.
func (w replacing) setAside(times int) {
	w.t.Helper()
	if got := strings.Count(w.logged(), "set the stores aside"); got != times {
		w.t.Errorf("the stores were set aside %d times, want %d", got, times)
	}
}

func TestReplaceIsRepeatedWhileTheNodeIsSilent(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.copying()
		w.order("c")
		w.start("c", 3)
		w.repaired(old)
		w.staysUp("c")
		w.setAside(1)
		w.order("c")
		w.supervise("c")
		w.setAside(1)
	})
}

func TestReplaceIsRepeatedForAFollower(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		w := replacing{c, c.start("a", 1)}
		w.ready()
		w.start("c", 0)
		w.eventually(w.a, "c follows", everyGroup(func(p api.Partition) bool { return len(p.Replicas) == 2 && p.Replicas[1].Applied > 0 }))
		w.order("c")
		w.supervise("c")
		w.until("c is back", func() bool { m, alive := w.a.Members.Get("c"); return alive && !m.Leaving })
		w.order("c")
		w.staysUp("c")
		w.setAside(1)
	})
}

func TestReplaceOfACopyThatDoesNotOpen(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.copying()
		if err := w.disks["c"].Remove("/data/raft/marks"); err != nil {
			t.Fatal(err)
		}
		w.failsToOpen("c")
		w.order("c")
		w.start("c", 3)
		w.repaired(old)
		w.setAside(2)
	})
}

func TestReplaceOfACopyWithADamagedFile(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		if err := w.nodes["c"].Data.TryUpdate(func(r *local.Record) { r.Copying = true }); err != nil {
			t.Fatal(err)
		}
		w.spoilState("c")
		w.ready()
		w.order("c")
		w.supervise("c")
		w.repaired(old)
	})
}

func TestReplaceOfTwoNodesAtOnce(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		errs := make(chan error)
		for _, node := range []string{"b", "c"} {
			go func() { errs <- w.nodes[node].ReplaceReplicas(t.Context(), node) }()
		}
		if first, second := <-errs, <-errs; first != nil || !errors.Is(second, manage.ErrReplaceRefused) {
			t.Errorf("the first: %v; the second: %v", first, second)
		}
		if cost, err := w.a.SafeToStop(t.Context(), "a"); err != nil || len(cost.Partitions) == 0 {
			t.Errorf("the stop of a costs %v, %v", cost, err)
		}
	})
}

func TestReplaceNeedsIntactFiles(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		old := w.identities("c")
		w.spoilState("c")
		w.ready()
		w.refuses("b", manage.ErrReplaceRefused, "c has damaged files")
		w.order("c")
		w.supervise("c")
		w.repaired(old)
		w.identities("b")
		w.order("b")
	})
}

func TestReplaceKeepsTheOnlyVoter(t *testing.T) {
	bubble(t, func(t *testing.T, c *testCluster) {
		w := replacing{c, c.start("a", 1)}
		w.ready()
		w.refuses("a", manage.ErrReplaceRefused, "0 of 1 copies")
		w.refuses("b", cluster.ErrNoNode, "")
		w.start("b", 0)
		follows := everyGroup(func(p api.Partition) bool { return len(p.Replicas) == 2 && p.Replicas[1].Applied > 0 })
		w.eventually(w.a, "b follows", follows)
		w.refuses("a", manage.ErrReplaceRefused, "0 of 1 copies")
		if _, err := w.a.DrainNode(t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		w.eventually(w.a, "b votes", votesOn("b"))
		w.order("a")
		w.supervise("a")
		w.until("a has new replicas", func() bool { return !w.keepsOldStores("a") && len(w.nodes["a"].groups()) == 5 })
	})
}

//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
)

// recoverFrom recovers a stopped cluster from one node, and gives the others empty disks.
func (w *replacing) recoverFrom(node string, lost ...string) {
	w.t.Helper()
	if _, err := cluster.Recover(w.recovering(node, lost...)); err != nil {
		w.t.Fatal(err)
	}
	w.start(node, 3)
	w.ready()
	for _, name := range lost {
		delete(w.disks, name)
		w.start(name, 0)
	}
	w.ready()
	w.a = w.nodes["a"]
	w.identities(node)
	w.endsSoon(startOf("chain", "before", 2).Instance)
}

func TestReplaceEndsWithARecovery(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		w.order("c")
		w.until("c knows", func() bool { return w.nodes["c"].Layouts.Current().Replace["c"] != 0 })
		for name := range w.nodes {
			w.crash(name)
		}
		w.recoverFrom("c", "a", "b")
		w.staysUp("c")
	})
}

func TestReplaceKeepsTheLastCopy(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		w.setFree(diskFine, "c")
		w.order("c")
		w.supervise("c")
		w.crash("a")
		w.crash("b")
		w.setFree(diskLow, "c")
		w.staysUp("c")
		if !w.keepsOldStores("c") {
			t.Fatal("the last copy was deleted")
		}
		w.setFree(diskFine, "c")
		old := fmt.Sprint("/data/replaced-", w.nodes["c"].Layouts.Current().Replace["c"])
		w.crash("c")
		if err := errors.Join(w.disks["c"].Rename("/data/raft", "/incomplete"), w.disks["c"].Rename(old, "/data/raft")); err != nil {
			t.Fatal(err)
		}
		w.recoverFrom("c", "a", "b")
	})
}

// The steps of recovery.md lose nothing, although the intact node was behind and a caller goes on.
func TestReplaceTwoDamagedNodesByRecovery(t *testing.T) {
	withReplacing(t, func(t *testing.T, w replacing) {
		runs := 0
		work := func(by *testNode) {
			for range 8 {
				w.run(by, by, startOf("chain", fmt.Sprint("x", runs), 1))
				runs++
			}
		}
		w.crash("a")
		work(w.nodes["b"])
		w.spoilState("b")
		w.spoilState("c")
		w.a = w.start("a", 3)
		time.Sleep(15 * time.Second) // simulated, so that the nodes can react to the damage
		w.refuses("c", manage.ErrReplaceRefused, "b has damaged files")
		w.until("a has caught up", func() bool {
			cost, err := w.a.SafeToStop(t.Context(), "c")
			return err == nil && len(cost.Partitions) == 0
		})
		for _, name := range []string{"c", "b"} {
			work(w.a)
			w.crash(name)
		}
		w.crash("a")
		intact := w.inspect("a").Replicas
		for _, name := range []string{"b", "c"} {
			for i, r := range w.inspect(name).Replicas {
				if len(r.DamagedFiles) != 1 {
					t.Errorf("%s has the damaged files %v", name, r.DamagedFiles)
				}
				if r.LastTerm > intact[i].LastTerm || r.LastIndex > intact[i].LastIndex {
					t.Errorf("%s has a longer log in group %d", name, r.Group)
				}
			}
		}
		if _, err := cluster.Recover(w.recovering("b", "a", "c")); !errors.Is(err, cluster.ErrRecoveryRefused) {
			t.Errorf("a recovery from damaged files: %v", err)
		}
		w.recoverFrom("a", "b", "c")
		w.complete(w.nodes["b"], runs)
	})
}

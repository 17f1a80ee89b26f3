package raftlog

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// heldWrite is a cluster whose leader has proposed an entry, but cannot finish its fsync.
type heldWrite struct {
	slowCluster
	leads, follows *testNode
	leadership     *Leadership
	index          uint64
}

func withHeldWrite(t *testing.T, test func(*testing.T, heldWrite)) {
	synctest.Test(t, func(t *testing.T) {
		w := holdLeader(t, "a", "b", "c")
		w.propose()
		test(t, w)
	})
}

func holdLeader(t *testing.T, ids ...nodeID) heldWrite {
	w := heldWrite{slowCluster: newSlowCluster(t, Faults{}, ids...)}
	w.put(1, "key", "old")
	w.leads, w.leadership = w.leader(1)
	for _, id := range ids {
		if id != w.leads.id {
			w.follows = w.nodes[id]
		}
	}
	w.index = w.leads.group[1].log.newest() + 1
	w.disks[w.leads.id].hold()
	return w
}

func (w heldWrite) propose() {
	if _, err := w.leadership.Propose(testBatch(1, "key", "new")); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(time.Second) // of simulated time, until all that needs no fsync has happened
}

func (w heldWrite) wantUncommitted() {
	w.t.Helper()
	for id, n := range w.nodes {
		if s := n.group[1].Stats(); s.LastIndex != w.index || s.Commit >= w.index || n.read(1, "key") != "old" {
			w.t.Errorf("%s should hold entry %d as its last, uncommitted: %+v", id, w.index, s)
		}
	}
}

func TestUnsyncedEntryIsSentButNotCommitted(t *testing.T) {
	withHeldWrite(t, func(t *testing.T, w heldWrite) {
		w.wantUncommitted()
		// A follower that comes back gets single requests, without a pipeline.
		if err := w.cutPower(w.follows.id); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // of simulated time, until the leader misses the follower
		w.follows.start(1)
		time.Sleep(time.Second) // of simulated time, until the follower is back
		w.propose()             // waits for the first write
		w.wantUncommitted()
		w.disks[w.leads.id].release()
		w.eventually("the follower applies the entry", func() bool { return w.follows.read(1, "key") == "new" })
	})
}

func TestUnsyncedEntryIsNotConfirmed(t *testing.T) {
	withHeldWrite(t, func(t *testing.T, w heldWrite) {
		old, term := w.leads.group[1], w.leadership.term
		if old.log.judge(offer{term: term + 1, index: w.index, indexTerm: term}, false).has {
			t.Error("the answer to the offer of a snapshot confirmed the entry")
		}
		var others []nodeID
		for _, id := range w.order {
			if id != w.leads.id {
				others = append(others, id)
			}
		}
		w.net.Isolate([]nodeID{w.leads.id}, others)
		next := w.put(1, "key", "newer").group[1]
		w.net.Heal()
		time.Sleep(2 * time.Second) // of simulated time, in which the old leader must confirm nothing
		if m := next.progress.get(old.Server()); m.index >= w.index || old.log.currentTerm() != term {
			t.Errorf("the deposed leader confirmed entry %d and is in term %d", m.index, old.log.currentTerm())
		}
		w.disks[w.leads.id].release()
		w.eventually("the deposed leader follows", func() bool { return w.leads.read(1, "key") == "newer" })
	})
}

func TestUnsyncedEntryFails(t *testing.T) {
	withHeldWrite(t, func(t *testing.T, w heldWrite) {
		disk := w.disks[w.leads.id]
		disk.broken.Store(true)
		disk.release()
		if err := <-w.leads.fatal; !errors.Is(err, errorfs.ErrInjected) {
			t.Errorf("the node ended with %v", err)
		}
		time.Sleep(time.Second) // of simulated time, until the fsync has failed
		err := w.leads.group[1].log.awaitAllSynced()
		if value := w.leads.read(1, "key"); err == nil || value != "old" || disk.failures.Load() != 1 {
			t.Errorf("after %d failed fsyncs: value %q, error %v", disk.failures.Load(), value, err)
		}
	})
}

func TestUnsyncedEntryStalls(t *testing.T) {
	withHeldWrite(t, func(t *testing.T, w heldWrite) {
		w.eventually("the disk is late", w.leads.host.DiskLate)
		w.eventually("the node ends", w.leads.host.failed)
	})
}

func TestNoUnsyncedChangeOfMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := holdLeader(t, "a", "b", "c")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := w.leads.group[1].DemoteVoter(ctx, w.follows.group[1].Server())
		if !errors.Is(err, context.DeadlineExceeded) || !w.follows.group[1].Votes() {
			t.Errorf("the change left the leader before its fsync: %v", err)
		}
	})
}

func TestNoUnsyncedEntryOfOnlyVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := holdLeader(t, "a")
		w.propose()
		if w.leads.group[1].log.newest() >= w.index {
			t.Error("the entry is in the log before its fsync")
		}
	})
}

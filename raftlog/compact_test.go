package raftlog

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/peer"
)

// barrier writes a barrier on the leader, and returns a function that compacts its host up to there.
func (n *testNode) barrier() (compact func()) {
	t := n.c.t
	t.Helper()
	index, err := n.group[1].Barrier()
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		t.Helper()
		if err := n.host.Compact(t.Context(), map[GroupID]uint64{1: index}); err != nil {
			t.Fatal(err)
		}
	}
}

// A follower that has missed entries needs the snapshot of a compaction, also if no entry comes after the barrier.
// Then its log begins right after the snapshot, and it must still accept a request that comes again.
func TestFollowerReturnsAfterCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.net.SetUsual(peer.Fault{MinDelay: 5 * time.Millisecond, MaxDelay: 5 * time.Millisecond})
		c.bootstrap(1)
		away := c.nodes["a"]
		if c.put(1, "k", "first") == away {
			away = c.nodes["b"]
		}
		away.crash(0)
		c.put(1, "k", "second")
		time.Sleep(15 * time.Second) // of simulated time, in which the leader gives up the requests under way
		leader := c.put(1, "k", "missed")
		leader.barrier()()
		away.open()
		away.start(1)
		c.eventually("the follower has the missed entry", func() bool { return away.read(1, "k") == "missed" })
		if s := away.group[1].Stats(); s.Installs == 0 {
			t.Error("the follower got no snapshot: nothing was tested")
		}
		if s := leader.group[1].Stats(); s.Skipped != 0 {
			t.Errorf("the barrier counts as one of %d stale writes", s.Skipped)
		}

		time.Sleep(5 * time.Second) // until the leader sends entries again
		c.net.SetLink(away.id, leader.id, peer.Fault{Cut: true})
		c.put(1, "k", "stored, but the answer is lost")
		time.Sleep(50 * time.Millisecond) // until it is lost
		c.net.Heal()
		time.Sleep(10 * time.Second) // until the leader has noticed that
		c.put(1, "k", "last")
		c.eventually("the follower has the last entry", func() bool { return away.read(1, "k") == "last" })
	})
}

// After the compaction, the log has only an entry that the next leader replaces.
func TestLeaderIsCutOffDuringCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		old := c.put(1, "k", "first")
		compact := old.barrier()
		time.Sleep(time.Second) // of simulated time, until all have the barrier
		c.cutOff(old)
		if _, err := old.lead[1].current().Propose(testBatch(1, "k", "never committed")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		compact()
		time.Sleep(10 * time.Second) // until another node leads
		c.put(1, "k", "second")
		c.net.Heal()
		c.eventually("the old leader has caught up", func() bool { return old.read(1, "k") == "second" })
	})
}

// A leader of release 0.2 writes Raft's own barriers. A snapshot that ends with one would make the replica look damaged.
func TestCompactionRefusesBarrierOfRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		n := c.put(1, "k", "v")
		if err := n.group[1].running().raft.Barrier(0).Error(); err != nil {
			t.Fatal(err)
		}
		if err := n.host.Compact(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "barrier of release 0.2") {
			t.Errorf("the compaction has returned %v", err)
		}
		n.stop()
		n.open()
	})
}

// Old tables have the deleted data. They stay on the disk while somebody reads them.
func TestCompactionWaitsForReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		h := c.put(1, "k", "v").host
		if err := h.state.Flush(); err != nil {
			t.Fatal(err)
		}
		it, err := h.groupIter(1)
		if err != nil {
			t.Fatal(err)
		}
		var reader sync.WaitGroup
		defer reader.Wait()
		reader.Go(func() {
			time.Sleep(readerPatience / 2) // the reader is slow, but ends before Compact gives up
			if err := it.Close(); err != nil {
				t.Error(err)
			}
		})
		if err := h.Compact(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if old := h.state.Metrics().Table.ZombieCount; old > 0 {
			t.Errorf("%d old tables are still there", old)
		}
	})
}

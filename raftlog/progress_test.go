package raftlog

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/peer"
)

// TestCaughtUp: a new replica behind a slow link lacks only a few entries, but they take many
// seconds. Until it has them, neither its leader nor the replica itself says that it has caught
// up.
func TestCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a")
		c.bootstrap(1)
		const entries = 30
		for range entries {
			c.put(1, "large", strings.Repeat("x", 500_000))
		}
		leader := c.put(1, "last", "1")
		fresh := &testNode{c: c, id: "new", disk: vfs.NewCrashableMem()}
		c.nodes[fresh.id] = fresh
		fresh.open()
		c.order = append(c.order, fresh.id)
		c.net.SetLink("a", fresh.id, peer.Fault{BytesPerSecond: 4_000_000})
		id := fresh.create(1)
		fresh.start(1)
		if err := leader.group[1].AddNonvoter(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		caughtUp := func() bool { return leader.group[1].CaughtUp(id) }
		c.eventually("the new replica has entries", func() bool { return fresh.read(1, "large") != "" })
		if caughtUp() || fresh.group[1].UpToDate() || fresh.read(1, "last") != "" {
			t.Errorf("after its first entries, %v after the start: caught up for its leader: %v; for itself: %v", time.Since(began), caughtUp(), fresh.group[1].UpToDate())
		}
		c.eventually("the new replica has caught up", func() bool { return caughtUp() && fresh.group[1].UpToDate() })
		if fresh.read(1, "last") != "1" {
			t.Errorf("it has caught up without the last entry, %v after the start", time.Since(began))
		}
		// It stays so while nothing happens, and until its leader is gone.
		for range 50 {
			time.Sleep(100 * time.Millisecond)
			if !caughtUp() || !fresh.group[1].UpToDate() {
				t.Fatalf("it has fallen behind although nothing happens: %v, %v", caughtUp(), fresh.group[1].UpToDate())
			}
		}
		c.net.Cut("a", fresh.id, true)
		c.eventually("it notices that it hears nothing", func() bool { return !caughtUp() && !fresh.group[1].UpToDate() })
	})
}

// A group becomes idle at the end of a pause of its followers. Raft's timers are random, so it does that often.
func TestFollowerThatPausesIsUpToDate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, nil, "a", "b", "c")
		c.bootstrap(1)
		for round := range 60 {
			for _, wait := range []time.Duration{0, time.Millisecond, longestApplyPause * 9 / 10} {
				time.Sleep(wait) // of simulated time, within one pause
				c.put(1, "k", "v")
			}
			for range 100 {
				time.Sleep(25 * time.Millisecond) // of simulated time, between two health checks
				for _, n := range c.nodes {
					if round > 0 && !n.group[1].UpToDate() {
						t.Fatalf("round %d: %s counts as behind", round, n.id)
					}
				}
			}
		}
	})
}

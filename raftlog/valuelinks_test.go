package raftlog

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/peer"
)

// randomValue returns a value that no compression changes.
func randomValue(n, size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8)}).Read(b)
	b[0] = 1
	return string(b)
}

// withLinks runs a test with the leadership of group 1, on disks whose fsync does not copy the whole file.
func withLinks(t *testing.T, test func(t *testing.T, c *testCluster, l *Leadership)) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestCluster(t, func(cfg *Config) { cfg.FS, cfg.ValueFilesFrom, cfg.ValueFileBytes = vfs.NewMem(), 32<<10, 1<<20 }, "a", "b", "c")
		c.bootstrap(1)
		c.put(1, "k", "v")
		_, l := c.leader(1)
		test(t, c, l)
		c.net.SetUsual(peer.Fault{})
	})
}

// timeCommit returns how long a write takes in simulated time, or more than ten minutes.
func timeCommit(t *testing.T, l *Leadership, keysAndValues ...string) time.Duration {
	t.Helper()
	began := time.Now()
	sequence, err := l.Propose(testBatch(l.group.id, keysAndValues...))
	if err != nil {
		t.Fatal(err)
	}
	for l.Applied() < sequence && time.Since(began) <= 10*time.Minute {
		select {
		case <-l.Advanced():
		case <-time.After(time.Minute):
		}
	}
	return time.Since(began)
}

// The follower must not sweep the first file of an entry while the others are under way.
func TestValuesOnAVerySlowLink(t *testing.T) {
	withLinks(t, func(t *testing.T, c *testCluster, l *Leadership) {
		c.net.SetUsual(peer.Fault{BytesPerSecond: 30e3})
		var rows []string
		for i := range 4 {
			rows = append(rows, fmt.Sprint(i), randomValue(i, 1<<20))
		}
		if took := timeCommit(t, l, rows...); took > 3*time.Minute {
			t.Errorf("4 MiB took %s", took)
		}
	})
}

func TestValuesCostNoRoundTrips(t *testing.T) {
	withLinks(t, func(t *testing.T, c *testCluster, l *Leadership) {
		const roundTrip = 50 * time.Millisecond
		leads, _ := c.leader(1)
		others := leads.others()
		c.net.Isolate([]nodeID{others[0].id}, []nodeID{leads.id, others[1].id})
		time.Sleep(5 * time.Second)
		for i := range 150 {
			timeCommit(t, l, fmt.Sprint(i), randomValue(i, 100_000))
		}
		behind, first := others[0].group[1].log, others[0].group[1].log.newest()
		c.net.Heal()
		c.net.SetUsual(peer.Fault{MinDelay: roundTrip / 2, MaxDelay: roundTrip / 2})
		c.eventually("the follower gets entries", func() bool { return behind.newest() > first })
		if time.Sleep(5 * roundTrip); behind.newest() < l.group.log.newest() {
			t.Errorf("after five round trips, the follower has %d of %d entries", behind.newest(), l.group.log.newest())
		}
		time.Sleep(10 * time.Second)
		if took := timeCommit(t, l, "x", randomValue(0, 100_000)); took >= 2*roundTrip {
			t.Errorf("a commit took %s", took)
		}
	})
}

func TestOtherGroupsOvertakeLargeValues(t *testing.T) {
	withLinks(t, func(t *testing.T, c *testCluster, l *Leadership) {
		c.bootstrap(2)
		leads, _ := c.leader(1)
		if other := c.put(2, "k", "v"); other != leads {
			if err := other.group[2].TransferLeadership(t.Context(), leads.group[2].Server()); err != nil {
				t.Fatal(err)
			}
			c.put(2, "k", "v")
		}
		_, small := c.leader(2)
		c.net.SetUsual(peer.Fault{BytesPerSecond: 1e6})
		if _, err := l.Propose(testBatch(1, "large", randomValue(1, 2<<20))); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
		if took := timeCommit(t, small, "k", "v"); took > 100*time.Millisecond {
			t.Errorf("a small write took %s", took)
		}
	})
}

package raftlog

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestLargeEntryOnSlowLink writes one of the largest entries to followers that are behind links
// with 80 Mbit/s. That takes much longer than any timeout, but the leader keeps its leadership,
// and the entries of another group do not wait.
func TestLargeEntryOnSlowLink(t *testing.T) {
	dose.FullOnly(t, "replicates the largest entry")
	synctest.Test(t, func(t *testing.T) {
		// An fsync of a crashable disk copies the whole file.
		c := newTestCluster(t, func(cfg *Config) { cfg.FS = vfs.NewMem() }, "a", "b", "c")
		c.bootstrap(1, 2)
		c.put(1, "k", "v")
		c.put(2, "k", "v")
		_, large := c.leader(1)
		_, small := c.leader(2)
		c.net.SetUsual(peer.Fault{BytesPerSecond: 10e6})
		sequence, err := large.Propose(testBatch(1, "large", strings.Repeat("x", MaxEntryBytes-1000)))
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			if s, err := small.Propose(testBatch(2, "k", "v")); err != nil || !waitApplied(small, s) {
				t.Fatalf("the other group could not write: %v", err)
			}
		}
		if large.Applied() >= sequence {
			t.Error("the entries of the other group have waited for the large one")
		}
		c.eventually("the large entry is applied", func() bool { return large.Applied() >= sequence })
		if s, err := large.Propose(testBatch(1, "k", "v")); err != nil || !waitApplied(large, s) {
			t.Errorf("no write after the large one: %v", err)
		}
	})
}

package raftlog

import (
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// The removal of a replica deletes its values before its log. A scrub that comes in between must see no damage.
func TestScrubMeetsARemoval(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		leads.c.putLarge(0, 1)
		follows.awaitLarge(0, 1)
		h := follows.host
		logged, err := h.log.loggedValues()
		if err != nil || len(logged) == 0 {
			t.Fatalf("the log has the values %v: %v", logged, err)
		}
		h.halt(1)
		if err := h.wipeState(1); err != nil {
			t.Fatal(err)
		}
		for id, values := range logged {
			if err := h.checkValueFile(id, values, func(int) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		follows.wantDamaged(false)
	})
}

// A replica is replaced while a sweep waits. The log of its successor may begin earlier, and needs its values.
func TestSweepMeetsASuccessor(t *testing.T) {
	withLeaderOfThree(t, withValueFiles, func(t *testing.T, leads, follows *testNode) {
		leads.c.putLarge(0, 1)
		follows.awaitLarge(0, 1)
		h := follows.host
		first := h.values.All()[0]
		leads.c.putLarge(1, 50)
		follows.awaitLarge(1, 50)
		if err := h.Compact(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		unpin, swept := h.values.Pin(first), make(chan error, 1)
		go func() { swept <- h.sweeper.sweep(t.Context(), exactSweep) }()
		if synctest.Wait(); len(swept) > 0 {
			t.Fatal("the sweep has not waited for the pin")
		}
		if err := h.Remove(1); err != nil {
			t.Fatal(err)
		}
		block := valuefiles.Compress(nil, []byte(large(50)))
		block.Number = 1
		if err := h.values.Begin(1, []valuefiles.Block{block}).Finish(); err != nil || !h.values.Claim(1, block.Ref, 2) {
			t.Fatalf("the successor could not store a value: %v", err)
		}
		unpin()
		if err := <-swept; err != nil || len(follows.filesWith(large(50))) == 0 {
			t.Errorf("the sweep has deleted the value of an entry, or failed: %v", err)
		}
	})
}

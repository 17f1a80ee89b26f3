package partition

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/partition/internal/purged"
)

// withPurge returns a store in which a purge has left the hash of an instance.
func withPurge(a Address, sent time.Time) *mapStore {
	s := newMapStore()
	h, err := purged.Open(s, a.Partition)
	if err == nil {
		err = h.Note(s, a, sent)
	}
	if err != nil {
		panic(err)
	}
	return s
}

func TestPurgedHashes(t *testing.T) {
	s := withPurge(anAddress, at(130))
	h, err := purged.Open(s, 7)
	must(t, err)
	must(t, h.Note(s, anAddress, at(125))) // an earlier time takes nothing back
	must(t, h.Note(s, anAddress, at(10)))
	must(t, h.Forget(s, at(179)))
	for _, since := range []time.Time{at(0), at(126), at(130)} {
		if until, err := h.Until(s, anAddress, since); err != nil || !until.Equal(at(130)) {
			t.Errorf("since %v: refused until %v: %v", since, until, err)
		}
	}
	// It has no reader, so it reads nothing.
	if until, err := h.Until(nil, anAddress, at(130).Add(1)); err != nil || !until.IsZero() {
		t.Errorf("a new request is refused until %v: %v", until, err)
	}
	if must(t, h.Forget(s, at(180))); len(s.rows) > 0 {
		t.Errorf("%d rows are left", len(s.rows))
	}
}

func TestDealPurgedHashes(t *testing.T) {
	a := NewAddress(2, "default", idIn("a", 3, 3))
	dealt := mustDeal(t, withPurge(a, at(70)), 2, 3)
	a.Partition = 3
	h, err := purged.Open(dealt, 3)
	must(t, err)
	if until, err := h.Until(dealt, a, at(0)); err != nil || !until.Equal(at(70)) {
		t.Errorf("refused until %v: %v", until, err)
	}
}

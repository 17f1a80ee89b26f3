package raftlog

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/journal"
)

// journalGroup begins the keys of the replicas' journals in the state store.
const journalGroup = GroupID(journal.Group)

// AnnounceBackup makes the replicas of a group that this node leads note which keys change, for the backup after
// this one. It does not wait for its entry: if that is lost, a backup only copies more.
func (h *Host) AnnounceBackup(id GroupID) {
	if g := h.group(id); g != nil {
		if run := g.running(); run != nil {
			run.apply(encodeBackupBarrier())
		}
	}
}

// PositionOf names a state that [Leadership.Freeze] has returned, in the same way on all replicas. It moves the iterator.
func PositionOf(frozen *pebble.Iterator, g GroupID) ([]byte, error) {
	rec, err := recordIn(frozen, g)
	if err != nil {
		return nil, fmt.Errorf("read the position of group %d: %w", g, err)
	}
	return journal.Position(rec.applied, rec.hash), nil
}

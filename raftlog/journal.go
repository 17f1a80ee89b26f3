package raftlog

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/internal/journal"
	"github.com/reprise-run/reprise/internal/valuefiles"
)

// journalGroup begins the keys of the replicas' journals in the state store.
const journalGroup = GroupID(journal.Group)

// All journals together take at most 1/journalDiskShare of the disk.
const journalDiskShare = 20

// limitJournals divides the space for journals among the replicas.
func (h *Host) limitJournals() error {
	switch disk, err := h.fs.GetDiskUsage(h.cfg.Dir); {
	case err == nil:
		h.journalBytes.Store(disk.TotalBytes / journalDiskShare / uint64(max(len(h.running()), 1)))
	case !errors.Is(err, vfs.ErrUnsupported):
		return fmt.Errorf("measure the disk for journals: %w", err)
	}
	return nil
}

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
func PositionOf(frozen *valuefiles.Iterator, g GroupID) ([]byte, error) {
	rec, err := recordIn(frozen, g)
	if err != nil {
		return nil, fmt.Errorf("read the position of group %d: %w", g, err)
	}
	return journal.Position(rec.applied, rec.hash), nil
}

package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// indexer turns the index of tags and parents on in a partition that an older release has written, and adds the
// instances that exist already. It neither loads nor changes them. Each entry says how many slots are done, so the
// next leader goes on from there.
type indexer struct {
	*base
	next   []byte        // the next record; nil: the first one of the next slot
	nextAt time.Duration // by the loop's uptime
}

// The backfill runs in the loop, so its pages are short.
const (
	backfillBytes    = 64 << 10
	minBackfillPause = 10 * time.Millisecond
)

// recover takes over from the leader before.
func (ix *indexer) recover(meta partition.Meta, empty bool) {
	ix.state.indexing, ix.indexedSlots = meta.Indexing, meta.IndexedSlots
	if empty {
		ix.state.indexing, ix.indexedSlots = true, history.Slots
	}
}

func (ix *indexer) due() time.Duration {
	if ix.indexedSlots == history.Slots || !ix.listed { // the [lister] comes first
		return never
	}
	return ix.nextAt
}

func (ix *indexer) step() (err error) {
	if ix.logBusy() {
		return nil
	}
	if ix.next == nil {
		ix.next = partition.SlotStart(ix.cfg.Partition, ix.indexedSlots)
	}
	ix.state.indexing = true
	before := ix.indexedSlots
	if ix.next, ix.indexedSlots, err = partition.Backfill(&ix.state, ix.next, backfillBytes); err != nil {
		return err
	}
	ix.nextAt = ix.elapsed() + minBackfillPause
	if ix.indexedSlots != before {
		ix.state.open.needed = true
	}
	if ix.indexedSlots == history.Slots {
		ix.whenCommitted(func() { ix.logger.Info("indexed the tags and parents of all instances") })
	}
	return ix.proposeIfFull()
}

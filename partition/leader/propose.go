package leader

import (
	"cmp"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/batchbuf"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// maxInFlight is how many entries may be in flight before the loop takes no more inputs. The
// pieces of large rows count, too; one turn adds 80 of them at most.
const maxInFlight = 64

// logBusy reports whether inputs and chores must wait until the log has applied something, or until
// the partition has taken part in a cut.
func (b *base) logBusy() bool {
	if b.nextCut > 0 {
		return true
	}
	return len(b.inFlight) >= maxInFlight || b.state.open.size() >= b.cfg.Limits.EntryBytes && b.roomAt() > b.uptime
}

// maxSpaced is how many entries may be in flight to followers that are far away.
const maxSpaced = 16

// roomAt returns the uptime from which the log takes another entry; never, if it must apply one first.
func (b *base) roomAt() time.Duration {
	n := len(b.inFlight)
	if n < b.cfg.Limits.InFlight {
		return 0
	}
	spacing, spaced := b.tempo.Spacing(b.state.open.size() >= b.cfg.Limits.EntryBytes)
	if !spaced || n >= maxSpaced {
		return never
	}
	room := int64(maxSpaced * b.cfg.Limits.EntryBytes)
	if share := b.cfg.Memory.LeaderCache; share > 0 {
		room = min(room, share)
	}
	for _, e := range b.inFlight {
		room -= int64(e.proposedBytes)
	}
	if room <= 0 {
		return never
	}
	return b.inFlight[n-1].proposedAt + spacing
}

// proposeIfFull proposes the open entry if it has reached its size. Code that writes for many
// instances in a row must call it after each, and stop while [base.logBusy]: together they may
// write more than an entry may hold.
func (b *base) proposeIfFull() error {
	if b.state.open.full {
		return b.propose()
	}
	if err := b.beforeSizeCheck(); err != nil {
		return err
	}
	if b.state.open.size() < b.cfg.Limits.EntryBytes || b.roomAt() > b.uptime {
		return nil
	}
	return b.propose()
}

// propose gives the open entry to the log and opens the next one.
func (b *base) propose() error {
	if err := b.beforeProposal(); err != nil {
		return err
	}
	if err := b.proposeAhead(); err != nil {
		return err
	}
	if err := b.noteTrends(); err != nil {
		return err
	}
	if err := b.state.WriteTallies(&b.state.open.Writes); err != nil {
		return err
	}
	e := b.state.open
	b.state.open = &entry{Writes: state.Writes{Keys: make([]string, 0, min(len(e.Keys)*5/4, 1024))}}
	meta := partition.Meta{
		Clock: b.clock.Now(), Cut: b.cut, Counts: b.state.Counts.Recorded(), Listed: b.listed, Freeze: b.freeze, Thawed: b.thawed,
		Indexing: b.state.indexing, IndexedSlots: b.indexedSlots,
	}.Encode()
	_ = e.Batch.Set(partition.MetaKey(b.cfg.Partition), meta, nil) // into memory; cannot fail
	buffer := e.Batch.Repr()
	if err := b.send(e); err != nil {
		return err
	}
	b.state.open.reuse(buffer)
	return nil
}

// proposeAhead gives the pieces of large rows to the log that must arrive before the open
// entry, which refers to them.
func (b *base) proposeAhead() error {
	e := b.state.ahead
	if e == nil {
		return nil
	}
	b.state.ahead = nil
	buffer := e.Batch.Repr()
	if err := b.send(e); err != nil {
		return err
	}
	batchbuf.Give(buffer)
	return nil
}

func (b *base) send(e *entry) error {
	marking := b.markBlobs(e) // may send another entry first
	// The entry is in flight even if the log refuses it: failWaiting finds its callers there.
	b.inFlight = append(b.inFlight, e)
	if err := cmp.Or(b.failure(), marking, b.checkSize(e)); err != nil {
		return err
	}
	repr := e.Batch.Repr()
	sequence, err := b.cfg.Log.Propose(repr)
	if err != nil {
		return fmt.Errorf("propose to partition %d: %w", b.cfg.Partition, err)
	}
	e.sequence = sequence
	e.Batch = pebble.Batch{} // the log has a copy
	e.proposedBytes, e.proposedAt = len(repr), b.elapsed()
	b.stats.Entries++
	b.stats.EntryBytes += uint64(len(repr))
	return nil
}

package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A restore can deal the rows of a consistent cut out to other partitions. That takes two passes, so that no pass
// needs more than a few rows in memory:
//
//  1. For each old partition, a [Dealer] gives each row the key of its new partition, and puts it on a [Pile].
//  2. For each new partition, a [Gatherer] gets the rows of all piles in the order of their keys. It joins and numbers
//     what several old partitions have added to.
//
// dealtables.go says what happens to each table.

// Deal says which partition has each slot, before and after. It never changes.
type Deal struct{ from, to [history.Slots]uint32 }

// NewDeal returns the deal from one division of the slots to another.
func NewDeal(from, to func(history.Slot) uint32) *Deal {
	d := new(Deal)
	for slot := range history.Slot(history.Slots) {
		d.from[slot], d.to[slot] = from(slot), to(slot)
	}
	return d
}

// Pile keeps rows for new partitions between the two passes. It copies what it gets. Keys may repeat.
type Pile interface {
	// Append adds a row whose key is above all that were appended for this partition before.
	Append(partition uint32, key, value []byte) error
	// Insert adds a row with any key.
	Insert(partition uint32, key, value []byte) error
}

// Dealer deals out the rows of one old partition. It is not safe for concurrent use.
type Dealer struct {
	deal      *Deal
	partition uint32
	heirs     []uint32 // the new partitions that get some of its slots
	pile      Pile

	last, moved []byte // the newest key; room for a key of a new partition
	tallies     tallyDealer
	outbox      outboxDealer
	failed      failedDealer
}

// Dealer returns the dealer of an old partition.
func (d *Deal) Dealer(partition uint32, pile Pile) *Dealer {
	var heirs []uint32
	for slot, old := range d.from {
		if old == partition {
			heirs = append(heirs, d.to[slot])
		}
	}
	slices.Sort(heirs)
	return &Dealer{deal: d, partition: partition, heirs: slices.Compact(heirs), pile: pile}
}

// Row deals out a row. Rows must come in the order of their keys, as [RestoreRow] has left them.
func (d *Dealer) Row(key, value []byte) error {
	if len(key) < rows.TableHeader || binary.BigEndian.Uint32(key) != d.partition || bytes.Compare(key, d.last) <= 0 {
		return fmt.Errorf("row %x cannot follow %x in partition %d", key, d.last, d.partition)
	}
	d.last = append(d.last[:0], key...)
	var err error
	switch how := dealingOf(TableOf(key)); {
	case how.deal != nil:
		err = how.deal(d, key, value)
	case how.slot != nil:
		_, err = d.move(key, value)
	default:
		err = errors.New("this release does not know the table")
	}
	if err != nil {
		return fmt.Errorf("deal out row %x of table %s: %w", key, TableOf(key), err)
	}
	return nil
}

// Close must follow the last row.
func (d *Dealer) Close() error {
	if err := d.outbox.endRow(); err != nil {
		return err
	}
	return d.tallies.flush(d.pile)
}

// move gives a row to the new partition of its slot. It returns the new key, which is valid until the next row.
func (d *Dealer) move(key, value []byte) (moved []byte, err error) {
	to, err := d.heirOfRow(key)
	if err != nil {
		return nil, err
	}
	moved = d.keyIn(to, key)
	return moved, d.pile.Append(to, moved, value)
}

// copyToHeirs gives a row to every new partition that gets slots of the old one.
func (d *Dealer) copyToHeirs(key, value []byte) error {
	for _, to := range d.heirs {
		if err := d.pile.Append(to, d.keyIn(to, key), value); err != nil {
			return err
		}
	}
	return nil
}

func (d *Dealer) heirOfRow(key []byte) (uint32, error) {
	find := dealingOf(TableOf(key)).slot
	if find == nil {
		return 0, fmt.Errorf("rows of table %s have no slot", TableOf(key))
	}
	slot, err := find(key)
	if err != nil {
		return 0, err
	}
	return d.heirOf(slot)
}

// heirOf returns the new partition of a slot. A slot of another old partition is an error: the row could not have
// been found where it was, so it is damaged or misunderstood.
func (d *Dealer) heirOf(slot history.Slot) (uint32, error) {
	if slot >= history.Slots || d.deal.from[slot] != d.partition {
		return 0, fmt.Errorf("slot %d does not belong to partition %d", slot, d.partition)
	}
	return d.deal.to[slot], nil
}

func (d *Dealer) keyIn(partition uint32, key []byte) []byte {
	d.moved = append(binary.BigEndian.AppendUint32(d.moved[:0], partition), key[rows.TableHeader-1:]...)
	return d.moved
}

// Gatherer makes the rows of one new partition from the piles. It is not safe for concurrent use.
type Gatherer struct {
	partition uint32
	ends      map[uint32]*LaneEnds // by old partition
	emit      func(key, value []byte) error

	table   Table
	present tableGatherer // nil: the rows of the table stay as they are
}

// tableGatherer makes the rows of one table. It must not keep the slices that it gets.
type tableGatherer interface {
	row(key, value []byte) error
	end() error
}

// NewGatherer returns the gatherer of a new partition, which calls emit with its rows in the order of their keys.
// ends are those of all old partitions, and must have passed [CheckLaneEnds].
func NewGatherer(partition uint32, ends []*LaneEnds, emit func(key, value []byte) error) *Gatherer {
	g := &Gatherer{partition: partition, ends: make(map[uint32]*LaneEnds), emit: emit}
	for _, e := range ends {
		g.ends[e.partition] = e
	}
	return g
}

// Row takes the next row that any dealer has put on its pile for the partition, in the order of the keys.
func (g *Gatherer) Row(key, value []byte) error {
	if t := TableOf(key); t != g.table {
		if err := g.Close(); err != nil {
			return err
		}
		g.table = t
		if gather := dealingOf(t).gather; gather != nil {
			g.present = gather(g)
		}
	}
	if g.present == nil {
		return g.emit(key, value)
	}
	return g.present.row(key, value)
}

// Close must follow the last row.
func (g *Gatherer) Close() error {
	last := g.present
	if g.present = nil; last == nil {
		return nil
	}
	return last.end()
}

// joiner makes one row of those with the same key.
type joiner struct {
	*Gatherer
	join       func(a, b []byte) ([]byte, error)
	key, value []byte
}

func joinWith(join func(a, b []byte) ([]byte, error)) func(*Gatherer) tableGatherer {
	return func(g *Gatherer) tableGatherer { return &joiner{Gatherer: g, join: join} }
}

func (j *joiner) row(key, value []byte) (err error) {
	if bytes.Equal(key, j.key) {
		j.value, err = j.join(j.value, value)
		return err
	}
	err = j.end()
	j.key, j.value = append(j.key[:0], key...), append(j.value[:0], value...)
	return err
}

func (j *joiner) end() error {
	if j.key == nil {
		return nil
	}
	return j.emit(j.key, j.value)
}

package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// All lanes begin anew. A message that its receiver had recorded is dropped. Any other enters the lane from the new
// partition of its sender to that of its receiver, in the order of old lane and old number.
//
// So two messages that shared a lane, and share one again, keep their order. That covers each pair of instances, and
// nothing relies on more: a start and the events behind it, the request for a lock and its release, and the ask for a
// place and its release all have one sender and one receiver.
//
// On a pile, the key of a piece continues with the new receiver, the old sender, and the rest of the old key: the old
// receiver, the old number and the number of the piece.

// outboxKeyBytes is the length of the key of a piece of a message.
const outboxKeyBytes = rows.TableHeader + 4 + 8 + 2

// outboxDealer puts the messages of an old partition together.
type outboxDealer struct {
	rows   rows.Joiner
	pieces [][]byte // of the present row
	to     uint32   // the lane of the newest message
	number uint64
}

// dealMessage takes a piece of a message, and deals the message out when it is whole.
func (d *Dealer) dealMessage(key, value []byte) error {
	o := &d.outbox
	if len(key) != outboxKeyBytes {
		return fmt.Errorf("key has %d bytes, not %d", len(key), outboxKeyBytes)
	}
	if firstPiece(key) {
		if err := o.endRow(); err != nil {
			return err
		}
	} else if o.pieces == nil {
		return nil // of a message that was never committed
	}
	o.pieces = append(o.pieces, bytes.Clone(value))
	row, data, _, err := o.rows.Add(key, value)
	if err != nil || row == nil {
		return err
	}
	pieces := o.pieces
	o.pieces = nil
	to, number := binary.BigEndian.Uint32(row[rows.TableHeader:]), binary.BigEndian.Uint64(row[rows.TableHeader+4:])
	if to == o.to && to != d.partition && number != o.number+1 { // the new numbers would hide the gap
		return fmt.Errorf("message %d to partition %d comes after %d", number, to, o.number)
	}
	o.to, o.number = to, number
	m, err := DecodeOutboxMessage(data)
	if err != nil {
		return err
	}
	sender, err := d.heirOf(history.SlotOf(m.Hub, m.From))
	if err != nil {
		return fmt.Errorf("message from %q: %w", m.From, err)
	}
	piled := binary.BigEndian.AppendUint32(rows.TableKey(sender, TableOutbox, 0), d.deal.to[m.Slot()])
	piled = append(binary.BigEndian.AppendUint32(piled, d.partition), row[rows.TableHeader:]...)
	for n, piece := range pieces {
		if err := d.pile.Insert(sender, rows.PieceKey(piled, n), piece); err != nil {
			return err
		}
	}
	return nil
}

// endRow reports a message that has its first piece, but not all others.
func (o *outboxDealer) endRow() error {
	if o.pieces != nil {
		return fmt.Errorf("message %x lacks a piece", o.rows.Row)
	}
	return nil
}

// outboxGatherer numbers the messages of a new partition. At the end, it writes how far its lanes are.
type outboxGatherer struct {
	*Gatherer
	lanes []gatheredLane // by receiver
}

type gatheredLane struct {
	to   uint32
	last uint64 // number
}

func gatherOutbox(g *Gatherer) tableGatherer { return &outboxGatherer{Gatherer: g} }

func (o *outboxGatherer) row(key, value []byte) error {
	b := key[rows.TableHeader:]
	to, oldFrom, oldTo := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[8:])
	oldNumber, piece := binary.BigEndian.Uint64(b[12:]), int(binary.BigEndian.Uint16(b[20:]))
	receiver := o.ends[oldTo]
	if receiver == nil {
		return fmt.Errorf("partition %d has a message for partition %d, which is missing", oldFrom, oldTo)
	}
	// The lane of a partition to itself has only messages that are not recorded.
	if oldFrom != oldTo && oldNumber <= receiver.received[oldFrom] {
		return nil
	}
	if len(o.lanes) == 0 || o.lanes[len(o.lanes)-1].to != to {
		o.lanes = append(o.lanes, gatheredLane{to: to})
	}
	lane := &o.lanes[len(o.lanes)-1]
	if piece == 0 {
		lane.last++
	}
	return o.emit(rows.PieceKey(outboxKey(o.partition, to, lane.last), piece), value)
}

// end writes the table of lanes, which is the next one.
func (o *outboxGatherer) end() error {
	for _, lane := range o.lanes {
		if err := o.emit(laneKey(o.partition, outward, lane.to), encodeLane(lane.last+1)); err != nil {
			return err
		}
	}
	return nil
}

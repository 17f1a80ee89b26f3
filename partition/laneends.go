package partition

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// LaneEnds says how far a partition is with its lanes to and from others. With those of all
// partitions, [CheckLaneEnds] finds out whether their states belong to one moment.
type LaneEnds struct {
	partition uint32
	next      map[uint32]uint64 // number of the next message, by receiver
	kept      map[uint32]uint64 // number of the first message in the outbox, by receiver
	received  map[uint32]uint64 // number of the last message, by sender
}

// NewLaneEnds returns the ends of the lanes of a partition without rows.
func NewLaneEnds(partition uint32) *LaneEnds {
	return &LaneEnds{partition: partition, next: map[uint32]uint64{}, kept: map[uint32]uint64{}, received: map[uint32]uint64{}}
}

// Add takes a row of the partition. Rows come in the order of their keys.
func (e *LaneEnds) Add(key, value []byte) error {
	if len(key) < rows.TableHeader {
		return rows.ErrShortKey
	}
	rest := key[rows.TableHeader:]
	switch Table(key[rows.TableHeader-1]) {
	case TableOutbox:
		if len(rest) < 12 {
			return rows.ErrShortKey
		}
		to := binary.BigEndian.Uint32(rest)
		if e.kept[to] == 0 {
			e.kept[to] = binary.BigEndian.Uint64(rest[4:])
		}
	case TableLanes:
		if len(rest) != 5 {
			return rows.ErrShortKey
		}
		n, err := decodeLane(value)
		if err != nil {
			return err
		}
		if other := binary.BigEndian.Uint32(rest[1:]); rest[0] == outward {
			e.next[other] = n
		} else {
			e.received[other] = n
		}
	}
	return nil
}

// CheckLaneEnds returns an error if the states of all partitions are no consistent cut: if one has
// received a message that another has not sent, or lacks one that the other no longer has.
func CheckLaneEnds(all []*LaneEnds) error {
	byID := make(map[uint32]*LaneEnds)
	for _, e := range all {
		byID[e.partition] = e
	}
	for _, from := range all {
		for _, to := range slices.Sorted(maps.Keys(from.next)) {
			if to == from.partition {
				continue
			}
			receiver := byID[to]
			if receiver == nil {
				return fmt.Errorf("partition %d has sent messages to partition %d, which is missing", from.partition, to)
			}
			received, next, kept := receiver.received[from.partition], from.next[to], from.kept[to]
			if kept == 0 || kept > next {
				kept = next // the outbox is empty, or has pieces of a message that is not sent yet
			}
			switch {
			case received >= next:
				return fmt.Errorf("partition %d has received message %d from partition %d, which has sent only %d", to, received, from.partition, next-1)
			case kept > received+1:
				return fmt.Errorf("partition %d lacks message %d from partition %d, which no longer has it", to, received+1, from.partition)
			}
		}
	}
	for _, to := range all {
		for _, from := range slices.Sorted(maps.Keys(to.received)) {
			if sender := byID[from]; to.received[from] > 0 && (sender == nil || sender.next[to.partition] == 0) {
				return fmt.Errorf("partition %d has received messages from partition %d, which has sent none", to.partition, from)
			}
		}
	}
	return nil
}

package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// OutLane says how far a lane to another partition is. Next is the number of the next message,
// from 1. Numbers are never used twice, even if the outbox is empty.
type OutLane struct{ Next uint64 }

// InLane says how far a lane from another partition is. This partition has recorded all
// messages up to number Received.
type InLane struct{ Received uint64 }

// The directions of lanes, in keys.
const (
	outward = 1
	inward  = 2
)

func laneKey(partition uint32, direction byte, other uint32) []byte {
	key := append(rows.TableKey(partition, TableLanes, 5), direction)
	return binary.BigEndian.AppendUint32(key, other)
}

func encodeLane(n uint64) []byte {
	c := pack.NewRecord(16, 1)
	pack.Number(c, &n)
	return c.W.Bytes()
}

func decodeLane(value []byte) (n uint64, err error) {
	if value == nil {
		return 0, nil
	}
	c := pack.OpenRecord(value)
	pack.Number(c, &n)
	return n, c.Close()
}

// SetOutLane writes how far a lane to another partition is.
func SetOutLane(s Store, partition, to uint32, l OutLane) {
	s.Set(laneKey(partition, outward, to), encodeLane(l.Next))
}

// SetInLane writes how far a lane from another partition is. The messages up to there must be
// recorded by the same entry, or by an earlier one.
func SetInLane(s Store, partition, from uint32, l InLane) {
	s.Set(laneKey(partition, inward, from), encodeLane(l.Received))
}

// ReadInLane returns how far a lane from another partition is.
func ReadInLane(r Reader, partition, from uint32) (InLane, error) {
	value, err := r.Get(laneKey(partition, inward, from))
	if err != nil {
		return InLane{}, err
	}
	n, err := decodeLane(value)
	return InLane{n}, err
}

// ReadOutLanes returns how far the lanes to all partitions are. The partition's lane to itself
// is one of them.
func ReadOutLanes(r Reader, partition uint32) (map[uint32]OutLane, error) {
	lanes := make(map[uint32]OutLane)
	from := append(rows.TableKey(partition, TableLanes, 1), outward)
	err := Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		n, err := decodeLane(value)
		lanes[binary.BigEndian.Uint32(key[len(key)-4:])] = OutLane{n}
		return true, err
	})
	if err != nil {
		return nil, fmt.Errorf("read the lanes of partition %d: %w", partition, err)
	}
	return lanes, nil
}

package raftlog

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// merger copies batches into one, with only the last write of each key. It sorts the keys, which makes their
// insertion faster. One goroutine uses it.
type merger struct {
	rows  []mergedRow // as they have arrived
	order []rowPlace
}

type mergedRow struct {
	key, value []byte
	deleted    bool
}

// rowPlace stands for a row while rows are sorted. It is cheaper to compare and to move.
type rowPlace struct {
	head uint64 // the first bytes of the key after the group ID
	row  int
}

func headOf(key []byte) uint64 {
	const groupIDBytes = 4
	var b [groupIDBytes + 8]byte
	copy(b[:], key)
	return binary.BigEndian.Uint64(b[groupIDBytes:])
}

// maxMergedRows bounds the memory of a merger.
const maxMergedRows = 4096

// add takes the Repr of a batch that has passed [checkBatch]. The merger refers to these bytes until the next flush.
func (m *merger) add(to *pebble.Batch, repr []byte) error {
	if len(repr) < batchrepr.HeaderLen {
		return fmt.Errorf("%w: %d bytes", ErrBadBatch, len(repr))
	}
	for r := batchrepr.Read(repr); ; {
		kind, key, value, ok, err := r.Next()
		if err != nil || !ok {
			return err
		}
		if kind == pebble.InternalKeyKindRangeDelete || len(m.rows) == maxMergedRows {
			if err := m.flush(to); err != nil {
				return err
			}
		}
		switch kind {
		case pebble.InternalKeyKindSet, pebble.InternalKeyKindDelete, pebble.InternalKeyKindSingleDelete, pebble.InternalKeyKindDeleteSized:
			m.order = append(m.order, rowPlace{headOf(key), len(m.rows)})
			m.rows = append(m.rows, mergedRow{key, value, kind != pebble.InternalKeyKindSet})
		case pebble.InternalKeyKindRangeDelete:
			if err := to.DeleteRange(key, value, nil); err != nil {
				return err
			}
		default:
			return fmt.Errorf("%w: operation %s is not allowed", ErrBadBatch, kind)
		}
	}
}

// flush writes the last row of each key, and empties the merger.
func (m *merger) flush(to *pebble.Batch) (err error) {
	slices.SortFunc(m.order, func(a, b rowPlace) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return cmp.Or(bytes.Compare(m.rows[a.row].key, m.rows[b.row].key), b.row-a.row)
	})
	sameKey := func(a, b rowPlace) bool { return a.head == b.head && bytes.Equal(m.rows[a.row].key, m.rows[b.row].key) }
	for _, place := range slices.CompactFunc(m.order, sameKey) {
		row := m.rows[place.row]
		if row.deleted {
			err = to.Delete(row.key, nil)
		} else {
			err = to.Set(row.key, row.value, nil)
		}
		if err != nil {
			return err
		}
	}
	clear(m.rows)
	m.rows, m.order = m.rows[:0], m.order[:0]
	return nil
}

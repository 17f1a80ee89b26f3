package raftlog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
)

// merger copies batches into one, with only the last write of each key. It sorts the keys, which makes their
// insertion faster. One goroutine uses it.
type merger struct{ rows []mergedRow }

type mergedRow struct {
	key, value []byte
	deleted    bool
	order      int32 // of arrival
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
			m.rows = append(m.rows, mergedRow{key, value, kind != pebble.InternalKeyKindSet, int32(len(m.rows))})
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
	slices.SortFunc(m.rows, func(a, b mergedRow) int { return cmp.Or(bytes.Compare(a.key, b.key), int(b.order-a.order)) })
	for _, row := range slices.CompactFunc(m.rows, func(a, b mergedRow) bool { return bytes.Equal(a.key, b.key) }) {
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
	m.rows = m.rows[:0]
	return nil
}

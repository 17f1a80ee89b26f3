package raftlog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/hashicorp/raft"
)

// To insert rows into the state store is the largest cost of a node, and the next steps overwrite half of these
// rows. No request waits until a follower has applied an entry. So a busy follower applies many entries together,
// and inserts only the last write of each key. Its log gets every entry at once.

// applyPause keeps the commit index from a follower's Raft for a while. It is safe for concurrent use.
type applyPause struct {
	mu    sync.Mutex // guards the fields below
	since time.Time
	bytes int // of the entries that have arrived since then
}

// These bound what a new leader must apply first.
const (
	longestApplyPause  = 200 * time.Millisecond
	maxApplyPauseBytes = 256 << 10
)

// holds reports whether the commit index of a request is to be ignored. Every later request repeats it, and a
// leader without entries sends an empty one.
func (p *applyPause) holds(entries []*raft.Log) bool {
	if len(entries) == 0 {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, e := range entries {
		p.bytes += len(e.Data)
	}
	if p.bytes < maxApplyPauseBytes && time.Since(p.since) < longestApplyPause {
		return true
	}
	p.since, p.bytes = time.Now(), 0
	return false
}

// merger copies batches into one, with only the last write of each key. It sorts the keys, which makes their
// insertion faster. One goroutine uses it.
type merger struct{ rows []mergedRow }

type mergedRow struct {
	key, value []byte
	deleted    bool
	order      int32
}

// maxMergedRows bounds the memory of a merger.
const maxMergedRows = 4096

// add takes the Repr of a batch that has passed [checkBatch]. It refers to it until the next flush.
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

// flush writes the rows that were added.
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

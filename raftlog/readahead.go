package raftlog

import (
	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// After a start, Raft reads the log behind the snapshot twice, entry by entry. To find an entry, Pebble may have to
// look into one table for each earlier start. Stepping to the next entry costs next to nothing.

// These bound what is read ahead.
const (
	maxAheadEntries = 128
	maxAheadBytes   = 128 << 10
)

// readAhead has the entries behind the one that was read from disk last. The mutex of its log guards it.
type readAhead struct {
	last    uint64     // the highest index that it may get
	entries []raft.Log // without gaps; empty while they are read
}

// get returns an entry, or nil. The receiver may be nil.
func (a *readAhead) get(index uint64) *raft.Log {
	if a == nil || len(a.entries) == 0 || index < a.entries[0].Index || index > a.entries[len(a.entries)-1].Index {
		return nil
	}
	return &a.entries[index-a.entries[0].Index]
}

// readFromDisk reads an entry, and keeps the next ones. The error is [pebble.ErrNotFound] if the entry is missing.
func (l *groupLog) readFromDisk(index uint64, log *raft.Log) error {
	l.mu.Lock()
	ahead := &readAhead{last: min(index+maxAheadEntries, l.last)}
	l.ahead = ahead // before the read, so that StoreLogs drops it if it replaces these entries meanwhile
	l.mu.Unlock()
	if ahead.last < index {
		return pebble.ErrNotFound
	}
	entries, err := l.store.readEntries(l.group, index, ahead.last)
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		return pebble.ErrNotFound
	}
	*log, entries[0] = entries[0], raft.Log{} // it may be large
	l.mu.Lock()
	ahead.entries = entries[1:]
	l.mu.Unlock()
	return nil
}

package raftlog

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// At a start, Raft reads each entry since the snapshot twice. To find an entry, Pebble may have to
// look into one table for each earlier start. Stepping to the next entry is cheap.

// These bound what is read ahead.
const (
	maxAheadEntries = 128
	maxAheadBytes   = 128 << 10
)

// maxAheadMisses is how many reads at other places it takes to replace a [readAhead], whose reader may have gone.
const maxAheadMisses = 128

// readAhead has the entries after one that was read from disk. The mutex of its log guards it.
// Deleted entries may stay in it, because GetLog checks the bounds of the log first. StoreLogs drops the
// readAhead when it replaces one of its entries.
type readAhead struct {
	last    uint64     // the highest index that it may get
	entries []raft.Log // without gaps; may be empty
	next    uint64     // where its reader continues; 0 while it reads
	misses  int        // reads at other places of the log
}

// get returns an entry, or nil. The receiver may be nil.
func (a *readAhead) get(index uint64) *raft.Log {
	if a == nil || len(a.entries) == 0 || index < a.entries[0].Index || index > a.entries[len(a.entries)-1].Index {
		return nil
	}
	return &a.entries[index-a.entries[0].Index]
}

// claimReadAhead returns the readAhead that a read from disk fills. If another reader uses that of the log, the
// result covers only index and is not kept.
func (l *groupLog) claimReadAhead(index uint64) *readAhead {
	l.mu.Lock()
	defer l.mu.Unlock()
	// Readers at different places must not replace each other's entries all the time.
	if a := l.ahead; a != nil && index != a.next && a.misses < maxAheadMisses {
		a.misses++
		return &readAhead{last: index}
	}
	// It is set before the read, so that StoreLogs drops it if it replaces these entries meanwhile.
	l.ahead = &readAhead{last: max(index, min(index+maxAheadEntries, l.last))}
	return l.ahead
}

// readFromDisk reads an entry, and may keep the next ones.
func (l *groupLog) readFromDisk(index uint64, log *raft.Log) error {
	ahead := l.claimReadAhead(index)
	entries, err := l.store.readEntries(l.group, index, ahead.last)
	switch {
	case errors.Is(err, ErrClosed):
		return err
	case err != nil:
		err = fmt.Errorf("read entries %d to %d of group %d: %w", index, ahead.last, l.group, err)
		l.store.fatal(err)
		return err
	case len(entries) == 0:
		return raft.ErrLogNotFound // truncated meanwhile
	}
	*log, entries[0] = entries[0], raft.Log{} // it may be large
	l.mu.Lock()
	ahead.entries, ahead.next = entries[1:], index+uint64(len(entries))
	l.mu.Unlock()
	return nil
}

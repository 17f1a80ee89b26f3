package raftlog

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Inserting rows into the state store is the largest cost of a node, and the next steps overwrite half of these
// rows. No request waits until a follower has applied an entry. So a busy follower applies many entries together,
// and its [merger] inserts only the last write of each key. Its log gets every entry at once.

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

// holds reports whether the commit index of a request is to be ignored. Only a later request ends the pause.
// One always comes: an idle leader sends requests without entries ([Config.CommitTimeout]).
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

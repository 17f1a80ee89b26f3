package raftlog

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// recency says up to which moment a replica has everything that there was. The size of what it
// lacks says little: a thousand small entries are soon there, one large entry is not. The zero
// value knows of no moment.
type recency struct {
	target uint64    // the newest index at the moment since
	since  time.Time // when a replica has target, it has everything up to this moment
	upTo   time.Time
}

// note takes the newest index that a replica has, and the newest one that there is.
func (r *recency) note(has, newest uint64) {
	if has >= r.target {
		r.upTo = r.since
		r.target, r.since = newest, time.Now()
	}
}

// with returns up to which moment a replica has everything that there was, if it has an index now.
func (r *recency) with(has uint64) time.Time {
	if has >= r.target {
		return r.since
	}
	return r.upTo
}

// progress holds how much of the log each follower has, as the leader learned from their
// answers. Raft has this information too, but does not expose it.
type progress struct {
	keptBytes atomic.Int64 // of entries that only followers still need

	mu      sync.Mutex // guards matched
	matched map[ServerID]*match
}

// match is what the leader of a term knows of a follower.
type match struct {
	term             uint64
	index, indexTerm uint64    // of the newest entry that it has
	moved            time.Time // when it last confirmed entries or a part of a snapshot
	recency
	catching
}

// note updates the progress of a follower from an answer to AppendEntries.
func (g *Group) note(id ServerID, a *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) {
	if r.Success && !isHeartbeat(a) {
		g.noteMatch(id, a.Term, endOf(a))
	}
}

// endOf returns where the log of a follower ends after a request.
func endOf(a *raft.AppendEntriesRequest) logEnd {
	if n := len(a.Entries); n > 0 {
		return logEnd{a.Entries[n-1].Term, a.Entries[n-1].Index}
	}
	return logEnd{a.PrevLogTerm, a.PrevLogEntry}
}

// noteMatch notes that a follower has the log of a term up to an entry.
func (g *Group) noteMatch(id ServerID, term uint64, end logEnd) {
	newest := g.log.newest()
	g.progress.update(id, term, func(m *match) {
		if end.index > m.index {
			m.index, m.indexTerm = end.index, end.term
		}
		m.moved = time.Now()
		m.recency.note(m.index, newest)
	})
}

// update changes what is known of a follower in a term, unless a later term has begun.
func (p *progress) update(id ServerID, term uint64, change func(*match)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.matched == nil {
		p.matched = make(map[ServerID]*match)
	}
	m := p.matched[id]
	if m == nil || m.term < term {
		m = &match{term: term, moved: time.Now()}
		p.matched[id] = m
	}
	if m.term == term {
		change(m)
	}
}

func (p *progress) get(id ServerID) match {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.matched[id]; m != nil {
		return *m
	}
	return match{}
}

// isHeartbeat reports whether a request is one of Raft's heartbeats, which say nothing about
// the log.
func isHeartbeat(a *raft.AppendEntriesRequest) bool {
	return a.PrevLogEntry == 0 && a.LeaderCommitIndex == 0 && len(a.Entries) == 0
}

// recent returns how far a replica may be behind and still count as caught up. An idle leader
// sends its commit index every CommitTimeout.
func (g *Group) recent() time.Duration { return 4 * g.host.cfg.CommitTimeout }

// CaughtUp reports whether another replica has the whole log except for the last moment, so that
// it can get a vote. Only the leader knows; other replicas return false.
func (g *Group) CaughtUp(id ServerID) bool {
	run := g.running()
	if run == nil || run.raft.State() != raft.Leader {
		return false
	}
	m := g.progress.get(id)
	return m.term == g.log.currentTerm() && time.Since(m.with(m.index)) < g.recent()
}

// heard is what this replica hears from its leader.
type heard struct {
	mu sync.Mutex // guards recency
	recency
}

// note takes the newest index that this replica has applied, and the newest one that its leader
// has committed.
func (h *heard) note(applied, committed uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recency.note(applied, committed)
}

// UpToDate reports whether this replica has applied everything that its group had committed a
// moment ago. Without a leader it does not know, and returns false.
func (g *Group) UpToDate() bool {
	run := g.running()
	if run == nil {
		return false
	}
	if run.raft.State() == raft.Leader {
		return true
	}
	if _, leader := run.raft.LeaderWithID(); leader == "" {
		return false
	}
	applied := g.machine.record().applied
	g.heard.mu.Lock()
	defer g.heard.mu.Unlock()
	// After a pause, it takes two messages of an idle leader: one to apply the entries, and one to note that.
	return time.Since(g.heard.with(applied)) < g.recent()+longestApplyPause
}

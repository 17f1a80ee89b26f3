package raftlog

import (
	"time"

	"github.com/hashicorp/raft"
)

// Stats describes a replica for people and metrics.
type Stats struct {
	Group  GroupID
	Server ServerID
	// Role is leader, candidate, follower, restarting (to install a snapshot), quarantined
	// or stopped.
	Role        string
	Term        uint64
	Leader      ServerID
	Epoch       uint64
	Sequence    uint64
	Applied     uint64 // newest log index in the state
	Hash        uint64 // rolling hash of all commands up to Applied
	Commit      uint64
	FirstIndex  uint64 // of the log
	LastIndex   uint64
	Snapshot    uint64 // index of the snapshot, 0: none
	LogBytes    int64  // approximate size of the log
	Logged      uint64 // bytes of the batches that it has proposed since the start, without the values in files
	Skipped     uint64 // writes skipped at apply since the start
	Installs    uint64 // snapshots installed since the start
	Quarantined string // why, or empty
	Elections   uint64 // started by this replica since its start
	Leaderships uint64 // that it had since the start
	// Contact is the time since the last message of the leader. It is 0 on the leader
	// itself, and negative if there was never a message.
	Contact time.Duration
	Servers []Server
	// CatchingUp has the followers of a leader that are far behind. KeptBytes is the part of LogBytes that only
	// followers still need.
	CatchingUp map[ServerID]CatchUp
	KeptBytes  int64
}

// Stats describes the replica.
func (g *Group) Stats() Stats {
	s := Stats{Group: g.id, Server: g.log.server, Role: "restarting", Installs: g.installs.count.Load(),
		Elections: g.elections.Load(), Leaderships: g.leaderships.Load(), Logged: g.loggedBytes.Load(), Contact: -1}
	g.machine.mu.Lock()
	rec := g.machine.rec
	s.Skipped = g.machine.skipped
	g.machine.mu.Unlock()
	s.Epoch, s.Sequence, s.Applied, s.Hash = rec.epoch, rec.sequence, rec.applied, rec.hash
	g.log.mu.RLock()
	s.Term, s.FirstIndex, s.LastIndex, s.LogBytes = g.log.term, g.log.first, g.log.held(), g.log.sizes.total
	s.Snapshot = g.log.snapshotIndex()
	g.log.mu.RUnlock()
	g.mu.Lock()
	run := g.current
	s.Quarantined = g.quarantined
	if g.closed {
		s.Role = "stopped"
	}
	g.mu.Unlock()
	if s.Quarantined != "" {
		s.Role = "quarantined"
	}
	if run == nil {
		return s
	}
	switch run.raft.State() {
	case raft.Leader:
		s.Role = "leader"
	case raft.Candidate:
		s.Role = "candidate"
	case raft.Follower:
		s.Role = "follower"
	}
	switch contact := run.raft.LastContact(); {
	case s.Role == "leader":
		s.Contact = 0
	case !contact.IsZero():
		s.Contact = max(time.Since(contact), 0)
	}
	_, leader := run.raft.LeaderWithID()
	s.Leader = ServerID(leader)
	s.Commit = g.log.syncedUpTo(run.raft.CommitIndex())
	s.Servers = serversOf(run.raft.GetConfiguration().Configuration())
	s.CatchingUp, s.KeptBytes = g.catchingUp(), g.progress.keptBytes.Load()
	return s
}

package raftlog

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/raftlog/internal/flow"

	"github.com/reprise-run/reprise/internal/peer"
)

// Group is a running replica of a Raft group. It is safe for concurrent use. It stays
// usable while a snapshot is installed, although that restarts Raft.
type Group struct {
	id          GroupID
	host        *Host
	log         *groupLog
	machine     *machine
	leadFunc    func(context.Context, *Leadership)
	divergence  *divergence
	crashHint   crashHint
	progress    progress
	heard       heard
	roundTrip   flow.RoundTrip // of its heartbeats
	installs    installs
	elections   atomic.Uint64 // that this replica started
	leaderships atomic.Uint64 // that this replica had
	loggedBytes atomic.Uint64 // of the batches that it has proposed, without the values in files
	damagedAt   atomic.Uint64 // the last applied entry whose data was found damaged; see [Group.dropDamaged]

	// lifecycle (capacity 1) is held while Raft is stopped or started, and while the log is truncated.
	lifecycle chan struct{}

	mu          sync.Mutex // guards the fields below
	current     *raftRun
	closed      bool
	quarantined string
}

func newGroup(h *Host, id GroupID, lead func(context.Context, *Leadership)) (*Group, error) {
	rec, err := readRecord(h.state, id)
	if err != nil {
		return nil, err
	}
	log, err := openGroupLog(h.log, id, rec.applied, h.cfg.LogCacheBytes, h.failed)
	if err == nil {
		err = log.dropTorn()
	}
	if err == nil {
		err = log.claimStored()
	}
	if err != nil {
		return nil, err
	}
	log.faults = h.cfg.Faults
	g := &Group{id: id, host: h, log: log, leadFunc: lead, lifecycle: make(chan struct{}, 1)}
	g.divergence = newDivergence(g)
	if g.machine, err = newMachine(g); err != nil {
		return nil, err
	}
	if g.current, err = startRaft(g); err != nil {
		return nil, err
	}
	g.configurationApplied(g.current.raft.GetConfiguration().Configuration())
	h.ages.begin()
	return g, nil
}

// running returns the current run of Raft, or nil while there is none.
func (g *Group) running() *raftRun {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.current
}

// close stops the replica. It cannot be started again.
func (g *Group) close() {
	g.installs.abort()
	g.lifecycle <- struct{}{}
	defer func() { <-g.lifecycle }()
	g.mu.Lock()
	run := g.current
	g.current, g.closed = nil, true
	g.mu.Unlock()
	if run != nil {
		run.stop()
	}
	g.machine.holdState()() // waits for a sweep
}

func (g *Group) isClosed() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed
}

// Blank reports whether the replica has neither a term nor a log yet.
func (g *Group) Blank() bool {
	g.log.mu.RLock()
	defer g.log.mu.RUnlock()
	return g.log.term == 0 && g.log.held() == 0
}

// Supersede quarantines the replica, because its group was recovered without it. The group
// continues in the lineage of another replica.
func (g *Group) Supersede(by ServerID) {
	g.quarantineWrong(fmt.Sprintf("its group was recovered without it and continues as lineage %s with %s", by.Lineage(), by))
}

// quarantineWrong stops the replica, because its state differs from that of the group.
func (g *Group) quarantineWrong(reason string) {
	g.quarantine(reason, g.log.writeDiverged)
}

// quarantine stops the replica until a leader asks for another one. write makes the reason
// durable, so that the replica does not run after a restart either.
func (g *Group) quarantine(reason string, write func(reason string) error) {
	g.lifecycle <- struct{}{}
	defer func() { <-g.lifecycle }()
	g.mu.Lock()
	run := g.current
	if g.closed || g.quarantined != "" {
		g.mu.Unlock()
		return
	}
	g.current, g.quarantined = nil, reason
	g.mu.Unlock()
	g.host.cfg.Logger.Error("replica quarantined; its group replaces it when it has a leader", "group", g.id, "server", g.log.server, "reason", reason)
	if run != nil {
		run.stop()
	}
	if g.host.failed() {
		return
	}
	if err := write(reason); err != nil {
		g.host.fatal(fmt.Errorf("quarantine replica of group %d: %w", g.id, err))
		return
	}
	g.host.setDamaged(g.id, reason)
}

func (g *Group) isQuarantined() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.quarantined != ""
}

// configurationApplied records in the marks whether this replica is the only voter, and forgets
// replicas that have left the group.
func (g *Group) configurationApplied(c raft.Configuration) {
	if len(c.Servers) == 0 {
		return
	}
	voters, self := 0, false
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			voters++
			self = self || s.ID == raft.ServerID(g.log.server)
		}
	}
	if self {
		g.host.aside.drop(g.id, g.log.server)
	}
	g.host.marks.forget(g.id, func(id ServerID) bool { return !contains(c, id) })
	alone := self && voters == 1
	g.log.unsynced.onlyVoter.Store(alone)
	if k, _ := g.host.marks.get(g.id); k.onlyVoter == alone {
		return
	}
	if err := g.host.marks.update(g.id, func(k *mark) { k.onlyVoter = alone }); err != nil {
		g.host.fatal(err)
	}
}

// ID returns the ID of the group.
func (g *Group) ID() GroupID { return g.id }

// Server returns the ID of this replica.
func (g *Group) Server() ServerID { return g.log.server }

// Server is a member of a group.
type Server struct {
	ID    ServerID `json:"id"`
	Voter bool     `json:"voter"`
}

// Configuration returns the members of the group, as this replica knows them. The newest
// change may not be committed yet. The result is empty while a snapshot is installed.
func (g *Group) Configuration() []Server {
	run := g.running()
	if run == nil {
		return nil
	}
	return serversOf(run.raft.GetConfiguration().Configuration())
}

// AddedAfter reports whether the group has added this replica after an index of the log, as far as
// the replica knows. If that is false, the group counts on nothing that the replica has.
func (g *Group) AddedAfter(index uint64) (bool, error) {
	g.log.mu.RLock()
	snapshot := g.log.snapshot
	g.log.mu.RUnlock()
	if index == 0 {
		return false, nil
	}
	newer, err := g.log.newestConfigurations(index)
	if err != nil {
		return false, fmt.Errorf("read the members of group %d: %w", g.id, err)
	}
	if len(newer) == 0 && snapshot != nil && snapshot.ConfigurationIndex > index {
		newer = append(newer, snapshot.Configuration)
	}
	return len(newer) > 0 && contains(newer[0], g.log.server), nil
}

// Votes reports whether this replica has a vote, as far as it knows.
func (g *Group) Votes() bool {
	return slices.Contains(g.Configuration(), Server{ID: g.log.server, Voter: true})
}

func serversOf(c raft.Configuration) []Server {
	servers := make([]Server, len(c.Servers))
	for i, s := range c.Servers {
		servers[i] = Server{ID: ServerID(s.ID), Voter: s.Suffrage == raft.Voter}
	}
	return servers
}

func configurationOf(servers []ServerID) raft.Configuration {
	var c raft.Configuration
	for _, s := range servers {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(s), Address: raft.ServerAddress(s)})
	}
	return c
}

// voters returns the voters of a configuration.
func voters(c raft.Configuration) []ServerID {
	var ids []ServerID
	for _, s := range c.Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, ServerID(s.ID))
		}
	}
	return ids
}

// contains reports whether a server is in a configuration.
func contains(c raft.Configuration, id ServerID) bool {
	return slices.ContainsFunc(c.Servers, func(s raft.Server) bool { return s.ID == raft.ServerID(id) })
}

// AddNonvoter adds a replica without a vote. It returns when the change is committed. Only
// a leader can change the members; other replicas return ErrNotLeader.
func (g *Group) AddNonvoter(ctx context.Context, id ServerID) error {
	return g.change(ctx, "add", id, func(r *raft.Raft) raft.Future {
		return r.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, g.host.cfg.RequestTimeout)
	})
}

// AddVoter adds a replica with a vote, or gives a vote to a member without one.
func (g *Group) AddVoter(ctx context.Context, id ServerID) error {
	return g.change(ctx, "promote", id, func(r *raft.Raft) raft.Future {
		return r.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, g.host.cfg.RequestTimeout)
	})
}

// DemoteVoter takes the vote of a replica away. The replica stays a member.
func (g *Group) DemoteVoter(ctx context.Context, id ServerID) error {
	return g.change(ctx, "demote", id, func(r *raft.Raft) raft.Future {
		return r.DemoteVoter(raft.ServerID(id), 0, g.host.cfg.RequestTimeout)
	})
}

// RemoveServer removes a replica from the group.
func (g *Group) RemoveServer(ctx context.Context, id ServerID) error {
	return g.change(ctx, "remove", id, func(r *raft.Raft) raft.Future {
		return r.RemoveServer(raft.ServerID(id), 0, g.host.cfg.RequestTimeout)
	})
}

// change sends a request to Raft and waits until it is done, ctx ends or Raft stops.
func (g *Group) change(ctx context.Context, what string, id ServerID, ask func(*raft.Raft) raft.Future) error {
	run := g.running()
	if run == nil {
		return fmt.Errorf("%s %s in group %d: %w", what, id, g.id, ErrNotLeader)
	}
	done := make(chan error, 1)
	run.spawn(func() { done <- releaseOn(ask(run.raft), run.stopped).Error() })
	select {
	case err := <-done:
		switch err {
		case nil:
			return nil
		case raft.ErrNotLeader, raft.ErrLeadershipLost, raft.ErrRaftShutdown:
			err = fmt.Errorf("%w: %w", ErrNotLeader, err)
		}
		return fmt.Errorf("%s %s in group %d: %w", what, id, g.id, err)
	case <-run.stopped:
		return fmt.Errorf("%s %s in group %d: %w", what, id, g.id, ErrNotLeader)
	case <-ctx.Done():
		return fmt.Errorf("%s %s in group %d: %w", what, id, g.id, ctx.Err())
	}
}

// Leader returns the leader, as far as this replica knows, and the replica's term. The
// leader is "" if there is none.
func (g *Group) Leader() (ServerID, uint64) {
	term := g.log.currentTerm()
	run := g.running()
	if run == nil {
		return "", term
	}
	_, id := run.raft.LeaderWithID()
	return ServerID(id), term
}

// State returns a reader of what this replica has applied. Large values need [Host.Values].
func (g *Group) State() pebble.Reader { return g.host.state }

// nodeLost passes the hint that a process is gone to this group.
func (g *Group) nodeLost(n peer.NodeID) { g.crashHint.follow(g, n) }

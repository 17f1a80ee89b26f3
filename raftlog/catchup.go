package raftlog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/raftlog/internal/flow"
)

// A leader keeps the entries that its followers still need, within a budget of disk space
// (docs/internals/decisions/0073). Safety does not depend on that: a follower that lacks deleted entries gets a snapshot.

const (
	// holdPatience is how long the log is kept for a follower that makes no progress.
	holdPatience = 5 * time.Minute
	// stuckAfter is how long a follower may make no progress before people are told.
	stuckAfter = 30 * time.Second
	// diskMargin is the free space that kept entries never take. Below it, a node refuses new work.
	diskMargin = 2 << 30
	// unknownDiskBudget is the default budget on a file system that does not know its space.
	unknownDiskBudget = 16 << 30
)

// CatchUp is what a leader knows of a follower that is far behind.
type CatchUp struct {
	// Stage is "waiting" (for a snapshot), "snapshot" or "log".
	Stage string
	// DoneBytes, LeftBytes and TimeLeft are estimates for the stage. DoneBytes is only known of a snapshot.
	// TimeLeft is 0 if no end is in sight.
	DoneBytes, LeftBytes int64
	TimeLeft             time.Duration
	// Code is set if the follower cannot catch up, and Reason then says why. docs/operate/nodes.md lists the codes.
	Code, Reason string
}

const (
	stageWaiting  = "waiting"
	stageSnapshot = "snapshot"
	stageLog      = "log"
)

// catching is the way of a follower from far behind until it has caught up. Then it is the zero value again.
type catching struct {
	stage     string
	snapshot  uint64 // index of the one that it gets
	doneBytes int64
	forecast  flow.Forecast
	failure   error // of the last snapshot
	failed    time.Time
	broken    int  // snapshots that failed after the follower had accepted them
	outgrown  bool // entries that it needed did not fit into the budget
}

func (c *catching) enter(stage string) {
	if c.stage != stage {
		c.stage, c.doneBytes, c.forecast = stage, 0, flow.Forecast{}
	}
}

func (m match) describe() CatchUp {
	c := CatchUp{Stage: m.stage, DoneBytes: m.doneBytes}
	c.LeftBytes, c.TimeLeft = m.forecast.Left()
	switch silent := time.Since(m.moved) > stuckAfter; {
	case silent && m.stage != stageWaiting:
		c.Code, c.Reason, c.TimeLeft = "no-progress", "it has stopped confirming data; check its node and the network", 0
	case m.outgrown:
		c.Code, c.Reason = "log-budget", "the log that it needed outgrew the leader's disk budget, so it had to start again; "+
			"free space on the leader, or raise --catch-up-disk or --snapshot-rate"
	case m.failure != nil && (silent && time.Since(m.failed) < stuckAfter || m.broken > 1): // else it waits for its turn
		c.Code, c.Reason = "snapshot-fails", m.failure.Error()
	case m.stage == stageLog && m.forecast.Losing():
		c.Code, c.Reason = "too-slow", "the log grows faster than the replica copies it; give it a faster link or disk, or lower the load"
	}
	return c
}

// followers returns the other members of the group, if this replica leads it.
func (g *Group) followers() map[ServerID]match {
	term, run := g.log.currentTerm(), g.running()
	if run == nil || run.raft.State() != raft.Leader {
		return nil
	}
	all := make(map[ServerID]match)
	for _, s := range run.raft.GetConfiguration().Configuration().Servers {
		if id := ServerID(s.ID); id != g.log.server {
			g.progress.update(id, term, func(m *match) { all[id] = *m })
		}
	}
	return all
}

// catchingUp describes the followers that are far behind.
func (g *Group) catchingUp() map[ServerID]CatchUp {
	all := make(map[ServerID]CatchUp)
	for id, m := range g.followers() {
		if m.stage != "" && !g.CaughtUp(id) {
			all[id] = m.describe()
		}
	}
	return all
}

// Copies reports whether a follower is catching up, and might have to start again under another leader.
func (g *Group) Copies() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(g.catchingUp())), func(c CatchUp) bool {
		return c.Code == "" && (c.Stage == stageSnapshot || c.LeftBytes > g.host.cfg.TrailingLogBytes)
	})
}

// needs returns the index after which a follower needs the log, or false if the log is of no use to it. It is 0 for
// a follower that has not answered this leader yet.
func (g *Group) needs(m match) (after uint64, ok bool) {
	if m.stage == stageSnapshot {
		return m.snapshot, g.log.continues(m.snapshot)
	}
	return m.index, m.stage != stageWaiting && time.Since(m.moved) < holdPatience && (m.index == 0 || g.log.continues(m.index))
}

// spare lowers the index up to which the log is about to be deleted, so that followers keep what they need.
func (g *Group) spare(to uint64) uint64 {
	spared := to
	for _, m := range g.followers() {
		after, ok := g.needs(m)
		// For a follower that is only away, a log that is larger than the state is worse than a snapshot.
		if ok && after <= spared && (m.stage != "" || g.log.bytesAfter(after) < g.wholeStateBytes()) {
			spared = max(after, 1) - 1 // Raft reads the entry before those that it sends
		}
	}
	g.log.mu.RLock()
	defer g.log.mu.RUnlock()
	g.progress.keptBytes.Store(g.log.sizes.after(spared) - g.log.sizes.after(to))
	return spared
}

// abandon is the opposite of spare: it notes which followers lose entries that they need.
func (g *Group) abandon(to uint64) uint64 {
	kept := g.progress.keptBytes.Swap(0)
	for id, m := range g.followers() {
		if after, ok := g.needs(m); ok && after < to && m.stage != "" {
			g.progress.update(id, m.term, func(m *match) { m.outgrown = true })
			g.host.cfg.Logger.Warn("the log for a replica outgrew its disk budget", "group", g.id, "server", id, "bytes", kept)
		}
	}
	return to
}

// tendFollowers follows their progress, and deletes kept entries that are no longer needed. If the rest is over the
// budget, the group that keeps most gives up.
func (h *Host) tendFollowers() (err error) {
	groups, kept := h.running(), int64(0)
	for _, g := range groups {
		g.noteBacklogs()
		err = errors.Join(err, g.dropDamaged())
		if g.progress.keptBytes.Load() > 0 {
			err = errors.Join(err, g.truncate())
			kept += g.progress.keptBytes.Load()
		}
	}
	if kept == 0 {
		return err
	}
	budget, budgetErr := h.catchUpBudget(kept)
	if err = errors.Join(err, budgetErr); kept <= budget {
		return err
	}
	most := slices.MaxFunc(groups, func(a, b *Group) int { return cmp.Compare(a.progress.keptBytes.Load(), b.progress.keptBytes.Load()) })
	return errors.Join(err, most.truncateWith(most.abandon))
}

func (g *Group) noteBacklogs() {
	for id, m := range g.followers() {
		if m.stage == "" {
			continue
		}
		left, caughtUp := g.log.bytesAfter(m.index), g.CaughtUp(id)
		g.progress.update(id, m.term, func(m *match) {
			if caughtUp && m.stage != stageSnapshot {
				m.catching = catching{}
			} else if m.stage == stageLog {
				m.forecast.Note(left)
			}
		})
	}
}

// catchUpBudget returns how many bytes all logs may keep for followers, also with an error. They keep some already.
func (h *Host) catchUpBudget(kept int64) (int64, error) {
	disk, err := h.fs.GetDiskUsage(h.cfg.Dir)
	if err == nil {
		room := int64(disk.AvailBytes) + kept - int64(marginOf(disk))
		return min(cmp.Or(h.cfg.CatchUpBytes, room/2), room), nil
	}
	if errors.Is(err, vfs.ErrUnsupported) {
		err = nil
	}
	return cmp.Or(h.cfg.CatchUpBytes, unknownDiskBudget), err
}

func marginOf(disk vfs.DiskUsage) uint64 { return min(diskMargin, disk.TotalBytes/4) }

// wholeStateBytes returns about how much a snapshot has. The values of the log may be garbage, and do not count.
func (g *Group) wholeStateBytes() int64 {
	values := g.host.values.Bytes()[uint32(g.id)] - g.log.bytesAfter(0)
	return g.host.stateBytes(groupStart(g.id), groupEnd(g.id)) + max(values, 0)
}

// stateBytes returns about how much disk space the rows between two keys take.
func (h *Host) stateBytes(from, to []byte) int64 {
	bytes, err := h.state.EstimateDiskUsage(from, to)
	if err != nil && !pebble.IsCorruptionError(err) { // no replica must stop for an estimate
		h.fatal(fmt.Errorf("measure the state store: %w", err))
	}
	return int64(bytes)
}

// continues reports whether the log has all entries after an index.
func (l *groupLog) continues(index uint64) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.first <= index+1
}

func (l *groupLog) bytesAfter(index uint64) int64 {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.sizes.after(index)
}

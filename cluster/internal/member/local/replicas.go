package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Replicas are this node's replicas of Raft groups, and the leaders of the groups that it
// leads. It is safe for concurrent use.
type Replicas struct {
	// Leading must be set before a replica starts.
	Leading Leading

	self     peer.NodeID
	log      *slog.Logger
	data     *DataDir
	host     *raftlog.Host
	members  *Members
	changed  *Broadcast
	stopping func() bool

	starting sync.Mutex // held while a replica is started or removed

	mu      sync.Mutex // guards the fields below, and all replicas
	byGroup map[uint32]*Replica
	retired map[uint32]leader.Stats // counters of leaders that were here, by partition
}

// Leading is what a node does for a group while it leads it.
type Leading struct {
	// Await returns when this node should lead the group, or false if the leadership is over.
	Await func(ctx context.Context, group *raftlog.Group) bool
	// Reconcile moves the group towards the layout, until ctx is done.
	Reconcile func(ctx context.Context, g uint32, group *raftlog.Group)
	// System leads the system group, whose recoveries generation counts, until ctx is done. It calls begun when it
	// takes changes. Only then does the node say that it leads.
	System func(ctx context.Context, log *raftlog.Leadership, generation uint64, begun func()) error
	// NewLeader returns the leader of a partition. It parks the oversized instances.
	NewLeader func(partition uint32, log *raftlog.Leadership, oversized []*leader.OversizedError) *leader.Leader
	// Failed is called if this node has failed to lead a group.
	Failed func(g uint32, err error)
	// Ended is called after the leadership of a group has ended.
	Ended func(g uint32, epoch uint64)
}

// Replica is this node's part of a group.
type Replica struct {
	Group  *raftlog.Group
	Leader *leader.Leader // while this node leads the partition
	Epoch  uint64         // of Leader
	Leads  bool           // this node leads the group
	over   chan struct{}  // closed when the leadership ends; nil before the first one
	// oversized are the instances that the next leader parks. Only lead changes it, and
	// leaderships do not overlap, so lead reads it without the mutex.
	oversized []*leader.OversizedError
}

// NewReplicas returns the replicas of host; none runs yet. It fires changed after a replica or a leader has
// come or gone, and starts no replica while stopping returns true.
func NewReplicas(log *slog.Logger, data *DataDir, host *raftlog.Host, members *Members, changed *Broadcast, stopping func() bool) *Replicas {
	return &Replicas{
		self: members.self, log: log, data: data, host: host, members: members, changed: changed, stopping: stopping,
		byGroup: make(map[uint32]*Replica), retired: make(map[uint32]leader.Stats),
	}
}

// StartAll starts all replicas that are on the disk.
func (rs *Replicas) StartAll() error {
	for _, g := range rs.host.Groups() {
		rs.starting.Lock()
		err := rs.startLocked(uint32(g))
		rs.starting.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// startLocked starts a replica unless it runs. A damaged one stays as it is until the leader of
// its group asks for a replica. Call with starting held.
func (rs *Replicas) startLocked(g uint32) error {
	if rs.Get(g) != nil || rs.stopping() {
		return nil
	}
	group, err := rs.host.Start(raftlog.GroupID(g), func(ctx context.Context, log *raftlog.Leadership) { rs.lead(ctx, g, log) })
	if errors.Is(err, raftlog.ErrDamaged) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("start replica of group %d: %w", g, err)
	}
	rs.mu.Lock()
	rs.byGroup[g] = &Replica{Group: group}
	rs.mu.Unlock()
	rs.changed.Fire()
	return nil
}

// lead runs while this node leads a group.
func (rs *Replicas) lead(ctx context.Context, g uint32, log *raftlog.Leadership) {
	r := rs.await(ctx, g)
	if r == nil || !rs.Leading.Await(ctx, r.Group) {
		return
	}
	rs.log.Info("gained leadership", "group", g, "epoch", log.Epoch())
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { rs.Leading.Reconcile(ctx, g, r.Group) })
	var err error
	if g == layout.SystemGroup {
		err = rs.Leading.System(ctx, log, r.Group.Server().Lineage().Generation(), func() { rs.setLeads(r, true, nil, 0) })
	} else {
		l := rs.Leading.NewLeader(g, log, r.oversized)
		rs.setLeads(r, true, l, log.Epoch())
		err = l.Run(ctx)
	}
	rs.setLeads(r, false, nil, 0)
	failed := ctx.Err() == nil && err != nil && !errors.Is(err, raftlog.ErrLeadershipOver)
	oversized := leader.Oversized(r.oversized, err)
	isNew := len(oversized) > len(r.oversized) // then the next leader should come at once, and parks it
	rs.mu.Lock()
	r.oversized = oversized
	rs.mu.Unlock()
	cancel()
	wg.Wait()
	rs.Leading.Ended(g, log.Epoch())
	if !failed {
		rs.log.Info("lost leadership", "group", g, "epoch", log.Epoch())
		return
	}
	if damage := pebble.ExtractDataCorruptionInfo(err); damage != nil { // Pebble's text lacks the path, and has a line of noise
		err = fmt.Errorf("read %s: %w", damage.Path, damage.Details)
	}
	rs.log.Warn("gave leadership up after an error", "group", g, "epoch", log.Epoch(), "error", err)
	if !isNew {
		rs.Leading.Failed(g, err)
	}
}

// await returns a replica that is being started once it is in the table; nil when ctx is done.
func (rs *Replicas) await(ctx context.Context, g uint32) *Replica {
	for {
		changed := rs.changed.Wait()
		if r := rs.Get(g); r != nil {
			return r
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

func (rs *Replicas) setLeads(r *Replica, leads bool, l *leader.Leader, epoch uint64) {
	rs.mu.Lock()
	if r.Leader != nil {
		g := uint32(r.Group.ID())
		rs.retired[g] = added(rs.retired[g], r.Leader.Stats())
	}
	if leads {
		r.over = make(chan struct{})
	} else if r.Leads {
		close(r.over)
	}
	r.Leads, r.Leader, r.Epoch = leads, l, epoch
	rs.mu.Unlock()
	rs.changed.Fire()
}

// Get returns the replica of a group; nil if none runs here. Read only its Group: the other fields change.
func (rs *Replicas) Get(g uint32) *Replica {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.byGroup[g]
}

// All returns copies of all replicas, by group.
func (rs *Replicas) All() map[uint32]Replica {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	all := make(map[uint32]Replica, len(rs.byGroup))
	for g, r := range rs.byGroup {
		all[g] = *r
	}
	return all
}

// Damaged returns the groups whose replica does not run, each with the reason.
func (rs *Replicas) Damaged() map[raftlog.GroupID]string { return rs.host.Damaged() }

// Leads reports whether this node leads a group.
func (rs *Replicas) Leads(g uint32) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.byGroup[g]
	return r != nil && r.Leads
}

// LeaderOf returns the node that leads a group, as this node's replica knows; "" if it does
// not know or there is none.
func (rs *Replicas) LeaderOf(g uint32) peer.NodeID {
	rs.mu.Lock()
	r := rs.byGroup[g]
	leads := r != nil && r.Leads
	rs.mu.Unlock()
	switch {
	case leads:
		return rs.self
	case r != nil:
		if id, _ := r.Group.Leader(); id != "" {
			return id.Node()
		}
	}
	return ""
}

// Leader returns the leader of a partition and its epoch; nil if it is not on this node.
func (rs *Replicas) Leader(partition uint32) (*leader.Leader, uint64) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if r := rs.byGroup[partition]; r != nil && r.Leader != nil {
		return r.Leader, r.Epoch
	}
	return nil, 0
}

// Leaders returns all leaders on this node.
func (rs *Replicas) Leaders() []*leader.Leader {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	var all []*leader.Leader
	for _, r := range rs.byGroup {
		if r.Leader != nil {
			all = append(all, r.Leader)
		}
	}
	return all
}

// Led returns the partitions that this node leads, in order, and whether one of their leaders is strained.
func (rs *Replicas) Led() (partitions []uint32, strained bool) {
	for p, r := range rs.All() {
		if r.Leader != nil {
			partitions, strained = append(partitions, p), strained || r.Leader.Strained()
		}
	}
	slices.Sort(partitions)
	return partitions, strained
}

// Leaderless returns the groups that know no leader, in order.
func (rs *Replicas) Leaderless() []*raftlog.Group {
	all := rs.All()
	var groups []*raftlog.Group
	for _, g := range slices.Sorted(maps.Keys(all)) {
		group := all[g].Group
		leader, _ := group.Leader()
		// A new replica is not in the configurations of its group until it has got the newest one.
		// It knows nothing about the group before.
		member := slices.ContainsFunc(group.Configuration(), func(s raftlog.Server) bool { return s.ID == group.Server() })
		if leader == "" && member {
			groups = append(groups, group)
		}
	}
	return groups
}

// Stats returns the figures of the leaders on this node, and those of all that have been
// here, by partition.
func (rs *Replicas) Stats() (now, all map[uint32]leader.Stats) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now, all = make(map[uint32]leader.Stats), maps.Clone(rs.retired)
	for p, r := range rs.byGroup {
		if r.Leader != nil {
			now[p] = r.Leader.Stats()
			all[p] = added(all[p], now[p])
		}
	}
	return now, all
}

// added adds the counters of a leader to those of the ones before it.
func added(sum, s leader.Stats) leader.Stats {
	sum.Turns += s.Turns
	sum.Entries += s.Entries
	sum.EntryBytes += s.EntryBytes
	sum.Stored += s.Stored
	sum.Delivered += s.Delivered
	sum.StaleResults += s.StaleResults
	sum.UntakenEvents += s.UntakenEvents
	sum.MismatchedStarts += s.MismatchedStarts
	sum.DroppedEvents += s.DroppedEvents
	sum.LateEpisodes += s.LateEpisodes
	sum.EarlyEpisodes += s.EarlyEpisodes
	sum.EarlyMisses += s.EarlyMisses
	sum.Parked += s.Parked
	sum.Purged += s.Purged
	sum.Expired += s.Expired
	sum.FailedSignals += s.FailedSignals
	sum.Permits += s.Permits
	sum.LimiterHolds += s.LimiterHolds
	sum.StreamItems += s.StreamItems
	sum.StreamRetractions += s.StreamRetractions
	sum.Busy += s.Busy
	return sum
}

// GroupNames names groups for people: "group 3", "groups 0-4, 7".
func GroupNames(ids []uint32) string {
	var parts []string
	for i := 0; i < len(ids); {
		j := i
		for j+1 < len(ids) && ids[j+1] == ids[j]+1 {
			j++
		}
		part := fmt.Sprint(ids[i])
		if j > i {
			part = fmt.Sprintf("%d-%d", ids[i], ids[j])
		}
		parts = append(parts, part)
		i = j + 1
	}
	if len(ids) == 1 {
		return "group " + parts[0]
	}
	return "groups " + strings.Join(parts, ", ")
}

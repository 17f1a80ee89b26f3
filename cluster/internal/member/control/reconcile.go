package control

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// The pace of reconciliation.
const (
	settledPause   = 10 * time.Second
	unsettledPause = 300 * time.Millisecond
	changeTimeout  = 10 * time.Second
	// returnPause is how long a preferred leader must have been alive, and how long this node
	// must have led, before leadership returns to it. Otherwise a node that restarts again and
	// again would move leadership each time.
	returnPause = 3 * time.Second
)

// reconciler moves a group, which this node leads, towards the layout.
type reconciler struct {
	self    peer.NodeID
	log     *slog.Logger
	rpc     *rpc.Endpoint
	layouts *local.Layouts
	members *local.Members
	fitness *Fitness
	changed *local.Broadcast
	tasks   *sync.WaitGroup // of the node

	g     uint32
	group *raftlog.Group
	since time.Time // when this leadership began
	asked map[peer.NodeID]identified
	told  map[peer.NodeID]uint64 // processes that know of the group's recovery
}

// run reconciles the group until ctx is done. It makes one change at a time and looks anew
// after each.
func (r *reconciler) run(ctx context.Context) {
	r.since = time.Now()
	r.asked, r.told = make(map[peer.NodeID]identified), make(map[peer.NodeID]uint64)
	for {
		changed := r.changed.Wait()
		settled, err := r.step(ctx)
		if err != nil && ctx.Err() == nil {
			r.log.Debug("group does not fit the layout yet", "group", r.g, "error", err)
		}
		pause := unsettledPause
		if settled {
			pause = settledPause
		}
		select {
		case <-ctx.Done():
			return
		case <-idle.Of(ctx).After(pause):
		case <-changed:
			// Changes come in bursts, and one step is enough for a whole burst.
			if !chans.Sleep(ctx, unsettledPause/6) {
				return
			}
		}
	}
}

// identified is what a process of a node said about its replica. Another process may have
// another replica.
type identified struct {
	process uint64
	server  raftlog.ServerID
	at      time.Time
}

// step makes at most one change. settled is true if there is nothing to do until
// something changes.
func (r *reconciler) step(ctx context.Context) (settled bool, err error) {
	l := r.layouts.Current()
	if l == nil {
		return false, nil
	}
	want, ok := l.Group(r.g)
	if !ok {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	known, complete := r.identify(ctx, l, want.Replicas)
	complete = r.fence(ctx, l, want.Replicas) && complete
	replicas, ids := r.survey(want, known)
	step, i := l.Next(want, replicas)
	switch step {
	case layout.Nothing:
		if l.IsDrained(r.self) {
			r.fitness.offer(ctx, r.group, "it is drained")
			return false, nil // if no other node can lead, this one goes on
		}
		behind := slices.ContainsFunc(replicas, func(x layout.Replica) bool { return x.Alive && !x.CaughtUp })
		settled, err := r.prefer(ctx, replicas, ids, want.Preferred)
		return settled && complete && !behind, err
	case layout.HandOver:
		return false, r.handOver(ctx, ids[i])
	}
	r.log.Info("changing replicas", "group", r.g, "step", step, "server", ids[i])
	switch step {
	case layout.Add:
		err = r.group.AddNonvoter(ctx, ids[i])
	case layout.Promote:
		err = r.group.AddVoter(ctx, ids[i])
	case layout.Demote:
		err = r.group.DemoteVoter(ctx, ids[i])
	case layout.Remove:
		err = r.remove(ctx, l, ids[i])
	}
	return false, err
}

// survey returns what this leader knows of the members of the group, and of the replicas that
// it can add. known are the replicas of the wanted nodes that answer.
func (r *reconciler) survey(want layout.Placement, known map[peer.NodeID]raftlog.ServerID) (replicas []layout.Replica, ids []raftlog.ServerID) {
	for _, s := range r.group.Configuration() {
		x := layout.Replica{Node: s.ID.Node(), Member: true, Voter: s.Voter}
		if s.ID == r.group.Server() {
			x.Leader, x.Alive, x.CaughtUp = true, true, true
		} else {
			id, isKnown := known[x.Node]
			asked := slices.Contains(want.Replicas, x.Node)
			_, x.Alive = r.members.Get(x.Node)
			x.Lost = isKnown && id != s.ID
			// A follower may get a vote. So its node must still have it: the node may have restarted with
			// an empty disk since the follower had the whole log.
			x.CaughtUp = r.group.CaughtUp(s.ID) && (s.Voter || isKnown || !asked)
			// A node that shall have no replica is not asked for it: the replica may be gone.
			x.Alive = x.Alive && !x.Lost && (x.CaughtUp || asked)
		}
		replicas, ids = append(replicas, x), append(ids, s.ID)
	}
	for _, name := range want.Replicas {
		if id, isKnown := known[name]; isKnown && !slices.Contains(ids, id) {
			replicas, ids = append(replicas, layout.Replica{Node: name, Alive: true}), append(ids, id)
		}
	}
	return replicas, ids
}

// identify asks nodes for their replicas, each process once. complete is false if one that is
// alive has not answered.
func (r *reconciler) identify(ctx context.Context, l *layout.Layout, nodes []peer.NodeID) (map[peer.NodeID]raftlog.ServerID, bool) {
	known, complete := make(map[peer.NodeID]raftlog.ServerID), true
	for _, name := range nodes {
		if name == r.self {
			known[name] = r.group.Server()
			continue
		}
		m, alive := r.members.Get(name)
		if !alive {
			continue // when it comes back, the loop wakes up
		}
		if m.Cluster != l.Cluster {
			complete = false
			continue
		}
		// A replica that does not follow may have been quarantined. Then the node makes another.
		a, ok := r.asked[name]
		if ok && a.process == m.Process && (time.Since(a.at) < settledPause || r.group.CaughtUp(a.server)) {
			known[name] = a.server
			continue
		}
		id, err := local.MethodEnsure.Call(ctx, r.rpc.Briefly(), name, local.ReplicaRequest{Cluster: l.Cluster, Group: r.g, Server: r.group.Server()})
		if err != nil {
			complete = false
			continue
		}
		if !r.ofThisLineage(id, m) {
			complete = false
			continue
		}
		// The member record and the answer may be of different processes. Then the next
		// process is asked again.
		r.asked[name] = identified{m.Process, id, time.Now()}
		known[name] = id
	}
	return known, complete
}

// fence tells the other nodes if the group was recovered, each process once. They may have
// replicas from before the recovery, which could elect a leader among themselves. It reports
// whether all nodes that are alive know.
func (r *reconciler) fence(ctx context.Context, l *layout.Layout, asked []peer.NodeID) (complete bool) {
	if r.group.Server().Lineage() == "" {
		return true
	}
	complete = true
	for _, m := range r.members.Others() {
		if m.Cluster != l.Cluster || slices.Contains(asked, m.Name) || r.told[m.Name] == m.Process {
			continue
		}
		id, err := local.MethodFence.Call(ctx, r.rpc.Briefly(), m.Name, local.ReplicaRequest{Cluster: l.Cluster, Group: r.g, Server: r.group.Server()})
		if err != nil {
			complete = false
			continue
		}
		if id != "" {
			r.ofThisLineage(id, m)
		}
		r.told[m.Name] = m.Process
	}
	return complete
}

// ofThisLineage reports whether a replica belongs to the group's lineage. The group must never
// add one of another lineage: its log may have entries that this group has lost, and lack
// entries that this group has committed.
func (r *reconciler) ofThisLineage(id raftlog.ServerID, m gossip.Member) bool {
	mine := r.group.Server()
	if id.Lineage() == mine.Lineage() {
		return true
	}
	ours, theirs := mine.Lineage().Generation(), id.Lineage().Generation()
	if theirs > ours {
		// This group was given up. Supersede waits until the leadership has ended, and so for
		// this goroutine: it needs one of its own.
		r.tasks.Go(func() { r.group.Supersede(id) })
		return false
	}
	if r.told[m.Name] == m.Process {
		return false
	}
	r.told[m.Name] = m.Process
	if theirs == ours {
		r.log.Error("A GROUP WAS RECOVERED TWICE, from different replicas, and now there are two versions of it. Decide which one to keep, stop the nodes of the other one and move their data directories away",
			"group", r.g, "server", mine, "other", id)
		return false
	}
	r.log.Warn("a node has a replica from before the recovery of the group; the group ignores it. Move the node's data directory away and start the node again: it joins as a new one",
		"group", r.g, "peer", m.Name, "server", id)
	return false
}

// remove takes a replica out of the group and tells its node, if it is there.
func (r *reconciler) remove(ctx context.Context, l *layout.Layout, id raftlog.ServerID) error {
	if err := r.group.RemoveServer(ctx, id); err != nil {
		return err
	}
	after := r.group.Stats().LastIndex
	delete(r.asked, id.Node()) // its next replica is another one
	if _, alive := r.members.Get(id.Node()); alive {
		// If the node does not answer, it finds out later: see [local.Replicas.DropLeftovers].
		_, err := local.MethodDrop.Call(ctx, r.rpc.Briefly(), id.Node(), local.ReplicaRequest{Cluster: l.Cluster, Group: r.g, Server: id, After: after})
		return err
	}
	return nil
}

// prefer gives leadership to the preferred leader, if that has been alive for some time.
func (r *reconciler) prefer(ctx context.Context, replicas []layout.Replica, ids []raftlog.ServerID, preferred peer.NodeID) (settled bool, err error) {
	i := slices.IndexFunc(replicas, func(x layout.Replica) bool { return x.Node == preferred && x.Voter && x.Alive })
	if i < 0 || replicas[i].Leader {
		return true, nil // when it comes back, the loop wakes up
	}
	if m, _ := r.members.Get(preferred); m.Leaving || r.layouts.Current().IsDrained(preferred) {
		return true, nil
	}
	alive, since := r.members.IsAlive(preferred)
	if !alive || time.Since(since) < returnPause || time.Since(r.since) < returnPause || !replicas[i].CaughtUp || r.group.Copies() {
		return false, nil
	}
	if o, err := r.fitness.ask(ctx, preferred, r.g); o.Reason != "" || err != nil {
		return err == nil, err
	}
	return false, r.handOver(ctx, ids[i])
}

func (r *reconciler) handOver(ctx context.Context, to raftlog.ServerID) error {
	r.log.Info("handing leadership over", "group", r.g, "to", to.Node())
	return r.fitness.replicas.Transfer(ctx, r.group, to)
}

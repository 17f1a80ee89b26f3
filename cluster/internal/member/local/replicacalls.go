package local

import (
	"context"
	"fmt"
	"sync"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// The leader of a group asks other nodes to make, to compare and to remove their replicas.
var (
	MethodEnsure = rpc.Declare[ReplicaRequest, raftlog.ServerID]("cluster/ensure-replica", rpc.JSON.AnsweredIn(rpc.Verbatim))
	MethodDrop   = rpc.Declare[ReplicaRequest, rpc.None]("cluster/drop-replica", rpc.JSON)
	MethodFence  = rpc.Declare[ReplicaRequest, raftlog.ServerID]("cluster/fence-replica", rpc.JSON.AnsweredIn(rpc.Verbatim))
)

// ReplicaRequest is the request of these calls.
type ReplicaRequest struct {
	Cluster string
	Group   uint32
	// Server is the leader, which asks. Of MethodDrop: the replica to remove.
	Server raftlog.ServerID
	// After is the end of the log when the replica had been removed from the group.
	After uint64 `json:",omitempty"`
}

// Serve answers these calls.
func (rs *Replicas) Serve(r *rpc.Endpoint) {
	MethodEnsure.Handle(r, rs.handleEnsure)
	MethodDrop.Handle(r, rs.handleDrop)
	MethodFence.Handle(r, rs.handleFence)
}

// handleEnsure makes sure that this node has a replica of a group, and answers with the
// replica's identity.
func (rs *Replicas) handleEnsure(_ context.Context, _ peer.NodeID, req ReplicaRequest) (raftlog.ServerID, error) {
	return rs.ensure(req.Cluster, req.Group, req.Server)
}

func (rs *Replicas) ensure(cluster string, g uint32, by raftlog.ServerID) (raftlog.ServerID, error) {
	switch mine := rs.data.Record().Cluster; {
	case mine == "":
		return "", rpc.ErrNotReady
	case mine != cluster:
		return "", fmt.Errorf("node %s %w", rs.self, layout.ErrOtherCluster)
	}
	rs.starting.Lock()
	defer rs.starting.Unlock()
	id, err := rs.host.CreateIn(raftlog.GroupID(g), by.Lineage())
	if err != nil {
		return "", fmt.Errorf("create replica of group %d: %w", g, err)
	}
	if r := rs.Get(g); r != nil && r.Group.Server() != id {
		rs.forget(g) // it was damaged, and has been replaced
	}
	return id, rs.startLocked(g)
}

// forget removes a replica, which has stopped, from the table.
func (rs *Replicas) forget(g uint32) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.byGroup, g)
}

// supersedeLocked compares this node's replica with the leader of its group. If the group was
// recovered and the replica is older than that, it must not elect a leader any more: it stops
// for good or, if it is blank, is removed. Call with starting held.
func (rs *Replicas) supersedeLocked(g uint32, by raftlog.ServerID) {
	r := rs.Get(g)
	if r == nil || r.Group.Server().Lineage().Generation() >= by.Lineage().Generation() {
		return
	}
	if !r.Group.Blank() {
		r.Group.Supersede(by)
		return
	}
	if err := rs.removeLocked(g); err != nil {
		rs.log.Warn("could not remove a blank replica", "group", g, "error", err)
	}
}

// removeLocked removes a replica. Call with starting held.
func (rs *Replicas) removeLocked(g uint32) error {
	rs.forget(g)
	return rs.host.Remove(raftlog.GroupID(g))
}

// handleFence learns which replica leads a recovered group, and answers with the identity of
// this node's own replica, if it has one.
func (rs *Replicas) handleFence(_ context.Context, _ peer.NodeID, req ReplicaRequest) (raftlog.ServerID, error) {
	rs.starting.Lock()
	defer rs.starting.Unlock()
	if rs.data.Record().Cluster != req.Cluster {
		return "", fmt.Errorf("node %s %w", rs.self, layout.ErrOtherCluster)
	}
	rs.supersedeLocked(req.Group, req.Server)
	if r := rs.Get(req.Group); r != nil {
		return r.Group.Server(), nil
	}
	return "", nil
}

// handleDrop removes a replica that its group has removed.
func (rs *Replicas) handleDrop(_ context.Context, _ peer.NodeID, req ReplicaRequest) (rpc.None, error) {
	rs.starting.Lock()
	defer rs.starting.Unlock()
	r := rs.Get(req.Group)
	if req.Cluster != rs.data.Record().Cluster || r == nil || r.Group.Server() != req.Server {
		return nil, nil
	}
	// The request may be late, and the group may have added the replica again.
	if added, err := r.Group.AddedAfter(req.After); err != nil || added {
		return nil, err
	}
	if err := rs.removeLocked(req.Group); err != nil {
		return nil, fmt.Errorf("remove replica of group %d: %w", req.Group, err)
	}
	rs.log.Info("replica removed", "group", req.Group)
	return nil, nil
}

// HandOver gives away the leadership of every group that this node leads. It returns when
// the leaderships that other nodes took have ended here.
func (rs *Replicas) HandOver(ctx context.Context) {
	var wg sync.WaitGroup
	turn := 0
	for _, r := range rs.All() {
		if !r.Leads {
			continue
		}
		first := turn
		turn++
		wg.Go(func() {
			if !rs.handOverGroup(ctx, r.Group, first) {
				return
			}
			// Raft's leader steps down before the leadership ends: it has yet to store the new
			// term.
			select {
			case <-r.over:
			case <-ctx.Done():
			}
		})
	}
	wg.Wait()
}

// handOverGroup gives a group to one of the other voters that are alive, beginning with the
// one at index first. Drained nodes come last. It reports whether one took it.
func (rs *Replicas) handOverGroup(ctx context.Context, g *raftlog.Group, first int) bool {
	var voters []raftlog.ServerID
	for _, s := range g.Configuration() {
		if m, alive := rs.members.Get(s.ID.Node()); alive && !m.Leaving && s.Voter && s.ID != g.Server() && g.CaughtUp(s.ID) {
			voters = append(voters, s.ID)
		}
	}
	var ready, drained []raftlog.ServerID
	l := rs.data.Record().Layout
	for i := range voters {
		if to := voters[(first+i)%len(voters)]; l != nil && l.IsDrained(to.Node()) {
			drained = append(drained, to)
		} else {
			ready = append(ready, to)
		}
	}
	for _, to := range append(ready, drained...) {
		if ctx.Err() != nil {
			return false
		}
		err := rs.Transfer(ctx, g, to)
		if err == nil {
			return true
		}
		rs.log.Debug("could not hand leadership over", "group", g.ID(), "to", to, "error", err)
	}
	return false
}

// Transfer gives the leadership of a group to another voter. No activity that runs at most once fails because of that.
func (rs *Replicas) Transfer(ctx context.Context, g *raftlog.Group, to raftlog.ServerID) error {
	if l, _ := rs.Leader(uint32(g.ID())); l != nil {
		release := l.HoldAttempts(ctx)
		defer release()
	}
	return g.TransferLeadership(ctx, to)
}

package local

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// leftoverPause is how often a node looks for replicas that their groups have removed.
const leftoverPause = 15 * time.Second

// DropLeftovers deletes replicas that moved to other nodes while this one was away, until ctx is done. A leader tells
// a node only once that it has removed its replica. askAll returns what the nodes say of themselves.
func (rs *Replicas) DropLeftovers(ctx context.Context, layouts *Layouts, askAll func(context.Context) map[peer.NodeID]*NodeInfo) {
	for {
		// A new replica may come before the layout that wants it, so the layout gets time to arrive.
		unwanted := rs.unwanted(layouts.Current())
		select {
		case <-ctx.Done():
			return
		case <-idle.Of(ctx).After(leftoverPause):
		}
		if len(unwanted) == 0 {
			continue
		}
		told := askAll(ctx)
		for g, id := range unwanted {
			if err := rs.dropLeftover(layouts.Current(), g, id, told); err != nil && ctx.Err() == nil {
				rs.log.Warn("could not delete a replica that has moved to other nodes", "group", g, "error", err)
			}
		}
	}
}

// unwanted returns the replicas on the disk that a layout, which may be nil, does not give this node.
func (rs *Replicas) unwanted(l *layout.Layout) map[uint32]raftlog.ServerID {
	if l == nil {
		return nil
	}
	all := make(map[uint32]raftlog.ServerID)
	for _, g := range rs.host.Groups() {
		if want, ok := l.Group(uint32(g)); ok && !slices.Contains(want.Replicas, rs.self) {
			all[uint32(g)] = rs.host.Server(g)
		}
	}
	return all
}

func (rs *Replicas) dropLeftover(l *layout.Layout, g uint32, id raftlog.ServerID, told map[peer.NodeID]*NodeInfo) error {
	rs.starting.Lock()
	defer rs.starting.Unlock()
	if id == "" || rs.unwanted(l)[g] != id {
		return nil
	}
	mine, r := ReplicaInfo{Group: g, Server: id}, rs.Get(g) // a damaged replica does not run
	if r != nil {
		mine.Applied = r.Group.Stats().Applied
	}
	want, _ := l.Group(g)
	applied, ok := replaced(mine, want.Voters(), told)
	if !ok {
		return nil
	}
	if r != nil { // the group may have added it again since the nodes answered
		if added, err := r.Group.AddedAfter(applied); err != nil || added {
			return err
		}
	}
	if err := rs.removeLocked(g); err != nil {
		return err
	}
	rs.log.Info("deleted a replica that has moved to other nodes", "group", g)
	return nil
}

// replaced reports whether a group is complete without a replica, and returns what its leader has applied. Every node
// that shall vote must say that it does, that it has all that the replica has, and that the replica is no member. If the
// group was recovered without the replica, that may have the only copy of some data.
func replaced(old ReplicaInfo, voters []peer.NodeID, told map[peer.NodeID]*NodeInfo) (applied uint64, ok bool) {
	for _, node := range voters {
		info := told[node]
		if info == nil {
			return 0, false
		}
		i := slices.IndexFunc(info.Replicas, func(r ReplicaInfo) bool { return r.Group == old.Group })
		if i < 0 {
			return 0, false
		}
		r := info.Replicas[i]
		votes := slices.Contains(r.Servers, raftlog.Server{ID: r.Server, Voter: true})
		// Another voter would mean that the layout is outdated, and that these nodes need not be a majority.
		others := slices.ContainsFunc(r.Servers, func(s raftlog.Server) bool {
			return s.ID == old.Server || s.Voter && !slices.Contains(voters, s.ID.Node())
		})
		if !votes || others || r.Applied < old.Applied || r.Server.Lineage() != old.Server.Lineage() {
			return 0, false
		}
		if r.Leads {
			applied, ok = r.Applied, true
		}
	}
	return applied, ok
}

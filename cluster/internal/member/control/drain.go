package control

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// A drained node is a mark in the layout.
var methodDrain = rpc.Declare[drainRequest, rpc.None]("cluster/drain", rpc.JSON)

// drainRequest asks the leader of the system group to set or clear the mark.
type drainRequest struct {
	Cluster string
	Node    peer.NodeID
	Undo    bool `json:",omitempty"`
}

// AskToDrain asks the leader of the system group to drain a node, or to undo that.
func (c *Control) AskToDrain(ctx context.Context, to peer.NodeID, cluster string, node peer.NodeID, undo bool) error {
	_, err := methodDrain.Call(ctx, c.cfg.RPC.Briefly(), to, drainRequest{cluster, node, undo})
	return err
}

func (s *System) handleDrain(ctx context.Context, _ peer.NodeID, req drainRequest) (rpc.None, error) {
	if req.Cluster != s.data.Record().Cluster {
		return nil, fmt.Errorf("drain node %s: this node %w", req.Node, layout.ErrOtherCluster)
	}
	refusal := make(chan error, 1) // the change may still run after ctx has ended
	_, err := s.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if req.Undo {
			return l.WithoutDrain(req.Node)
		}
		next, err := l.WithDrain(req.Node)
		if err != nil {
			refusal <- err
			return l
		}
		return next
	})
	select {
	case refused := <-refusal:
		return nil, errors.Join(err, refused)
	default:
		return nil, err
	}
}

// successors returns the replicas to which this node offers a group, the best one first.
func (f *Fitness) successors(group *raftlog.Group) []raftlog.Server {
	g := uint32(group.ID())
	others := slices.DeleteFunc(slices.Clone(group.Configuration()), func(s raftlog.Server) bool { return s.ID.Node() == f.self })
	return rankSuccessors(f.layouts.Current(), g, others, f.reason(g) != "")
}

// rankSuccessors orders the other replicas of a group. Groups begin at different replicas, so that one node does not
// get them all. Drained nodes would hand the group on, and so would a surplus voter that loses its replica. They come
// last, and only if the leader is unfit: they are better than a leader that fails.
func rankSuccessors(l *layout.Layout, g uint32, others []raftlog.Server, unfit bool) []raftlog.Server {
	if l == nil || len(l.Drained) == 0 || len(others) == 0 {
		return others
	}
	want, _ := l.Group(g)
	first, voters := int(g)%len(others), 1
	for _, s := range others {
		if s.Voter {
			voters++
		}
	}
	var preferred, rest, last []raftlog.Server
	for _, s := range slices.Concat(others[first:], others[:first]) {
		switch name := s.ID.Node(); {
		case l.IsDrained(name), voters > len(want.Voters()) && !slices.Contains(want.Voters(), name):
			last = append(last, s)
		case name == want.Preferred:
			preferred = append(preferred, s)
		default:
			rest = append(rest, s)
		}
	}
	if !unfit {
		last = nil
	}
	return slices.Concat(preferred, rest, last)
}

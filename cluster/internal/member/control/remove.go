package control

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// A node is removed in two steps. First the layout forgets it, and the groups move their
// replicas to other nodes, as far as that is possible without losing a majority. If the node
// is alive, it serves its replicas until then. When no group has a replica there any more, it
// ends itself. A dead node learns of its removal when it comes back, and ends in the same way.
var methodRemove = rpc.Declare[removeRequest, rpc.None]("cluster/remove", rpc.JSON)

// ErrRemoved ends a node that was removed, once no group needs its data.
var ErrRemoved = errors.New("this node was removed from its cluster")

// removeRequest asks the leader of the system group to remove a node.
type removeRequest struct {
	Cluster string
	Node    peer.NodeID
}

// AskToRemove asks the leader of the system group to remove a node from the layout.
func (c *Control) AskToRemove(ctx context.Context, to peer.NodeID, cluster string, node peer.NodeID) error {
	_, err := methodRemove.Call(ctx, c.cfg.RPC.Briefly(), to, removeRequest{cluster, node})
	return err
}

// handleRemove removes a node from the layout.
func (s *System) handleRemove(ctx context.Context, _ peer.NodeID, req removeRequest) (rpc.None, error) {
	if req.Cluster != s.data.Record().Cluster {
		return nil, fmt.Errorf("remove node %s: this node %w", req.Node, layout.ErrOtherCluster)
	}
	_, err := s.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if _, known := l.Node(req.Node); !known || len(l.Nodes) == 1 {
			return l // removed meanwhile
		}
		return l.WithoutNode(req.Node)
	})
	return nil, err
}

// leave returns ErrRemoved once no group needs this node, which was removed. Until then, the
// error says which ones do.
func (j *Joiner) leave(ctx context.Context) error {
	needed, err := j.neededBy(ctx)
	if err != nil {
		return err
	}
	if len(needed) > 0 {
		if !j.removed {
			j.log.Warn("this node was removed from its cluster; it ends when other nodes have its replicas", "groups", local.GroupNames(needed))
			j.removed = true
		}
		return errors.New("this node was removed from its cluster, and waits until other nodes have its replicas of " + local.GroupNames(needed))
	}
	return fmt.Errorf("%w, and the cluster does not need its data any more; to join again, start it with an empty data directory", ErrRemoved)
}

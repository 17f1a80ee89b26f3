package control

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

var methodReplace = rpc.Declare[replaceRequest, rpc.None]("cluster/replace", rpc.JSON)

type replaceRequest struct {
	Cluster string
	Node    peer.NodeID
	Checked uint64 // the version of the layout in which the order is safe
}

// AskToReplace asks the leader of the system group to order a node to replace its replicas. Nothing happens if
// there is a newer layout than the checked one, because that may have an order for another node.
func (c *Control) AskToReplace(ctx context.Context, to peer.NodeID, checked *layout.Layout, node peer.NodeID) error {
	_, err := methodReplace.Call(ctx, c.cfg.RPC.Briefly(), to, replaceRequest{checked.Cluster, node, checked.Version})
	return err
}

func (s *System) handleReplace(ctx context.Context, _ peer.NodeID, req replaceRequest) (rpc.None, error) {
	if req.Cluster != s.data.Record().Cluster {
		return nil, fmt.Errorf("this node %w", layout.ErrOtherCluster)
	}
	_, err := s.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if l.Version != req.Checked {
			return l
		}
		return l.WithReplace(req.Node)
	})
	return nil, err
}

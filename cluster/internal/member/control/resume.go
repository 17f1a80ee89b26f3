package control

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

var methodResume = rpc.Declare[resumeRequest, rpc.None]("cluster/resume", rpc.JSON)

// resumeRequest ends the pause of a restored cluster.
type resumeRequest struct {
	Cluster string
	// Done is the node that has committed the end of the pause, and from which the receiver fetches the
	// layout. Empty: the receiver leads the system group, and is asked to commit it.
	Done peer.NodeID `json:",omitempty"`
}

// AskToResume asks the leader of the system group to end the pause of the cluster.
func (c *Control) AskToResume(ctx context.Context, to peer.NodeID, cluster string) error {
	_, err := methodResume.Call(ctx, c.cfg.RPC.Briefly(), to, resumeRequest{Cluster: cluster})
	return err
}

// TellResumed returns when a node has learned from the node done that the pause is over.
func (c *Control) TellResumed(ctx context.Context, to, done peer.NodeID, cluster string) error {
	_, err := methodResume.Call(ctx, c.cfg.RPC.Briefly(), to, resumeRequest{cluster, done})
	return err
}

func (c *Control) handleResume(ctx context.Context, _ peer.NodeID, req resumeRequest) (rpc.None, error) {
	if req.Cluster != c.cfg.Data.Record().Cluster {
		return nil, fmt.Errorf("this node %w", layout.ErrOtherCluster)
	}
	if req.Done != "" {
		return nil, c.Joiner.FetchLayout(ctx, req.Done)
	}
	_, err := c.System.Change(ctx, (*layout.Layout).Resumed)
	return nil, err
}

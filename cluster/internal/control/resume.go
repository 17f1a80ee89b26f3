package control

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

const methodResume = peer.Method("cluster/resume")

// resumeRequest ends the pause of a restored cluster.
type resumeRequest struct {
	Cluster string
	// Done is the node that has committed the end of the pause, and from which the receiver fetches the
	// layout. Empty: the receiver leads the system group, and is asked to commit it.
	Done peer.NodeID `json:",omitempty"`
}

// AskToResume asks the leader of the system group to end the pause of the cluster.
func (c *Control) AskToResume(ctx context.Context, to peer.NodeID, cluster string) error {
	_, err := route.Ask(ctx, c.cfg.RPC, to, methodResume, route.MustJSON(resumeRequest{Cluster: cluster}))
	return err
}

// TellResumed returns when a node has learned from the node done that the pause is over.
func (c *Control) TellResumed(ctx context.Context, to, done peer.NodeID, cluster string) error {
	_, err := route.Ask(ctx, c.cfg.RPC, to, methodResume, route.MustJSON(resumeRequest{cluster, done}))
	return err
}

func (c *Control) handleResume(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	var req resumeRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("decode request to resume: %w", err)
	}
	if req.Cluster != c.cfg.Data.Record().Cluster {
		return nil, fmt.Errorf("this node %w", layout.ErrOtherCluster)
	}
	if req.Done != "" {
		return nil, c.Joiner.FetchLayout(ctx, req.Done)
	}
	_, err := c.System.Change(ctx, (*layout.Layout).Resumed)
	return nil, err
}

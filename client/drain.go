package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/chans"
)

// drainPause is how long [Client.DrainNode] waits between two questions.
const drainPause = 500 * time.Millisecond

// DrainNode gives a node no new work, and waits until its work has ended. A node that is down has none. The node
// stays drained if ctx ends first, and after restarts, until [Client.UndoDrain] or [Client.RemoveNode].
//
// If waiting is not nil, it is called whenever [Node].DrainWaitsFor changes and is not empty.
//
// Errors: [ErrNoNode]; [ErrRefused] if no other node could take over, or if somebody undoes the drain meanwhile.
func (c *Client) DrainNode(ctx context.Context, name string, waiting func(reasons []string)) error {
	drained, err := Do(ctx, c, api.DrainNode, api.NodeName{Node: name})
	if err != nil {
		return err
	}
	var last []string
	for {
		d, err := c.Cluster(ctx)
		if err != nil {
			return fmt.Errorf("wait for the drain of %s: %w", name, err)
		}
		switch i := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Name == name }); {
		case d.Layout < drained.Layout: // this node has not heard of the drain
		case i < 0:
			return fmt.Errorf("wait for the drain of %s: %w: it was removed", name, ErrNoNode)
		case !d.Nodes[i].Drained:
			return fmt.Errorf("wait for the drain of %s: %w: somebody has undone it", name, ErrRefused)
		case len(d.Nodes[i].DrainWaitsFor) == 0:
			return nil
		case waiting != nil && !slices.Equal(last, d.Nodes[i].DrainWaitsFor):
			last = d.Nodes[i].DrainWaitsFor
			waiting(slices.Clone(last))
		}
		if !chans.Sleep(ctx, drainPause) {
			return fmt.Errorf("wait for the drain of %s: %w", name, ctx.Err())
		}
	}
}

// BeginDrain is [Client.DrainNode] without the wait. [Client.Cluster] shows what the node still does.
func (c *Client) BeginDrain(ctx context.Context, name string) error {
	_, err := Do(ctx, c, api.DrainNode, api.NodeName{Node: name})
	return err
}

// UndoDrain gives a drained node work again. It changes nothing if the node is not drained. Error: [ErrNoNode].
func (c *Client) UndoDrain(ctx context.Context, name string) error {
	_, err := Do(ctx, c, api.UndoDrain, api.NodeName{Node: name})
	return err
}

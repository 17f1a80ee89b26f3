package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// CompactNode removes from the disk of a node what was deleted before the call. That can take minutes, and
// the node works on meanwhile. Call it for every node: each has copies of other partitions.
//
// A running backup keeps old files until it ends. The call waits for a copy to a new replica that is in progress.
// If such a copy began during the call, call it again.
func (c *Client) CompactNode(ctx context.Context, name string) (Compacted, error) {
	what := c.general("compact-node", "compact %s", name)
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewCompactServiceClient, reprisev1.CompactServiceClient.CompactNode, &reprisev1.CompactNodeRequest{Node: name})
	return Compacted{Before: m.GetBytesBefore(), After: m.GetBytesAfter()}, err
}

package cluster

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/partition/leader"
)

// Rewind lets an instance that has failed run on from before its failure. It returns when that is
// committed. Errors: [ErrNeedsUpgrade], and those of [leader.Leader.Rewind].
func (n *Node) Rewind(ctx context.Context, req leader.RewindRequest) error {
	_, err := route.Rewind.Invoke(ctx, n.router, req)
	return err
}

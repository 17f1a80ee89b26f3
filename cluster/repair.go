package cluster

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/partition/leader"
)

// RetryNow lets the next attempt of an activity begin now. It returns when that is committed.
// Errors: [ErrNeedsUpgrade], and those of [leader.Leader.RetryNow].
func (n *Node) RetryNow(ctx context.Context, req leader.RetryNowRequest) error {
	_, err := route.RetryNow.Invoke(ctx, n.router, req)
	return err
}

// Resolve ends a pending activity by hand. It returns when that is committed. Errors:
// [ErrNeedsUpgrade], and those of [leader.Leader.Resolve].
func (n *Node) Resolve(ctx context.Context, req leader.ResolveRequest) error {
	_, err := route.Resolve.Invoke(ctx, n.router, req)
	return err
}

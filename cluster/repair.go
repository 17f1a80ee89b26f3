package cluster

import (
	"context"

	"github.com/reprise-run/reprise/partition/leader"
)

// RetryNow lets the next attempt of an activity begin now. It returns when that is committed.
// Errors: [ErrNeedsUpgrade], and those of [leader.Leader.RetryNow].
func (n *Node) RetryNow(ctx context.Context, req leader.RetryNowRequest) error {
	_, err := invoke(ctx, n.router, retryNowRequest, req)
	return err
}

// Resolve ends a pending activity by hand. It returns when that is committed. Errors:
// [ErrNeedsUpgrade], and those of [leader.Leader.Resolve].
func (n *Node) Resolve(ctx context.Context, req leader.ResolveRequest) error {
	_, err := invoke(ctx, n.router, resolveRequest, req)
	return err
}

var (
	retryNowRequest = request[leader.RetryNowRequest, struct{}]{
		method:   "activity/retry",
		feature:  "a retry by hand",
		instance: func(q leader.RetryNowRequest) leader.InstanceRef { return q.Activity.Instance },
		identity: func(q *leader.RetryNowRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.RetryNowRequest) (struct{}, error) {
			return struct{}{}, l.RetryNow(ctx, q)
		},
	}
	resolveRequest = request[leader.ResolveRequest, struct{}]{
		method:   "activity/resolve",
		feature:  "a result by hand",
		instance: func(q leader.ResolveRequest) leader.InstanceRef { return q.Activity.Instance },
		identity: func(q *leader.ResolveRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.ResolveRequest) (struct{}, error) {
			return struct{}{}, l.Resolve(ctx, q)
		},
	}
)

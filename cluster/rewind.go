package cluster

import (
	"context"

	"github.com/reprise-run/reprise/partition/leader"
)

// Rewind lets an instance that has failed run on from before its failure. It returns when that is
// committed. Errors: [ErrNeedsUpgrade], and those of [leader.Leader.Rewind].
func (n *Node) Rewind(ctx context.Context, req leader.RewindRequest) error {
	_, err := invoke(ctx, n.router, rewindRequest, req)
	return err
}

var rewindRequest = request[leader.RewindRequest, struct{}]{
	method:   "instance/rewind",
	feature:  "a rewind",
	instance: func(q leader.RewindRequest) leader.InstanceRef { return q.Instance },
	identity: func(q *leader.RewindRequest) *leader.RequestIdentity { return &q.Identity },
	call: func(l *leader.Leader, ctx context.Context, q leader.RewindRequest) (struct{}, error) {
		return struct{}{}, l.Rewind(ctx, q)
	},
}

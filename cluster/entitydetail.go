package cluster

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// DescribeEntity reads an entity with what waits for it. An entity that was never used is not an error.
func (n *Node) DescribeEntity(ctx context.Context, ref leader.InstanceRef) (history.EntityDetail, error) {
	if n.layouts.AtLevel(layout.ConsoleLevel) {
		return route.EntityDetail.Invoke(ctx, n.router, ref)
	}
	e, err := n.Entity(ctx, leader.EntityStatusRequest{Entity: ref, State: true})
	return history.EntityDetail{
		ID: ref.ID, Exists: e.Exists, State: e.State, Modified: e.Modified, LockedBy: e.LockedBy, QueueLength: int64(e.Backlog), Incomplete: true,
	}, err
}

package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/partition/leader"
)

// createPause is the time between two attempts to create a cluster.
const createPause = 100 * time.Millisecond

// Creation is the result of [Admin.CreateCluster].
type Creation struct {
	// ClusterID is empty if there is no cluster yet. Then WaitsFor says why.
	ClusterID string
	WaitsFor  string
	// Proposed is set if this call has begun the creation. The nodes finish it by themselves.
	Proposed bool
}

// CreateCluster makes nodes that only join create a cluster. It waits until at least so many have met, and all
// addresses to join have answered. If this node, or one that it sees, belongs to a cluster, it returns that
// one and changes nothing. When ctx is done, the error is that of ctx, and the result says what is missing.
func (ad *Admin) CreateCluster(ctx context.Context, nodes int) (c Creation, err error) {
	if nodes < 1 {
		return c, fmt.Errorf("%w: a cluster of %d nodes; it needs at least one", leader.ErrInvalid, nodes)
	}
	for {
		if id := ad.control.Bootstrap.Existing(); id != "" {
			return Creation{ClusterID: id, Proposed: c.Proposed}, nil
		}
		switch err := ad.control.Bootstrap.Create(ctx, nodes); {
		case err == nil:
			c.Proposed, c.WaitsFor = true, "the nodes are creating the cluster"
			ad.wakeFollow()
		case ctx.Err() == nil || c.WaitsFor == "":
			c.WaitsFor = err.Error()
		}
		select {
		case <-time.After(createPause):
		case <-ctx.Done():
			return c, fmt.Errorf("create the cluster: %w; %s", ctx.Err(), c.WaitsFor)
		case <-ad.ctx.Done():
			return c, fmt.Errorf("%w: node is stopping", rpc.ErrUnavailable)
		}
	}
}

package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
)

// createPause is the time between two attempts to create a cluster.
const createPause = 100 * time.Millisecond

// CreateCluster makes nodes that only join create a cluster. It waits until at least so many have met, and all
// addresses to join have answered. If this node, or one that it sees, belongs to a cluster, it returns that
// one and changes nothing. When ctx is done, the error is that of ctx, and the result says what is missing.
func (ad *Admin) CreateCluster(ctx context.Context, nodes int) (c api.Creation, err error) {
	if nodes < 1 {
		return c, fmt.Errorf("%w: a cluster of %d nodes; it needs at least one", api.ErrInvalid, nodes)
	}
	for {
		if id := ad.control.Bootstrap.Existing(); id != "" {
			return api.Creation{ClusterID: id, Created: c.Created}, nil
		}
		switch err := ad.control.Bootstrap.Create(ctx, nodes); {
		case err == nil:
			c.Created, c.WaitsFor = true, "the nodes are creating the cluster"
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

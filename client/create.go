package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/chans"
)

// createPause is the time between two calls that ask for a cluster. The node waits, too.
const createPause = 100 * time.Millisecond

// CreateCluster makes nodes that only join create a cluster, and returns when it exists. It waits until at
// least so many nodes have met, and all addresses that they join have answered. Give the number of all
// nodes. If the nodes have a cluster, it changes nothing and succeeds. Created is false then, or if an answer was lost.
//
// If ctx has a deadline, it also waits for the first node to answer. It calls waiting, which may be nil,
// whenever it waits for something else than before.
func (c *Client) CreateCluster(ctx context.Context, nodes int, waiting func(reason string)) (done Creation, _ error) {
	_, limited := ctx.Deadline()
	for last := ""; ; {
		now, err := Do(ctx, c, api.CreateCluster, api.CreateClusterParams{Nodes: nodes})
		done = Creation{ClusterID: now.ClusterID, Created: done.Created || now.Created}
		reason := now.WaitsFor
		switch {
		case done.ClusterID != "":
			return done, nil
		case ctx.Err() != nil && last != "":
			return Creation{}, fmt.Errorf("create cluster: %w; %s", context.Cause(ctx), last)
		case err == nil:
		case limited && ctx.Err() == nil && errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrTLS):
			reason = err.Error()
		default:
			return Creation{}, err
		}
		if reason != last && waiting != nil {
			waiting(reason)
		}
		last = reason
		chans.Sleep(ctx, createPause)
	}
}

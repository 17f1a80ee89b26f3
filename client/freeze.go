package client

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/chans"
)

// ErrFrozen: the cluster is frozen, or about to be; see [Client.FreezeCluster]. Try again later: the client does not
// wait by itself. Nothing was done, unless the call changes several instances. It is also [ErrUnavailable].
var ErrFrozen error = &api.Error{Code: api.CodeFrozen, Message: "the cluster is frozen", Err: ErrUnavailable}

// freezePause is how long [Client.AwaitFreeze] waits between two questions.
const freezePause = 200 * time.Millisecond

// FreezeCluster brings the cluster to a standstill, and waits for that. The cluster refuses changes with [ErrFrozen],
// lets running activities end, and starts none. A backup then has all that the cluster has done.
//
// The freeze goes on if ctx ends first. It lasts until [Client.ThawCluster], also through restarts.
// Error: [ErrRefused] if somebody thaws the cluster meanwhile.
func (c *Client) FreezeCluster(ctx context.Context) error {
	version, err := c.BeginFreeze(ctx)
	if err != nil {
		return err
	}
	return c.AwaitFreeze(ctx, version, nil)
}

// BeginFreeze is [Client.FreezeCluster] without the wait. It returns the version of a layout that has the freeze.
func (c *Client) BeginFreeze(ctx context.Context) (version uint64, err error) {
	begun, err := Do(ctx, c, api.FreezeCluster, api.None{})
	return begun.Layout, err
}

// AwaitFreeze waits until the cluster stands still. version is from [Client.BeginFreeze]. If waiting is not nil, it
// is called again and again with some of the work that has not ended.
func (c *Client) AwaitFreeze(ctx context.Context, version uint64, waiting func(reasons []string)) error {
	for {
		freeze, err := Do(ctx, c, api.DescribeFreeze, api.LayoutVersion{Layout: version})
		if len(freeze.WaitsFor) == 0 {
			return err
		}
		if waiting != nil {
			waiting(freeze.WaitsFor)
		}
		if !chans.Sleep(ctx, freezePause) {
			return fmt.Errorf("wait for the freeze: %s: %w", freeze.WaitsFor[0], ctx.Err())
		}
	}
}

// ThawCluster ends a freeze, also one that is not complete. It changes nothing if there is none.
// Never thaw a cluster whose work a restored one has taken over.
func (c *Client) ThawCluster(ctx context.Context) error {
	_, err := Do(ctx, c, api.ThawCluster, api.None{})
	return err
}

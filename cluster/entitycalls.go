package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/cluster/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxRedatedCalls is how often a call gets a new time because the partition finds it too old.
const maxRedatedCalls = 5

// CallEntity runs an operation of an entity, and returns its outcome. The request is repeated until there is one, but
// the operation runs only once. A request without an identity gets one. Errors: [ErrNeedsUpgrade], [ErrUnavailable],
// and those of [leader.Leader.Call].
func (n *Node) CallEntity(ctx context.Context, req leader.CallRequest) (history.OperationResult, error) {
	if err := n.needsRolloutLevel("a call of an entity by a client"); err != nil {
		return history.OperationResult{}, err
	}
	if req.Identity.ID != "" {
		return route.Call.Await(ctx, n.router, req)
	}
	req.Identity = leader.RequestIdentity{ID: rand.Text(), Sent: time.Now()}
	for redated := 0; ; redated++ {
		result, err := route.Call.Await(ctx, n.router, req)
		expired, ok := errors.AsType[*leader.ExpiredError](err) // only if no try was executed
		if !ok || redated == maxRedatedCalls {
			return result, err
		}
		req.Identity.Sent = expired.Clock
	}
}

// needsRolloutLevel returns an error unless all nodes are known to have [layout.RolloutLevel].
func (n *Node) needsRolloutLevel(what string) error {
	if n.layouts.Current() == nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	return n.layouts.NeedsLevel(layout.RolloutLevel, what)
}

package cluster

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Send sends an event or an update to the open run of an instance, or to a new one. An update must have an identity.
// Errors: [ErrNeedsUpgrade], and those of [leader.Leader.Send].
func (n *Node) Send(ctx context.Context, req leader.SendRequest) (leader.SendAnswer, error) {
	if err := n.awaitEffectsLevel(ctx, "a start with a message"); err != nil {
		return leader.SendAnswer{}, err
	}
	if err := n.admitQueued(ctx, &req.Start); err != nil {
		return leader.SendAnswer{}, err
	}
	send, hub := route.Send.Invoke, req.Start.Instance.Hub
	if req.Update {
		send = route.SendUpdate.Await
	}
	if n.layouts.Hub(hub).Limits.LimitStarts() { // a message for an open run must not use up a start
		req.Start.Refusal = &leader.LimitError{Limit: "the start is not admitted yet"}
		if a, err := send(ctx, n.router, req); !errors.Is(err, leader.ErrHubLimit) {
			return a, err
		}
	}
	req.Start.Refusal = n.admission.check(ctx, hub)
	return send(ctx, n.router, req)
}

// awaitEffectsLevel waits for the layout, and returns an error unless the cluster has [history.EffectsLevel].
func (n *Node) awaitEffectsLevel(ctx context.Context, what string) error {
	if err := n.router.AwaitLayout(ctx); err != nil {
		return err
	}
	return n.layouts.NeedsLevel(history.EffectsLevel, what)
}

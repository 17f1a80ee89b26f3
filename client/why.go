package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/api/wire"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

// Why says why an orchestration or an entity does not move, and what to do about it. It follows the cause
// across sub-orchestrations, entities and locks. Any node can answer, also if the partition of the instance
// has no leader. The error is [ErrNotFound] if there is no such orchestration.
func (c *Client) Why(ctx context.Context, id history.InstanceID) (why.Answer, error) {
	what := c.reads(id, "why", "explain %q", id)
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewWhyServiceClient, reprisev1.WhyServiceClient.Why, &reprisev1.WhyRequest{InstanceId: string(id)})
	return wire.Why(m), err
}

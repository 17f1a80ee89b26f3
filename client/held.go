package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// RetryHeld gives an orchestration or an entity a try that is held because its code may end the process. The code
// runs a few seconds later. If it ends a process again, it is held again. The error is [ErrStale] if the instance is
// not held.
func (c *Client) RetryHeld(ctx context.Context, id history.InstanceID) error {
	_, err := Do(ctx, c, api.RetryActivity, api.TaskParams{ID: id})
	return err
}

// FailHeldOperation lets the next operation of an entity fail without running it, so that the ones behind it
// can run. The state stays as it is. The error is [ErrStale] unless the entity is held, or no code runs that operation.
//
// An operation that has crashed its process may have had effects outside of the entity, so its caller gets
// ErrOutcomeUnknown. A signal is kept among the failed signals. To give the caller a result instead, use
// "reprise resolve ENTITY --result JSON".
func (c *Client) FailHeldOperation(ctx context.Context, entity history.InstanceID, failure error) error {
	return ResolveFailed(ctx, c, entity, history.NoID, failure)
}

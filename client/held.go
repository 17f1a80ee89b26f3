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

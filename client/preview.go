package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Preview says what a change would do to an orchestration now, or a purge to an entity. It changes nothing, and
// needs only the role read. An event needs no name yet.
//
// If the change is not possible, would change nothing, or needs another role, the preview has a refusal; that is
// not an error. The error is [ErrNotFound] if there is no such instance.
//
// For a rewind, the preview lists the activities that run again, also in children, and marks those that may have
// acted. It runs no code, so it cannot tell whether activities that began after the first failure will be called
// again.
//
// A preview reserves nothing. The instance can move on before you act, and a limit of the task hub can still refuse
// the change.
func (c *Client) Preview(ctx context.Context, id history.InstanceID, change Change) (history.Preview, error) {
	return Do(ctx, c, api.PreviewChange, api.PreviewParams{ID: id, Change: change})
}

// PreviewRetry is like [Client.Preview] for [Client.RetryNow].
func (c *Client) PreviewRetry(ctx context.Context, id history.InstanceID, task int32) (history.Preview, error) {
	return Do(ctx, c, api.PreviewRetry, api.TaskParams{ID: id, Task: &task})
}

// Refusals says why, for each of [history.JobActions] that is not possible for an orchestration. A restart means
// one under the same ID. Refusals looks only at the status and the caller's role, so [Client.Preview] may refuse
// more. The error is [ErrNotFound] if there is no such orchestration.
func (c *Client) Refusals(ctx context.Context, id history.InstanceID) (map[history.Action]string, error) {
	refusals, err := Do(ctx, c, api.GetRefusals, api.OneInstance{ID: id})
	return refusals.ByAction, err
}

package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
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
	change = change.WithDefaults()
	what := c.reads(id, "preview", "preview %s of %q", change.Action, id)
	what.long = change.Action == history.Rewind || change.Recursive // it reads a tree
	req := &reprisev1.PreviewChangeRequest{InstanceId: string(id), Change: wire.FromChange(change)}
	m, err := ask(ctx, c, what, reprisev1.NewPreviewServiceClient, reprisev1.PreviewServiceClient.PreviewChange, req)
	return wire.Preview(m), err
}

// PreviewFork is like [Client.Preview] for [Client.ForkWith].
func (c *Client) PreviewFork(ctx context.Context, id history.InstanceID, event int, o ForkOptions) (history.Preview, error) {
	what := c.reads(id, "preview", "preview fork of %q", id)
	what.long = true // it reads the whole history
	req := &reprisev1.ForkInstanceRequest{InstanceId: string(id), Event: int64(event), NewInstanceId: string(o.ID), Undone: string(o.Undone)}
	m, err := ask(ctx, c, what, reprisev1.NewPreviewServiceClient, reprisev1.PreviewServiceClient.PreviewFork, req)
	return wire.Preview(m), err
}

// PreviewRetry is like [Client.Preview] for [Client.RetryNow].
func (c *Client) PreviewRetry(ctx context.Context, id history.InstanceID, task int32) (history.Preview, error) {
	what := c.reads(id, "preview", "preview retry of %q", id)
	req := &reprisev1.PreviewRetryRequest{InstanceId: string(id), TaskId: task}
	m, err := ask(ctx, c, what, reprisev1.NewPreviewServiceClient, reprisev1.PreviewServiceClient.PreviewRetry, req)
	return wire.Preview(m), err
}

// Refusals says why, for each of [history.JobActions] that is not possible for an orchestration. A restart means
// one under the same ID. Refusals looks only at the status and the caller's role, so [Client.Preview] may refuse
// more. The error is [ErrNotFound] if there is no such orchestration.
func (c *Client) Refusals(ctx context.Context, id history.InstanceID) (map[history.Action]string, error) {
	what := c.reads(id, "preview", "check the actions for %q", id)
	m, err := ask(ctx, c, what, reprisev1.NewPreviewServiceClient, reprisev1.PreviewServiceClient.GetRefusals, &reprisev1.GetRefusalsRequest{InstanceId: string(id)})
	if err != nil {
		return nil, err
	}
	all := make(map[history.Action]string)
	for action, text := range m.GetRefusals() {
		all[history.Action(action)] = text
	}
	return all, nil
}

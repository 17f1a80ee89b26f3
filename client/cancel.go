package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// CancelOption configures [Cancel].
type CancelOption func(*reprisev1.CancelInstanceRequest)

// Reason says why, in at most [history.MaxReasonBytes]. The orchestrator can read it.
func Reason(text string) CancelOption {
	return func(r *reprisev1.CancelInstanceRequest) { r.Reason = text }
}

// Cancel asks an orchestration to end. It returns when the request is committed, not when
// the orchestration has ended.
//
// The waits of the orchestrator, and of its sub-orchestrations, return a
// reprise.CanceledError. The code can then clean up. An instance whose code has not begun
// ends at once. An instance that has ended stays as it is, and that is not an error. The
// error is [ErrNotFound] if there is no such instance.
//
// [Client.Terminate] ends an instance without running its code.
//
// Only the first request counts. A running activity finds its reason in context.Cause. Activities on Microsoft's SDKs
// learn of the cancellation only when they send a heartbeat.
func Cancel(ctx context.Context, c *Client, id history.InstanceID, opts ...CancelOption) error {
	req := &reprisev1.CancelInstanceRequest{InstanceId: string(id)}
	for _, opt := range opts {
		opt(req)
	}
	what := c.changes(id, "cancel", "cancel %q", id)
	_, err := ask(ctx, c, what, reprisev1.NewCancelServiceClient, reprisev1.CancelServiceClient.CancelInstance, req)
	return err
}

// Cancel asks the orchestration to end; see the function [Cancel].
func (h Handle[Out]) Cancel(ctx context.Context, opts ...CancelOption) error {
	return Cancel(ctx, h.client, h.id, opts...)
}

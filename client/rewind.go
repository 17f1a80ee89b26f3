package client

import (
	"context"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Rewind lets an orchestration that has failed run on from before its failure. Results stay. The
// activities that failed run again, once, and so do sub-orchestrations. It returns when that is
// committed, not when the orchestration has ended. The reason is for people: the history shows it.
//
// The error is [ErrRefused] if the instance has not failed, if it failed in a critical section, or if a saga
// has undone steps; see [Client.RewindWith]. It is [ErrNotFound] if there is no such instance.
func (c *Client) Rewind(ctx context.Context, id history.InstanceID, reason string) error {
	return c.RewindWith(ctx, id, RewindOptions{Reason: reason})
}

// RewindOptions are the options of [Client.RewindWith].
type RewindOptions struct {
	Reason string
	// Undone says what happens to steps that a saga has undone, also in sub-orchestrations. [Client.Preview] lists them.
	Undone history.Undone
	// Guard makes the rewind guarded, as it always is for runs of edition 2, and has your decisions.
	Guard *history.Guard
}

// RewindWith is [Client.Rewind] with a choice for undone steps, and with decisions. An instance that still claims its
// steps after a guarded rewind gets the decisions, and is tried again. [Client.Preview] has the plan, also of a refusal.
// With a guard, the error is [ErrNotSupported] below format level 7.
func (c *Client) RewindWith(ctx context.Context, id history.InstanceID, o RewindOptions) error {
	if err := c.checkGuard(ctx, o.Guard); err != nil {
		return err
	}
	if err := c.checkRedo(ctx, id, o.Undone); err != nil {
		return err
	}
	req := &durabletask.RewindInstanceRequest{InstanceId: string(id), Reason: wire.FromText(o.Reason), Undone: string(o.Undone), Guard: wire.FromGuard(o.Guard)}
	what := c.changes(id, "rewind", "rewind %q", id)
	_, err := ask(ctx, c, what, durabletask.NewTaskHubSidecarServiceClient, durabletask.TaskHubSidecarServiceClient.RewindInstance, req)
	return err
}

// checkGuard fails if any node may be of a release that would ignore the guard.
func (c *Client) checkGuard(ctx context.Context, g *history.Guard) error {
	if g == nil {
		return nil
	}
	return c.needsLevel(ctx, history.EditionLevel, "a guarded rewind")
}

// checkRedo fails if the node is of a release that would ignore the choice, and keep the undone steps. Such a node
// refuses the preview.
func (c *Client) checkRedo(ctx context.Context, id history.InstanceID, choice history.Undone) (err error) {
	if choice.Choice() == history.RedoUndone {
		_, err = c.Preview(ctx, id, Change{Action: history.Rewind, Undone: choice})
	}
	return err
}

// Rewind lets the instance run on from before its failure; see [Client.Rewind].
func (h Handle[Out]) Rewind(ctx context.Context, reason string) error {
	return h.client.Rewind(ctx, h.id, reason)
}

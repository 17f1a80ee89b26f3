package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Rewind lets an orchestration that has failed run on from before its failure. Results stay. The
// activities that failed run again, once, and so do sub-orchestrations. It returns when that is
// committed, not when the orchestration has ended. The reason is for people: the history shows it.
//
// The run parks before it would repeat or replace a step that has acted, and waits for your decision.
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
	// Guard has your decisions, and the step to which the run goes back. Nil means that there are none. With a step,
	// the run may have any status, and the step runs again even if it has succeeded.
	Guard *history.Guard
}

// RewindWith is [Client.Rewind] with a choice for undone steps, and with decisions. An instance that still claims its
// steps after a rewind gets the decisions, and is tried again. [Client.Preview] has the plan, also of a refusal.
func (c *Client) RewindWith(ctx context.Context, id history.InstanceID, o RewindOptions) error {
	_, err := Do(ctx, c, api.Rewind, api.RewindParams{ID: id, Reason: o.Reason, Undone: o.Undone, Guard: o.Guard})
	return err
}

// Rewind lets the instance run on from before its failure; see [Client.Rewind].
func (h Handle[Out]) Rewind(ctx context.Context, reason string) error {
	return h.client.Rewind(ctx, h.id, reason)
}

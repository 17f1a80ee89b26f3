package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Suspend keeps the code of an instance from running until [Client.Resume]. When it returns, the
// instance decides nothing any more. Everything that arrives is kept: events, updates, results of
// activities, timers that become due, and a cancellation. Attempts of activities that run go on, but no
// other one begins. Queries are answered.
//
// The sub-orchestrations that it waits for stop a moment later, at any depth, unless [WithoutChildren] is given.
// Detached orchestrations run on. During an upgrade from release 0.6, all sub-orchestrations do.
//
// The reason may be empty; people see it in the status and in the history. It is no error if the
// instance has ended, or is suspended already. If that is only with an ancestor, it gets a suspension of its
// own. The error is [ErrNotFound] if there is no such instance.
//
// A termination works at once. A cancellation or a timeout of the run waits for Resume, because only the code can
// clean up; if the code has not begun, the instance ends at once. ScheduleToClose of its activities keeps counting.
func (c *Client) Suspend(ctx context.Context, id history.InstanceID, reason string, opts ...FamilyOption) error {
	_, err := Do(ctx, c, api.Suspend, api.SuspendParams{ID: id, Reason: reason, WithoutChildren: !coversChildren(opts)})
	return err
}

// Resume lets the code of a suspended instance run again. It gets everything that has arrived
// meanwhile, in that order. An instance that is not suspended stays as it is, and that is not an
// error. The error is [ErrNotFound] if there is no such instance.
//
// Resume ends only the instance's own suspension, also for the sub-orchestrations that this covers. Each
// instance waits until no suspension covers it. The error is [ErrRefused] if only that of an ancestor does.
func (c *Client) Resume(ctx context.Context, id history.InstanceID, reason string) error {
	_, err := Do(ctx, c, api.Resume, api.ReasonParams{ID: id, Reason: reason})
	return err
}

// RestartOption configures [Client.Restart].
type RestartOption func(*api.RestartParams)

// AllowRepeats accepts that a restart repeats steps that may have had their effect.
func AllowRepeats() RestartOption { return func(p *api.RestartParams) { p.AllowRepeats = true } }

// AsNew restarts an instance under another ID, and leaves the old one as it is, live or ended. If
// the ID is empty, the node chooses one, and a further restart or fork of the instance needs [AllowRepeats].
func AsNew(id history.InstanceID) RestartOption {
	return func(p *api.RestartParams) { p.NewID, p.RandomID = id, id == "" }
}

// Restart starts an instance again: with the same name, version, input, tags and timeout, and without
// a parent. It returns the ID of the new instance when the start is committed. If the instance has
// continued as new, the input is that of its last execution.
//
// All steps run again, with new idempotency keys. If one may have acted, also in a child, or if the instance has not
// ended, the error is [ErrRefused] without [AllowRepeats]. [Client.Preview] shows the plan.
//
// The new instance replaces the old one, which stays readable as an earlier execution; see [Client.StatusOf].
// [AsNew] leaves the old one as it is. The new instance gets none of its messages: send them again,
// with their old message IDs or new ones.
// The error is [ErrRefused] if the instance has not ended and would be replaced, [ErrExists] if
// the ID of AsNew is in use, and [ErrNotFound] if there is no such instance.
func (c *Client) Restart(ctx context.Context, id history.InstanceID, opts ...RestartOption) (history.InstanceID, error) {
	p := api.RestartParams{ID: id}
	for _, opt := range opts {
		opt(&p)
	}
	started, err := Do(ctx, c, api.Restart, p)
	return started.ID, err
}

// Suspend suspends the instance; see [Client.Suspend].
func (h Handle[Out]) Suspend(ctx context.Context, reason string, opts ...FamilyOption) error {
	return h.client.Suspend(ctx, h.id, reason, opts...)
}

// Resume resumes the instance; see [Client.Resume].
func (h Handle[Out]) Resume(ctx context.Context, reason string) error {
	return h.client.Resume(ctx, h.id, reason)
}

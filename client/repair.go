package client

import (
	"context"
	"fmt"
	"time"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// RetryNow lets the next attempt of a pending activity begin now, and not after its back-off. It
// returns when that is committed.
//
// task is the number of the activity: the ID of its TaskScheduled event, which "reprise history"
// prints after #. The error is [ErrStale] if the activity is not in a back-off; its text says what
// the activity does instead.
func (c *Client) RetryNow(ctx context.Context, id history.InstanceID, task int32) error {
	_, err := Do(ctx, c, api.RetryActivity, api.TaskParams{ID: id, Task: &task})
	return err
}

// Resolve gives a pending activity a result by hand, as if its function had returned it. It returns
// when that is committed. See [Client.RetryNow] for task.
//
// The activity may wait for anything: a node, its next attempt, or completion by its token. If an
// attempt runs, its context is canceled and its result is ignored. The error is [ErrStale] if the
// activity is not pending.
func Resolve[T any](ctx context.Context, c *Client, id history.InstanceID, task int32, result T) error {
	ctx = noteRaw[T](ctx)
	payload, err := c.encode(result, "result of an activity")
	if err != nil {
		return err
	}
	return c.Resolve(ctx, id, task, payload)
}

// ResolveFailed is like [Resolve], but the activity fails. The failure is final: there is no other
// attempt. If an attempt may still have its effect, the failure is also [reprise.ErrOutcomeUnknown].
//
// With the ID of an entity and the task [history.NoID], its next operation fails without running, if that is held or no
// code runs it. The state stays as it is.
func ResolveFailed(ctx context.Context, c *Client, id history.InstanceID, task int32, failure error) error {
	if failure == nil {
		return fmt.Errorf("resolve activity %d of %q: %w: the error is nil", task, id, ErrInvalid)
	}
	return c.ResolveFailed(ctx, id, task, reprise.FailureOf(c.config.codec, failure))
}

// Resolve is like the function [Resolve], with an encoded result.
func (c *Client) Resolve(ctx context.Context, id history.InstanceID, task int32, result history.Payload) error {
	_, err := Do(ctx, c, api.ResolveActivity, api.ResolveParams{TaskParams: api.TaskParams{ID: id, Task: &task}, Result: api.Value(result), NoResult: result == nil})
	return err
}

// ResolveFailed is like the function [ResolveFailed], with an encoded failure.
func (c *Client) ResolveFailed(ctx context.Context, id history.InstanceID, task int32, failure *history.Failure) error {
	_, err := Do(ctx, c, api.ResolveActivity, api.ResolveParams{TaskParams: api.TaskParams{ID: id, Task: &task}, Failure: failure})
	return err
}

// LetFail lets an orchestration fail that is parked for a panic, or because one of Microsoft's SDKs has found that
// its code does not fit the history. Its code runs again and is not parked, so its sagas undo their
// steps. If an update handler has panicked, only that update fails. If id is that of an entity, only
// the operation fails that has panicked.
//
// LetFail returns when the request is committed. The error is [ErrStale] if the instance is not parked for one
// of these reasons.
func (c *Client) LetFail(ctx context.Context, id history.InstanceID) error {
	_, err := Do(ctx, c, api.LetFail, api.AnyInstance{ID: id})
	return err
}

// DismissChecks says that a person has dealt with the steps in [Instance].ToCheck, of an open or an ended run. Pass
// [history.LastListed] of the steps that you have seen: those that were listed later stay. The zero time is [ErrInvalid].
//
// The earlier executions that were kept for these steps are deleted. If no step is left, retention treats the run like
// any other.
func (c *Client) DismissChecks(ctx context.Context, id history.InstanceID, until time.Time) error {
	return c.dismiss(ctx, id, history.UnhandledCheck, until)
}

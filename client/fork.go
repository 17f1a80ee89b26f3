package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Forked is what [Client.ForkWith] has started.
type Forked = api.Forked

// ForkOptions are the options of [Client.ForkWith].
type ForkOptions struct {
	ID history.InstanceID // of the fork; empty: the node chooses one
	// Undone says what happens to steps that a saga has undone after the event. To redo them, the fork begins before
	// the first of their results.
	Undone history.Undone
	// Guard names the first step that runs again. The event must then be 0.
	Guard *history.Guard
}

// ForkWith starts a new orchestration that begins with the history of another one, up to the event with the
// given position, and runs on from there with the present code. [Client.History] says which position an
// event has. It returns when that is committed.
//
// The effects are real: activities, timers and sub-orchestrations for which the other orchestration waited
// there start again. The fork is refused if it may repeat or undo a step of the other one, or if that has not ended. To
// accept that, set [ForkOptions].Undone to history.Undone("").AllowRepeats(). [Client.Preview] shows the plan, and
// needs only the role read. The other orchestration stays as it is.
//
// A fork begins between two steps of the code. If the event is within a step, the fork begins before that,
// and [Forked].Event says where. The error is [ErrExists] if the ID of the fork is in use, [ErrRefused] without that
// consent or if a fork cannot begin there, for example in a critical section, and [ErrNotFound] if there is no such
// orchestration.
//
// A fork relates to its original like this:
//
//   - o.InstanceID returns the ID of the original during the copied events, and that of the fork afterwards. New IDs
//     differ from those of the original. IDs that the code has kept in variables still name the original and its
//     children, so events that the fork sends to them arrive there.
//   - If steps use an idempotency key of your own, such as an order number, services cannot tell the two apart. The
//     two then share all such steps, wherever the fork begins.
//   - The fork has the version of the original, lists its releases, and has empty streams. It runs even if the original was suspended.
//   - The codec must still decode the old history, but it may write with a new key.
//   - The fork follows the clock of its own partition. If clocks were wrong, o.Now may jump back.
//   - A rewind of the fork goes back no further than to where the fork began.
//   - Only the current execution can be forked, and the copied history can have at most 32 MiB as stored.
func (c *Client) ForkWith(ctx context.Context, id history.InstanceID, event int, o ForkOptions) (Forked, error) {
	return Do(ctx, c, api.Fork, api.ForkParams{ID: id, Event: int64(event), NewID: o.ID, Undone: o.Undone, Guard: o.Guard})
}

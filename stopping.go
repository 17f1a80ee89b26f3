package reprise

import "context"

// ErrStopping is returned by an activity that gives its attempt back, because its node is [Stopping]. Another
// node repeats the attempt with the newest [Progress]. That needs no [Retry], and uses up none. An activity with
// [AtMostOnce] is not repeated: it fails with [ErrOutcomeUnknown]. On a node that is not stopping, ErrStopping
// is an ordinary error.
var ErrStopping = NewError("reprise.stopping", "the node is stopping")

type stoppingKey struct{}

// Stopping returns a channel that is closed when the node or Go worker of an activity begins a planned stop.
// ctx stays valid: the stop waits for its activities, 15 seconds by default. An activity that needs longer can save its
// progress with [Heartbeat], and return [ErrStopping].
//
// The channel is never closed in a [Local] activity, or if ctx is not the context of an activity.
func Stopping(ctx context.Context) <-chan struct{} {
	stopping, _ := ctx.Value(stoppingKey{}).(<-chan struct{})
	return stopping
}

// ContextWithStopping returns a context from which [Stopping] returns stopping. Use it to test an activity
// function without a node.
func ContextWithStopping(ctx context.Context, stopping <-chan struct{}) context.Context {
	return context.WithValue(ctx, stoppingKey{}, stopping)
}

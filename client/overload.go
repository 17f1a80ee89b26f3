package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/reason"
)

// ErrOverloaded: the cluster had more work than it could take, for as long as the call could wait. Nothing
// was done. The error is an *[OverloadedError], which says when to try again. It is also [ErrUnavailable],
// and the error of the context if that has ended. A refused read is only ErrUnavailable, because it may
// follow a change, as in [Client.Execute].
var ErrOverloaded error = &api.Error{Code: api.CodeOverloaded, Message: "the cluster is overloaded", Err: ErrUnavailable}

// OverloadedError is an [ErrOverloaded] that says when a new try may succeed.
type OverloadedError struct {
	RetryAfter time.Duration
	err        error
}

func (e *OverloadedError) Error() string {
	return fmt.Sprintf("%v; nothing was done; try again in %v", e.err, e.RetryAfter)
}

func (e *OverloadedError) Unwrap() error { return e.err }

// WithOverloadWait limits how long a call waits while an overloaded cluster refuses it. With 0, it fails
// at once with [ErrOverloaded]. By default a call waits until the deadline of its context, or for 10 seconds
// if there is none. [WithPatience] limits that, too. Only this option and the context limit a call that
// waits for an instance, such as [Client.Wait] and [Client.Watch].
//
// Calls that wait in this way may reach the cluster in another order than they were made.
func WithOverloadWait(d time.Duration) Option { return func(c *config) { c.overloadWait = &d } }

// defaultRetryAfter is when to try again if an overloaded node does not say it.
const defaultRetryAfter = 100 * time.Millisecond

// refusal is what an overloaded node has answered.
type refusal struct {
	reason     string // for people; it may be empty
	retryAfter time.Duration
}

func newRefusal(e *api.Error, trailer metadata.MD) *refusal {
	r := &refusal{retryAfter: cmp.Or(e.RetryAfter, defaultRetryAfter)}
	// The beginning of the message is about one call, and the throttle gives the reason to others.
	if why := trailer.Get(api.OverloadKey); len(why) > 0 {
		r.reason = why[0]
	} else {
		r.reason = reason.ReadOverload(e.Message)
	}
	return r
}

// waitingTime is the time in which a call may wait for an overloaded cluster.
type waitingTime struct{ began, end time.Time }

// halfway returns when half of the time is over.
func (w waitingTime) halfway() time.Time { return w.began.Add(w.end.Sub(w.began) / 2) }

// lastChance returns until when another attempt may begin. The deadline could cut a later one, and then
// the caller would not know the outcome.
func (w waitingTime) lastChance() time.Time {
	return w.end.Add(-min(w.end.Sub(w.began)/4, time.Second))
}

// unlimitedWait is longer than any process runs.
const unlimitedWait = 100 * 365 * 24 * time.Hour

// newWaitingTime returns the time for a call that begins to wait now.
func (c *config) newWaitingTime(ctx context.Context, operation string) waitingTime {
	now, limit := time.Now(), c.patience
	switch {
	case c.overloadWait != nil:
		limit = *c.overloadWait
	case operation == "wait", operation == "watch", operation == "read-stream": // a node has room for a limited number of them, also without load
		limit = unlimitedWait
	}
	deadline, ok := ctx.Deadline()
	if ok && (c.overloadWait == nil && !c.patienceSet || deadline.Sub(now) < limit) {
		return waitingTime{now, deadline}
	}
	return waitingTime{now, now.Add(limit)}
}

// backOff closes the throttle of a call that was refused.
func (r *repetition) backOff(why *refusal) {
	r.nodes.throttles.refused(r.throttleKey(), why)
	if r.identity { // mostly the leader refuses, so it comes first again; a wait may find room at another node
		r.candidates = nil
	}
}

// awaitThrottle waits until the next attempt may begin, if the cluster refuses calls of this kind.
func (r *repetition) awaitThrottle(ctx context.Context) error {
	throttles := &r.nodes.throttles
	if throttles.count.Load() == 0 {
		return nil
	}
	throttle := throttles.find(r.throttleKey())
	if throttle == nil {
		return nil
	}
	w := throttle.join(r.timeToWait(ctx))
	if w == nil || r.await(ctx, w.passed) {
		return nil
	}
	return r.overloaded(ctx, throttle.leave(w))
}

// throttleKey returns the kind of the call.
func (r *repetition) throttleKey() throttleKey {
	key := throttleKey{hub: r.config.hub, operation: r.info.Operation, name: r.info.Name, partition: r.nodes.partitionOf(r.slot)}
	switch {
	case r.info.Message != "": // mostly for an open run, which a backlog of starts does not refuse
		key.operation = "start with a message"
	case r.scheduled:
		key.operation = "scheduled start"
	case key.operation == "execute":
		key.operation = "start"
	case key.operation == "query": // one instance can have too many
		key.name = string(r.info.Instance)
	case r.info.Instance.IsEntity():
		key.name, _ = r.info.Instance.Entity()
	}
	return key
}

func (r *repetition) timeToWait(ctx context.Context) waitingTime {
	if r.waiting.began.IsZero() {
		r.waiting = r.config.newWaitingTime(ctx, r.info.Operation)
	}
	return r.waiting
}

// await waits for ready. It returns false if the call cannot wait that long.
func (r *repetition) await(ctx context.Context, ready <-chan struct{}) bool {
	var over <-chan time.Time
	// At the deadline, the error must be that of the context.
	if deadline, _ := ctx.Deadline(); !deadline.Equal(r.timeToWait(ctx).end) {
		timer := time.NewTimer(time.Until(r.waiting.end))
		defer timer.Stop()
		over = timer.C
	}
	select {
	case <-ready:
	case <-r.nodes.ctx.Done(): // the next attempt reports that the client is closed
	case <-over:
		return false
	case <-ctx.Done():
	}
	r.since = r.config.now() // the cluster is reachable
	return ctx.Err() == nil
}

// overloaded returns the error of a call that cannot wait any longer.
func (r *repetition) overloaded(ctx context.Context, why *refusal) error {
	text := ErrOverloaded.Error()
	if why.reason != "" {
		text += " (" + why.reason + ")"
	}
	whole := r.identity && !r.unsure
	err := error(&callError{text, ErrUnavailable})
	if whole {
		err = &api.Error{Code: api.CodeOverloaded, Message: text, RetryAfter: why.retryAfter, Err: ErrOverloaded}
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	switch {
	case whole:
		err = &OverloadedError{why.retryAfter, err}
	case r.identity:
		err = fmt.Errorf("%w; an earlier attempt may have taken effect", err)
	}
	return fmt.Errorf("%s: %w", r.what, err)
}

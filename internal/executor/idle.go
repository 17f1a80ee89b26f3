package executor

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/contract"
)

// A function that shows no sign of life for too long has its context canceled; see [contract.FirstIdleLimit]. Unlike a
// timeout, that does not end the attempt: the function gets a context below that of the attempt. So a late success
// counts, and nothing is repeated before the function has returned.

// idleError is the cause of such a context. Its value is the limit.
type idleError time.Duration

func (e idleError) Error() string {
	return fmt.Sprintf("the activity showed no sign of life for %v; if it needs longer, send heartbeats or give it a Timeout", time.Duration(e))
}

// run calls the function of the attempt.
func (t *attempt) run(fn reprise.ActivityFunc, input history.Payload) (history.Payload, *history.Failure) {
	switch {
	case t.task.IdleLimit <= 0:
		return fn(t.ctx, input)
	case t.local:
		return t.runLocal(fn, input)
	}
	return t.runWatched(fn, input, t.task.IdleLimit)
}

// runLocal repeats a function that was interrupted. The leader does not know of a local attempt, so it cannot.
func (t *attempt) runLocal(fn reprise.ActivityFunc, input history.Payload) (history.Payload, *history.Failure) {
	for {
		before := t.interruptions
		result, failure := t.runWatched(fn, input, contract.IdleLimit(before))
		if t.interruptions == before || !isError(failure) || t.ctx.Err() != nil {
			return result, failure
		}
		t.pulse.dropItems()
	}
}

// runWatched calls the function once, and counts it if that was interrupted.
func (t *attempt) runWatched(fn reprise.ActivityFunc, input history.Payload, limit time.Duration) (history.Payload, *history.Failure) {
	ctx, cancel := context.WithCancelCause(attemptmarks.Again(t.ctx)) // a repeated function does its steps again
	t.pulse.watch(limit, time.AfterFunc(limit, func() {
		if cancel(idleError(limit)); context.Cause(ctx) == idleError(limit) {
			t.activities.options.Logger.Warn("canceled the context of an activity that showed no sign of life", "activity", t.task.Name,
				"taskhub", string(t.task.Attempt.Hub), "instance", string(t.task.Attempt.Instance), "task", t.task.Attempt.TaskID, "limit", limit)
		}
	}))
	defer func() {
		t.pulse.watch(0, nil)
		if _, interrupted := context.Cause(ctx).(idleError); interrupted {
			t.interruptions++
		}
	}()
	return fn(ctx, input)
}

// afterInterruption adapts the result of an attempt whose function was interrupted. Any error may stem from that, so
// it is no answer of a service.
func (t *attempt) afterInterruption(result *contract.ActivityResult) {
	switch {
	case result.Failure == nil:
	case t.local || t.late:
		failure := *result.Failure
		failure.MayHaveActed = true
		result.Failure = &failure
	default:
		result.Failure, result.Lost, result.Idle = nil, true, true
	}
}

func isError(f *history.Failure) bool { return f != nil && f.Type != history.FailurePending }

package executor

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/partition/leader"
)

// failureUnbound is the type of the failure if this node has no function for an activity.
const failureUnbound = "unbound"

// Activities runs the activities of a registry. It has no limit for how many run at the same
// time. It is safe for concurrent use.
type Activities struct {
	registry  *reprise.Registry
	options   Options
	panics    panicLog
	abandoned atomic.Int64
	batch     batch.Runner
}

// NewActivities returns an executor for the activities of a registry.
func NewActivities(registry *reprise.Registry, options Options) *Activities {
	options.fill()
	return &Activities{registry: registry, options: options, panics: panicLog{log: options.Logger, places: make(map[string]bool)}}
}

// Names returns the sorted names of the activities.
func (a *Activities) Names() []string { return a.registry.Activities() }

// Abandoned returns how many functions still run although their attempt has ended. Such
// functions ignore their context.
func (a *Activities) Abandoned() int { return int(a.abandoned.Load()) }

// Start starts one attempt, and does not block. It calls beat for each heartbeat of the function; nil means a
// heartbeat without progress. It calls ended once, with the outcome. Both are called from other goroutines.
//
// The failure has type [history.FailurePanic] after a panic, [history.FailureTimeout] after
// the timeout of the attempt, and [history.FailureCanceled] if ctx is done. In the last two
// cases the attempt does not wait for the function, which should return because its context has
// ended. Then returned is closed when it has; otherwise it is nil.
func (a *Activities) Start(ctx context.Context, task leader.ActivityTask, beat func(history.Payload), ended func(_ leader.ActivityResult, returned <-chan struct{})) {
	a.batch.Go(func() { a.attempt(ctx, task, beat, ended) })
}

// Run is like Start, but waits for the outcome. The function gets a goroutine of its own, with the caller's labels.
func (a *Activities) Run(ctx context.Context, task leader.ActivityTask, beat func(history.Payload)) (result leader.ActivityResult, returned <-chan struct{}) {
	done := make(chan struct{})
	go func() {
		batch.GrowStack()
		a.attempt(ctx, task, beat, func(r leader.ActivityResult, late <-chan struct{}) {
			result, returned = r, late
			close(done)
		})
	}()
	<-done
	return result, returned
}

// attempt runs the function on the calling goroutine.
func (a *Activities) attempt(ctx context.Context, task leader.ActivityTask, beat func(history.Payload), ended func(leader.ActivityResult, <-chan struct{})) {
	ctx = reprise.ContextWithAttempt(ctx, reprise.AttemptInfo{
		Key:    task.Key,
		Fence:  task.Attempt.Fence,
		Number: task.Number, TaskHub: task.Attempt.Hub, Instance: task.Attempt.Instance, Execution: task.Attempt.Execution,
		Name: task.Name, Node: a.options.Node, Trace: task.Trace, Tags: task.Tags,
		TaskID: task.Attempt.TaskID,
	})
	began := time.Now()
	ctx, pulse := a.feel(ctx, task, beat)
	ctx, cancel := limited(ctx, task.Timeout)
	end := func(o activityOutcome, returned <-chan struct{}) {
		result := leader.ActivityResult{Attempt: task.Attempt, Node: a.options.Node, Result: o.result, Failure: o.failure, Ran: time.Since(began)}
		if progress := pulse.end(); o.failure != nil {
			result.Progress = progress
		}
		if o.failure != nil && o.failure.Type == history.FailurePending {
			result.Failure, result.Pending = nil, true
		}
		cancel()
		ended(result, returned)
	}
	returned := make(chan struct{})
	inTime := context.AfterFunc(ctx, func() {
		a.abandoned.Add(1)
		end(activityOutcome{failure: endedEarly(ctx, task)}, returned)
		<-returned
		a.abandoned.Add(-1)
	})
	a.call(ctx, task, func(o activityOutcome) {
		if !inTime() {
			close(returned)
			return
		}
		a.panics.add(task, o.failure)
		if o.failure != nil && ctx.Err() != nil {
			o.failure = endedEarly(ctx, task) // the end of its context is the reason
		}
		end(o, nil)
	})
}

func limited(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, timeout, errAttemptTimeout)
}

var errAttemptTimeout = errors.New("attempt timed out")

type activityOutcome struct {
	result  history.Payload
	failure *history.Failure
}

// call runs the function and reports exactly one outcome, even if the function panics or calls
// runtime.Goexit.
func (a *Activities) call(ctx context.Context, task leader.ActivityTask, ended func(activityOutcome)) {
	fn, ok := a.registry.Activity(task.Name)
	if !ok {
		ended(activityOutcome{failure: &history.Failure{Type: failureUnbound, Message: fmt.Sprintf("this node has no code for activity %q", task.Name)}})
		return
	}
	o := activityOutcome{failure: &history.Failure{Type: history.FailurePanic, Message: "the activity called runtime.Goexit"}}
	defer func() {
		if v := recover(); v != nil {
			f := &history.Failure{Type: history.FailurePanic, Message: fmt.Sprint(v), Stack: engine.PanicStack()}
			o = activityOutcome{failure: f.Bounded()}
		}
		ended(o)
	}()
	result, failure := fn(ctx, task.Input)
	o = activityOutcome{result, failure}
}

// endedEarly returns the failure of an attempt whose context ended.
func endedEarly(ctx context.Context, task leader.ActivityTask) *history.Failure {
	typ, code, how := history.FailureTimeout, reprise.ErrTimeout.ErrorCode(), ""
	switch context.Cause(ctx) {
	case errAttemptTimeout:
		how = fmt.Sprintf("took longer than %v", task.Timeout)
	case errSilent:
		how = fmt.Sprintf("sent no heartbeat for longer than %v", task.Options.HeartbeatTimeout)
	default:
		typ, code, how = history.FailureCanceled, reprise.ErrCanceled.ErrorCode(), "was canceled"
	}
	return &history.Failure{Type: typ, Code: code, Message: fmt.Sprintf("attempt %d of activity %q %s", task.Number, task.Name, how)}
}

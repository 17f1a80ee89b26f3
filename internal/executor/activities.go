package executor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/fairclock"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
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
	// codecWaits says why attempts wait for the codec, by [CodecWaitKey].
	codecWaits sync.Map
}

// NewActivities returns an executor for the activities of a registry.
func NewActivities(registry *reprise.Registry, options Options) *Activities {
	options.fill()
	return &Activities{registry: registry, options: options, panics: panicLog{log: options.Logger, codec: registry.Codec(), places: make(map[string]bool)}}
}

// Names returns the sorted names of the activities.
func (a *Activities) Names() []string { return a.registry.Activities() }

// function returns the code for an attempt. Whoever sends one for the function of all other names has found no better.
func (a *Activities) function(name string) (reprise.ActivityFunc, bool) {
	if fn, ok := a.registry.Activity(name); ok {
		return fn, true
	}
	return a.registry.Activity(reprise.OtherActivities)
}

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
// After [contract.AskToEnd], it does wait, and the attempt's time limits apply no more. It also waits
// for a function that has exceeded the task's IdleLimit.
func (a *Activities) Start(ctx context.Context, task contract.ActivityTask, beat func(history.Payload), ended func(_ contract.ActivityResult, returned <-chan struct{})) {
	t := a.newAttempt(task)
	a.batch.Go(func() {
		t.begin(ctx, beat)
		inTime := context.AfterFunc(t.ctx, func() { ended(t.afterContext()) })
		defer func() { // also after runtime.Goexit
			if inTime() {
				ended(t.finish(), nil)
			}
		}()
		t.call()
	})
}

// Run is like Start, but waits for the outcome. The function gets a goroutine of its own, with the caller's labels.
func (a *Activities) Run(ctx context.Context, task contract.ActivityTask, beat func(history.Payload)) (_ contract.ActivityResult, returned <-chan struct{}) {
	t := a.newAttempt(task)
	t.start(ctx, beat)
	return t.await()
}

// attempt is one call of an activity's function. It ends with either finish or abandon.
type attempt struct {
	activities *Activities
	task       contract.ActivityTask // without its input
	input      history.Payload       // until the function gets it: it needs only the decoded value
	began      time.Time
	ctx        context.Context
	cancel     context.CancelFunc
	pulse      *pulse
	local      bool

	returned chan struct{} // closed when the function has returned, and the fields below are set
	outcome  activityOutcome
	late     bool // ctx had ended by then
	// interruptions counts the calls of the function that were idle for too long.
	interruptions int
}

func (a *Activities) newAttempt(task contract.ActivityTask) *attempt {
	t := &attempt{activities: a, task: task, input: task.Input}
	t.task.Input = nil
	return t
}

// start calls the function on a goroutine of its own.
func (t *attempt) start(ctx context.Context, beat func(history.Payload)) {
	t.begin(ctx, beat)
	go func() {
		batch.GrowStack()
		t.call()
	}()
}

func (t *attempt) begin(ctx context.Context, beat func(history.Payload)) {
	task := &t.task
	ctx = reprise.ContextWithAttempt(ctx, reprise.AttemptInfo{
		Key:    task.Key,
		Fence:  task.Attempt.Fence,
		Number: task.Number, TaskHub: task.Attempt.Hub, Instance: task.Attempt.Instance, Execution: task.Attempt.Execution,
		Name: task.Name, Node: t.activities.options.Node, Trace: task.Trace, Tags: task.Tags,
		TaskID: task.Attempt.TaskID,
	})
	t.began, t.returned = time.Now(), make(chan struct{})
	ctx, t.pulse = t.activities.feel(ctx, task, beat)
	t.ctx, t.cancel = t.activities.limited(blobs.With(ctx, t), task.Timeout)
}

// BlobAccess implements [blobs.Source].
func (t *attempt) BlobAccess() blobs.Access {
	a, id := t.activities, t.task.Attempt
	if a.options.Blobs == nil {
		return blobs.Access{}
	}
	return blobs.Access{
		Store: a.options.Blobs(), Hub: id.Hub, Codec: a.registry.Codec(), Local: t.local, Moved: t.pulse.moved,
		Attempt: history.AttemptToken{Hub: id.Hub, Instance: id.Instance, Execution: id.Execution, TaskID: id.TaskID, Fence: id.Fence},
	}
}

// await ends the attempt when its function has returned or its context has ended, whichever was first.
func (t *attempt) await() (_ contract.ActivityResult, returned <-chan struct{}) {
	select {
	case <-t.returned:
	case <-t.ctx.Done():
	}
	select { // both may have happened by now
	case <-t.returned:
		if !t.late {
			return t.finish(), nil
		}
	default:
	}
	return t.abandon(), t.returned
}

// afterContext ends an attempt whose context has ended before its function.
func (t *attempt) afterContext() (_ contract.ActivityResult, returned <-chan struct{}) {
	if givenUp, asked := contract.AskedToEnd(t.ctx); asked {
		select {
		case <-t.returned:
			return t.finish(), nil
		case <-givenUp:
		}
	}
	return t.abandon(), t.returned
}

// runsOn gives the function of an attempt that has ended a moment to return, and reports whether it has not.
func (t *attempt) runsOn() bool {
	select {
	case <-t.returned:
		return false
	case <-time.After(20 * time.Millisecond):
		return !chans.IsClosed(t.returned)
	}
}

// finish ends the attempt with the outcome of its function.
func (t *attempt) finish() contract.ActivityResult {
	o := t.outcome
	t.activities.panics.add(t.task, o.failure)
	if o.failure != nil && t.late {
		if _, asked := contract.AskedToEnd(t.ctx); !asked {
			o.failure = endedEarly(t.ctx, t.task) // the end of its context is the reason
		}
	}
	result := t.end(o)
	if t.interruptions > 0 {
		t.afterInterruption(&result)
	}
	return result
}

// abandon ends the attempt because its context has ended. The function may still run.
func (t *attempt) abandon() contract.ActivityResult {
	t.activities.abandoned.Add(1)
	go func() {
		<-t.returned
		t.activities.abandoned.Add(-1)
	}()
	return t.end(activityOutcome{failure: endedEarly(t.ctx, t.task)})
}

func (t *attempt) end(o activityOutcome) contract.ActivityResult {
	result := contract.ActivityResult{Attempt: t.task.Attempt, Node: t.activities.options.Node, Result: o.result, Failure: o.failure, Ran: time.Since(t.began)}
	progress, written := t.pulse.end()
	if result.Written = written; o.failure != nil {
		result.Progress = progress
	}
	result.Spent, result.KeyRead = t.pulse.spent, attemptmarks.KeyWasRead(t.ctx)
	if o.failure != nil && o.failure.Type == history.FailurePending {
		result.Failure, result.Pending = nil, true
	}
	result.Lacks, result.Lost = o.lacks, o.lacks != nil
	t.cancel()
	return result
}

func (a *Activities) limited(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	if a.options.Dev.Load() {
		return fairclock.WithTimeoutCause(ctx, timeout, errAttemptTimeout)
	}
	return context.WithTimeoutCause(ctx, timeout, errAttemptTimeout)
}

var errAttemptTimeout = errors.New("attempt timed out")

type activityOutcome struct {
	result  history.Payload
	failure *history.Failure
	lacks   *history.Promises // see [contract.ActivityResult]
}

// call runs the function and sets the outcome, even if the function panics or calls runtime.Goexit.
func (t *attempt) call() {
	normal := false
	defer func() {
		if v := recover(); v != nil {
			f := &history.Failure{Type: history.FailurePanic, Message: guard.Text(v), Stack: engine.PanicStack()}
			t.outcome.failure = envelope.SealFailure(t.activities.registry.Codec(), f.AsTrouble().Bounded())
		} else if !normal {
			t.outcome.failure = (&history.Failure{Type: history.FailurePanic, Message: "the activity called runtime.Goexit"}).AsTrouble()
		}
		t.late = t.ctx.Err() != nil
		close(t.returned)
	}()
	if p := internalapi.PromisesOf(t.activities.registry, t.task.Name); !p.KeptBy(t.task.Options) && !t.task.AsCalled {
		t.outcome = t.handBack(p)
	} else if f := t.missingKey(); f != nil {
		t.outcome.failure = f
	} else if fn, ok := t.activities.function(t.task.Name); ok {
		input := t.input
		t.input = nil
		t.outcome.result, t.outcome.failure = t.run(fn, input)
	} else {
		t.outcome.failure = &history.Failure{Type: failureUnbound, Message: fmt.Sprintf("this %s has no code for activity %q", t.activities.options.host(), t.task.Name)}
	}
	normal = true
}

// handBack is the outcome of a call that lacks promises of the bound activity. The leader adds them. No leader sees a
// local call, so that fails like one that has these options itself.
func (t *attempt) handBack(p history.Promises) activityOutcome {
	if !t.local {
		return activityOutcome{lacks: &p}
	}
	option := "the option AtMostOnce"
	if !p.AtMostOnce {
		option = fmt.Sprintf("limiter %q", p.Limiter.Limiter)
	}
	f := &history.Failure{NonRetriable: true, Message: fmt.Sprintf("activity %q is bound with %s, so it cannot be local; remove the option Local from the call", t.task.Name, option)}
	return activityOutcome{failure: f.AsNotBegun()}
}

// endedEarly returns the failure of an attempt whose context ended.
func endedEarly(ctx context.Context, task contract.ActivityTask) *history.Failure {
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

package reprisetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// A test may let a step panic for a while on purpose. So only after toleratedPanics, each judgedAttempt-th attempt
// of a step is judged.
const toleratedPanics, judgedAttempt = 1000, 100

// replayWeight is how often a panic counts if the orchestrator retries it, because each attempt replays all earlier ones.
const replayWeight = 5

// panics fails a test that waits for a step which keeps panicking and is retried forever. Simulated time would reach
// [Patience] only after tens of thousands of attempts. It is safe for concurrent use.
type panics struct {
	n *Node

	mu    sync.Mutex // guards the fields below
	count int
	last  panicked
}

// panicked is an attempt that has panicked.
type panicked struct {
	instance history.InstanceID
	attempt  int
	stack    string // the value of the panic comes first, unless the status of the instance has it
}

// around sees the panics of an activity, and lets them pass.
func (p *panics) around(fn reprise.ActivityFunc) reprise.ActivityFunc {
	return func(ctx context.Context, input history.Payload) (history.Payload, *history.Failure) {
		returned := false
		defer func() {
			if !returned {
				a := peek(ctx)
				p.add(panicked{a.Instance, a.Number, engine.PanicStack()}, 1, func(ctx context.Context) bool { return p.scheduledForever(ctx, a) })
			}
		}()
		output, failure := fn(ctx, input)
		returned = true
		return output, failure
	}
}

// retried sees the panics that an orchestrator itself retries.
func (p *panics) retried(id history.InstanceID, policy *history.RetryPolicy, attempt int, err error) {
	if cause, ok := errors.AsType[*reprise.PanicError](err); ok {
		p.add(panicked{id, attempt, cause.Value + "\n" + cause.Stack}, replayWeight, func(context.Context) bool { return endless(policy) })
	}
}

// add notes a panic. forever reports whether the retries of its step have no limit.
func (p *panics) add(one panicked, weight int, forever func(context.Context) bool) {
	p.mu.Lock()
	p.count, p.last = p.count+weight, one
	due := p.count >= toleratedPanics && one.attempt%judgedAttempt == 0
	p.mu.Unlock()
	if !due {
		return
	}
	w := &p.n.watchdog
	ctx, end := w.begin(context.WithValue(context.Background(), own{}, true), "") // canceled if the test has failed
	defer end()
	if forever(ctx) && p.blocksCall(ctx, one.instance) {
		w.fail(fmt.Errorf("a step of %q keeps panicking, and is retried forever; %s\n%s", one.instance, w.waits(ctx, one.instance), one.stack))
	}
}

// scheduledForever reports whether the node retries an activity without a limit.
func (p *panics) scheduledForever(ctx context.Context, a reprise.AttemptInfo) bool {
	for e, err := range p.n.client.History(ctx, a.Instance, a.Execution) {
		if err != nil {
			break // a later attempt asks again
		}
		if task, ok := e.Body.(*history.TaskScheduled); ok && e.ID == a.TaskID {
			return endless(task.Retry) && (task.Options == nil || task.Options.ScheduleToClose == 0)
		}
	}
	return false
}

func endless(policy *history.RetryPolicy) bool {
	return policy != nil && policy.MaxAttempts == history.EndlessAttempts && policy.Total == 0
}

// blocksCall reports whether the test waits for an instance or one of its ancestors, and none of them has a way out.
func (p *panics) blocksCall(ctx context.Context, id history.InstanceID) (awaited bool) {
	wayOut := func(c history.Cause) bool {
		return c.Kind == history.WaitsForEvent || c.Kind == history.WaitsForTimer && c.State != history.CodeBacksOff
	}
	for depth := 0; id != "" && depth <= history.MaxDepth; depth++ { // reused IDs can form a circle
		in, err := p.n.client.Status(ctx, id)
		if err != nil || !in.Deadline.IsZero() || slices.ContainsFunc(in.Causes, wayOut) {
			return false
		}
		id, awaited = in.Parent, awaited || p.n.watchdog.awaits(id)
	}
	return awaited
}

// hint returns the last panic as further lines of a failure, if there was one.
func (p *panics) hint() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count == 0 {
		return ""
	}
	return fmt.Sprintf("\nThe last panic was in attempt %d of a step of %q:\n%s", p.last.attempt, p.last.instance, p.last.stack)
}

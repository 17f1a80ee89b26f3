package reprisetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

const (
	// headStart is how long a step or a turn waits for a request that must come before its end.
	headStart = 10 * time.Millisecond
	// maxStall keeps the sums of time limits from overflowing.
	maxStall = 10 * 365 * 24 * time.Hour
	// injectedReason is the reason of cancellations and suspensions.
	injectedReason = "injected by reprisetest.Explore"
)

// CancelRuns makes [Explore] cancel a run before, during and after each activity, and wherever else it waits. At the
// steps of a child, Explore tries both: it cancels the child, or the top-level run.
//
// A message that the test sends to a canceled run may get client.ErrEnded.
func CancelRuns() ExploreOption { return func(e *explorer) { e.optional.cancel = true } }

// FailSteps makes [Explore] fail each activity with a non-retryable error, in place of a call of its function.
func FailSteps() ExploreOption { return func(e *explorer) { e.optional.fail = true } }

// LoseAnswers makes [Explore] call the function of each activity, and replace its result with
// [reprise.ErrOutcomeUnknown]. It tries that with and without the activity's retries.
func LoseAnswers() ExploreOption { return func(e *explorer) { e.optional.lose = true } }

// StallRuns makes [Explore] suspend a run at each of its waits, for up to the given time. Messages, results and timers
// pile up meanwhile, as when no worker is there. Choose more than the deadlines that you want to test. With 0 there
// are no stalls. A stall ends by resuming the run, so leave it out of a test that suspends runs itself.
//
// An update waits for the end of a stall. Send it from a goroutine, so that later messages pile up behind it.
func StallRuns(longest time.Duration) ExploreOption {
	return func(e *explorer) { e.optional.stall, e.optional.stallSet = longest, true }
}

// AllFaults is [CancelRuns], [FailSteps], [LoseAnswers], and stalls of an hour, unless [StallRuns] sets another time.
//
// Trying each fault alone takes about eight runs for each step. Operations of entities get no failures or lost
// answers; use [Fake] to fail one.
func AllFaults() ExploreOption {
	return func(e *explorer) {
		e.optional.cancel, e.optional.fail, e.optional.lose = true, true, true
		if !e.optional.stallSet {
			e.optional.stall = time.Hour
		}
	}
}

// Disturbed reports whether [Explore] has canceled a run, failed a step or lost an answer so far. A correct program may
// then end with an error. Crashes, delays and stalls do not count, because they only take time.
func (n *Node) Disturbed() bool {
	if n.injector == nil {
		return false
	}
	n.injector.mu.Lock()
	defer n.injector.mu.Unlock()
	return slices.ContainsFunc(n.injector.injected, func(f fault) bool { return f.kind > stall })
}

// optionalFaults are the faults that options have switched on.
type optionalFaults struct {
	cancel, fail, lose, stallSet bool
	stall                        time.Duration
}

// cancellations returns the faults of these kinds for a place in an instance.
func (in *injector) cancellations(place string, id history.InstanceID, kinds ...faultKind) (all []fault) {
	if !in.optional.cancel {
		return nil
	}
	for _, kind := range kinds {
		all = append(all, fault{kind: kind, place: place})
		if in.places.top(id) != id {
			all = append(all, fault{kind: kind, place: place, top: true})
		}
	}
	return all
}

// optionalAt returns the optional faults for an attempt.
func (in *injector) optionalAt(place string, a reprise.AttemptInfo, local, atMostOnce bool) (all []fault) {
	if !local { // no cancellation reaches the code within a turn
		all = in.cancellations(place, a.Instance, cancelBefore, cancelAfter)
		if in.usual.longest[a.Name] > 0 {
			all = append(all, in.cancellations(place, a.Instance, cancelDuring)...)
		}
	}
	if in.optional.fail {
		all = append(all, fault{kind: failStep, place: place})
	}
	if in.optional.lose {
		if !atMostOnce {
			all = append(all, fault{kind: loseAnswer, place: place})
		}
		all = append(all, fault{kind: loseLastAnswer, place: place})
	}
	return all
}

// callDisturbed calls the function of an activity, with the fault if that is an optional one.
func (in *injector) callDisturbed(ctx context.Context, n *Node, f fault, fn reprise.ActivityFunc, input history.Payload) (history.Payload, *history.Failure) {
	a := peek(ctx)
	switch f.kind {
	case failStep:
		return nil, reprise.FailureOf(n.registry.Codec(), reprise.NonRetryable(errors.New("a failure was "+injectedReason)))
	case cancelBefore:
		in.cancel(n, f, a.TaskHub, a.Instance, 0)
		time.Sleep(headStart)
	case cancelDuring:
		in.cancel(n, f, a.TaskHub, a.Instance, in.usual.longest[a.Name]/2)
	}
	output, failure := in.call(ctx, fn, input)
	switch f.kind {
	case cancelAfter:
		in.cancel(n, f, a.TaskHub, a.Instance, 0)
		time.Sleep(headStart)
	case loseAnswer, loseLastAnswer:
		err := fmt.Errorf("%w: a lost answer was %s", reprise.ErrOutcomeUnknown, injectedReason)
		if f.kind == loseLastAnswer {
			err = reprise.NonRetryable(err)
		}
		return nil, reprise.FailureOf(n.registry.Codec(), err)
	}
	return output, failure
}

// afterTurn injects the fault of a turn that has run. A suspension would discard that turn, and so would the
// cancellation of a run that has not begun. These requests wait at the sequencer while the leader takes the turn.
func (in *injector) afterTurn(ctx context.Context, n *Node, req contract.EpisodeRequest, turn history.Episode) {
	if !in.optional.cancel && in.optional.stall == 0 || strings.HasPrefix(req.Name, "reprise.") || endsRun(turn) {
		return
	}
	id, place := req.Key.Instance, in.places.turn(req)
	var possible []fault
	for _, d := range lengths(in.optional.stall) {
		possible = append(possible, fault{kind: stall, place: place, delay: d, milder: possible})
	}
	possible = append(possible, in.cancellations(place, id, cancelAtWait)...)
	in.mu.Lock()
	f := in.pick(place, possible)
	in.mu.Unlock()
	switch f.kind {
	case stall:
		in.request(n, func(ctx context.Context) error {
			c := n.client.InTaskHub(req.Key.Hub)
			if err := c.Suspend(ctx, id, injectedReason, client.WithoutChildren()); err != nil || !sleep(ctx, f.delay) {
				return err
			}
			return c.Resume(ctx, id, injectedReason)
		})
	case cancelAtWait:
		if in.cancel(n, f, req.Key.Hub, id, 0); req.Episodes > 0 {
			sleep(ctx, headStart) // so it comes before the answers to what the turn has begun
		}
	}
}

func endsRun(turn history.Episode) bool {
	return slices.ContainsFunc(turn.Decided, func(e history.Event) bool {
		end, ok := e.Body.(*history.ExecutionCompleted)
		return ok && end.Status != history.ContinuedAsNew
	})
}

// cancel cancels the run of a fault after a delay. It does not wait.
func (in *injector) cancel(n *Node, f fault, hub history.TaskHub, id history.InstanceID, delay time.Duration) {
	if f.top {
		id = in.places.top(id)
	}
	in.request(n, func(ctx context.Context) error {
		sleep(ctx, delay)
		return client.Cancel(ctx, n.client.InTaskHub(hub), id, client.Reason(injectedReason))
	})
}

// request calls the node in a goroutine, because the answer may need the end of the caller's turn.
func (in *injector) request(n *Node, call func(context.Context) error) {
	ctx := context.WithValue(n.t.Context(), own{}, true)
	done := in.runs()
	go func() {
		defer done()
		// The instance is missing if it was purged, or a crash has lost its start.
		if err := call(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrNotFound) {
			n.watchdog.fail(fmt.Errorf("inject a fault: %w", err))
		}
	}()
}

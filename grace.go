package reprise

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// ErrNotBegun says that an attempt of an activity, or a sub-orchestration, certainly never began. Earlier attempts, if
// there were any, have failed with answers. So there is nothing to undo. The error also is the reason, such as
// [ErrTimeout].
var ErrNotBegun = NewError("reprise.not_begun", "it never began")

// withoutNotBegun returns the cause for a cancellation. That becomes the error of other steps, which may have begun.
func withoutNotBegun(cause error) error {
	notBegun := false
	if inspect(cause, func() { notBegun = errors.Is(cause, ErrNotBegun) }) == nil && notBegun {
		return &ofOtherStep{cause}
	}
	return cause
}

// amongOthers returns the error of a future for an error that also speaks of other steps, which may have begun.
func (f *future) amongOthers(err error) error {
	if !f.trail.notBegun {
		return err
	}
	if remote, ok := f.err.(*RemoteError); ok {
		plain := *remote
		plain.failure = remote.failure.AsBegun()
		return &plain
	}
	if _, timeout := f.err.(*timeoutError); timeout {
		return withoutNotBegun(err)
	}
	return cmp.Or(f.err, err)
}

// ofOtherStep is all that its error is, except [ErrNotBegun].
type ofOtherStep struct{ error }

// Is is for errors.Is.
func (e *ofOtherStep) Is(target error) bool {
	return target != error(ErrNotBegun) && errors.Is(e.error, target)
}

// As is for errors.As.
func (e *ofOtherStep) As(target any) bool { return errors.As(e.error, target) }

// DefaultGrace is how long an orchestrator waits at most for an activity that was canceled or has timed out.
const DefaultGrace = 30 * time.Second

// awaitEnd waits until the futures are done, and the functions of their activities have ended or have had their grace.
func awaitEnd(o *Orchestration, grace time.Duration, all []*future) {
	for _, f := range all {
		if f.trail.follow(grace); f.done {
			f.trail.watchAll(o)
		}
	}
	for _, f := range all {
		o.wait(func() bool { return f.done })
		f.trail.watchAll(o)
	}
	for _, f := range all {
		o.wait(func() bool { return f.trail.awaited == 0 })
	}
}

// awaitRequests begins the wait for the requests of calls whose outcome is unknown, and returns a function that ends it. An
// activity that has given up on a request returns, but the service may still be working on it. Nothing shows when that
// ends, so it gets the whole grace, up to the default. A longer grace is for functions that are slow to end.
func awaitRequests(o *Orchestration, grace time.Duration, all []*future) (wait func()) {
	var newest *trail
	for _, f := range all {
		if t := &f.trail; !t.gaveUp.IsZero() && (newest == nil || t.gaveUp.After(newest.gaveUp)) {
			newest = t
		}
	}
	waits := false
	if newest != nil && o.h.Rules().Corrected(patches.AwaitsRequests) {
		step := newest.lastBegun
		step.Local = true
		waits = o.h.AwaitStep(history.RequestsTimer, step, newest.gaveUp.Add(min(grace, DefaultGrace)), func(bool) { waits = false })
	}
	return func() { o.wait(func() bool { return !waits }) }
}

// trail is what the attempts of a future may have done, and may still do.
type trail struct {
	last    trailAttempt
	earlier []trailAttempt // those that may run on
	// lastBegun differs from last if that was refused.
	lastBegun history.AwaitedStep
	// grace is above 0 if the code will wait for the functions.
	grace time.Duration
	// awaited counts the graces and the canceled operations that have not ended.
	awaited int
	// unclear is true if an attempt that has failed may have acted.
	unclear bool
	// gaveUp is when such a call has failed, unless it is an operation or only reads. Its requests may outlive its functions.
	gaveUp time.Time
	// notBegun is true if the last attempt never began, and declined if it has failed without an effect after its
	// cancellation, or if no attempt of a sub-orchestration has left anything.
	notBegun, declined bool
	// childMayHaveLeft is true if an attempt of a sub-orchestration has not ruled out that something of it is in force.
	childMayHaveLeft bool
	// tells is true if the error may say that the call never began. Under the old rules, only oldruns.AwaitEnd sets it.
	tells bool
	// refused is true if a cancellation has refused the call.
	refused bool
	// outlasted is true if a function may have outlasted its grace.
	outlasted bool
	// ended is called when nothing is awaited any more. It may be nil.
	ended func()
}

// trailAttempt is an attempt whose functions the code can wait for.
type trailAttempt struct {
	history.AwaitedStep
	// left is when the attempt ended although a function may run on; zero: none does.
	left time.Time
	// open is true until the code has asked to wait for it.
	open bool
}

func (t *trail) follow(grace time.Duration) {
	if t.grace = grace; grace <= 0 {
		t.grace = DefaultGrace
	}
}

// nextAttempt makes room for another attempt.
func (t *trail) nextAttempt() {
	if !t.last.left.IsZero() {
		t.earlier = append(t.earlier, t.last)
	}
	t.last, t.notBegun = trailAttempt{}, false
}

func (t *trail) began(step history.AwaitedStep) {
	t.last, t.lastBegun = trailAttempt{AwaitedStep: step, open: true}, step
}

// watchAll begins the graces that are not over yet.
func (t *trail) watchAll(o *Orchestration) {
	for i := range t.earlier {
		t.watch(o, &t.earlier[i])
	}
	t.watch(o, &t.last)
	t.earlier, t.last.open = nil, false
}

func (t *trail) watch(o *Orchestration, a *trailAttempt) {
	until := a.left.Add(t.grace)
	ended := func(notBegun bool) {
		t.awaited--
		t.notBegun = t.notBegun || notBegun && a == &t.last
		if t.outlasted = t.outlasted || !notBegun && !o.h.ArrivedAt().Before(until); t.ended != nil {
			t.whenEnded(t.ended)
		}
	}
	if a.open && o.h.AwaitStep("", a.AwaitedStep, until, ended) {
		t.awaited++
		a.open = false
	}
}

// whenEnded calls fn as soon as the graces that have begun are over.
func (t *trail) whenEnded(fn func()) {
	if t.ended = fn; t.awaited == 0 {
		t.ended = nil
		fn()
	}
}

// harmless reports whether no attempt has acted, although the error of the future may leave that open.
func (t *trail) harmless() bool { return (t.notBegun || t.declined) && !t.unclear }

// explain adds to the error of the future that its call never began.
func (t *trail) explain(err error) error {
	if canceled, ok := err.(*CanceledError); ok && t.refused {
		ofCall := *canceled
		ofCall.refusal = canceled
		return &ofCall
	}
	if t.tells && t.notBegun && !t.unclear && !errors.Is(err, ErrNotBegun) {
		return fmt.Errorf("%w: %w", err, ErrNotBegun)
	}
	return err
}

// cancel gives up the present attempt, or the wait for the next one.
func (a *attempts) cancel(reason string) {
	t := &a.future.trail
	if a.about.Kind == history.WaitsForEntity && !a.waits && t.grace > 0 && a.o.h.Rules().Corrected(patches.AwaitsOperations) {
		t.awaited++ // the operation runs anyway
		a.late = true
		return
	}
	a.o.h.Cancel(a.current, reason)
	if a.waits {
		t.notBegun = true
		return
	}
	if t.last.left = a.o.h.Now(); t.grace > 0 {
		t.watch(a.o, &t.last) // only in this turn does the leader know whether the attempt has begun
	}
}

// noteEnd adds the end of the present attempt to the trail. It returns the failure for the code.
func (a *attempts) noteEnd(p *engine.Promise) *history.Failure {
	f, t, operation := p.Failure, &a.future.trail, a.about.Kind == history.WaitsForEntity
	if operation || t.last.Local { // for the others, the leader does that
		f = f.AsBegun()
	}
	if p.Repeated {
		t.last.left = a.o.h.Now()
	} else if a.mayRunOn(f) {
		if t.last.left = a.o.h.Now(); t.last.Local && f.Type == history.FailureTimeout {
			t.last.left = t.last.left.Add(a.localTimeout) // in older histories, the clock has stood still meanwhile
		}
	}
	for _, s := range p.Strays {
		stray := t.last
		stray.Child, stray.Local, stray.left = cmp.Or(s.Instance, stray.Child), s.Instance == "", a.o.h.Now().Add(-s.Age)
		t.earlier = append(t.earlier, stray)
	}
	leftNothing := p.LeftNothing && a.future.call != nil
	if a.about.Kind == history.WaitsForChild {
		t.childMayHaveLeft = t.childMayHaveLeft || !leftNothing && !f.NotBegun()
		t.declined = leftNothing && !t.childMayHaveLeft
	}
	switch t.notBegun = f.NotBegun(); {
	case f == nil || t.notBegun || leftNothing:
	case operation:
		t.unclear = t.unclear || errors.Is(&RemoteError{failure: f}, ErrOutcomeUnknown)
	default:
		t.unclear = t.unclear || f.OutcomeUnclear()
	}
	if a.late {
		t.awaited--
		t.declined = f != nil
	}
	return f
}

// mayRunOn reports whether a function may still run after the present attempt has ended with f.
func (a *attempts) mayRunOn(f *history.Failure) bool {
	switch {
	case f == nil:
		return a.retriedAfter > 0 && a.o.h.Now().Sub(a.about.First) >= a.retriedAfter
	case a.future.trail.last.Local:
		return f.RunsOn()
	}
	return a.about.Kind != history.WaitsForChild && f.MayRunOn() // a child names its strays
}

// finalError returns the error of all attempts. err is that of the last one, which has failed with f.
func (a *attempts) finalError(f *history.Failure, err error) error {
	hidden := a.future.trail.unclear && (f.NotBegun() || !f.OutcomeUnclear())
	if !hidden || a.future.done || !a.o.h.Rules().Corrected(patches.KnowsAllAttempts) {
		return err
	}
	all := *f.AsBegun()
	all.MayHaveActed = true
	return a.o.errorOf(&all)
}

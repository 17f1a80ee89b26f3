package reprise

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// A call returns what has happened. A cancellation only asks it to end, and its future is done when
// the outcome is known, or when the grace is over.

// WithGrace sets how long a run waits for an activity that was canceled or has timed out, and how long a
// critical section may go on after a cancellation. The default is [DefaultGrace]. You may change it while runs are open.
//
// Once an activity is canceled, this time replaces its own time limits.
func WithGrace(d time.Duration) RegistryOption {
	return func(r *Registry) {
		if r.grace = d; d <= 0 {
			r.errs = append(r.errs, fmt.Errorf("grace of %v; it must be above 0", d))
		}
	}
}

func (r *running) grace() time.Duration { return cmp.Or(r.registry.grace, DefaultGrace) }

// newCall is [Orchestration.promise] for an activity, a sub-orchestration or an operation.
func (o *Orchestration) newCall(what string) *future {
	o = o.here()
	for s := o.scope; s != nil; s = s.parent {
		s.calls++
	}
	b := o.branch()
	refusal := o.scope.whyNoStep(b)
	f := o.newFuture(what, refusal)
	if f.trail.tells, f.isCall = !o.hasOldRules(), !o.hasOldRules(); refusal == nil {
		b.called, f.hasUndo, f.isEffect = true, b.stepOf != nil, o.countEffect()
		f.forMessage = b.accepted.at != 0
		b.acts(what)
		return f
	}
	if o.h.Rules().Corrected(patches.RefusedCallNeverBegan) {
		// Under the old rules, code may take the error for that of a whole function, whose earlier call has acted.
		f.trail.notBegun, f.trail.refused = true, !o.hasOldRules() || !b.actedLate
	}
	f.refusal = o.noteRefusal(what, refusal, f)
	o.stop(refusal, startsStep) // the code hears of it only when it looks at the future
	return f
}

// requestEnd asks the call to end. No attempt follows.
func (a *attempts) requestEnd(reason string) {
	switch a.requested = a.o.h.Now(); {
	case a.failed || a.current == nil:
	case a.waits:
		a.o.h.Cancel(a.current, reason)
		a.future.trail.notBegun = true
		a.fail(nil)
	case a.about.Kind == history.WaitsForActivity:
		a.o.h.RequestTaskCancel(a.current, reason, cmp.Or(a.future.trail.grace, a.o.grace()))
	case a.about.Kind == history.WaitsForChild:
		a.o.h.RequestCancel(a.current, reason)
	} // an operation runs anyway
}

// succeed ends the call with its result.
func (a *attempts) succeed(result history.Payload) {
	f := a.future
	if f.call != nil && f.canceled != nil && (f.lost || !f.owed) {
		f.askForCheck(history.UnseenSuccess)
	}
	_, late := f.canceled.(*CanceledError)
	late = !f.cleanup && (late || f.o.scope.inCanceled())
	switch f.by.actedLate = f.by.actedLate || late; {
	case f.call == nil || f.hasUndo || f.noEffect:
	case late:
		a.o.lateSuccesses = append(a.o.lateSuccesses, f)
	case a.o.main.undoes > 0 && !f.o.shielded():
		a.o.besideUndo = append(a.o.besideUndo, f)
	}
	f.settle(result, nil)
}

// fail ends the call with the error of its last attempt, which is nil if it was canceled between two. It
// first waits for functions that run on, so that no cleanup or fallback runs beside them.
func (a *attempts) fail(last error) {
	f, t := a.future, &a.future.trail
	if f.call == nil {
		f.settle(nil, last)
		return
	}
	a.failed = true
	remote, _ := last.(*RemoteError)
	aborted := f.canceled != nil && a.endedByRequest(remote)
	if aborted && remote != nil && remote.failure.Type == history.FailureNoKey { // its host could not read the input
		t.notBegun = true
	}
	if aborted && a.about.Kind == history.WaitsForActivity && !t.notBegun {
		t.unclear = true
		if remote.failure.Type == history.FailureOutcomeUnknown { // its grace has begun with the request
			t.last.left = a.requested
			t.outlasted = !a.o.h.Now().Before(a.requested.Add(cmp.Or(t.grace, a.o.grace())))
		}
	}
	if t.unclear && a.about.Kind != history.WaitsForEntity && !f.noEffect {
		if t.gaveUp = a.o.h.Now(); t.outlasted && aborted {
			t.gaveUp = a.requested
		}
		if newest := a.o.lastGivenUp; newest == nil || t.gaveUp.After(newest.trail.gaveUp) {
			a.o.lastGivenUp = f
		}
	}
	if t.follow(cmp.Or(t.grace, a.o.grace())); a.o.h.MayWait() || aborted {
		t.watchAll(a.o)
	}
	a.keepInDoubt()
	t.whenEnded(func() { a.conclude(remote, aborted) })
}

// endedByRequest reports whether a canceled call has failed because of that. Libraries report a canceled context in many
// ways. So the error of an activity is its real outcome only if it has one of the user's codes.
func (a *attempts) endedByRequest(last *RemoteError) bool {
	switch {
	case last == nil:
		return true
	case a.about.Kind == history.WaitsForEntity:
		return false
	case a.about.Kind == history.WaitsForChild:
		return errors.Is(last, ErrCanceled)
	}
	for part := range last.failure.All() {
		if standardErrors[part.Code] != nil {
			return true
		}
	}
	return last.failure.Code == "" || last.failure.Type == history.FailureNoKey || last.failure.OutcomeUnclear()
}

// conclude settles the future of a call that has failed, and whose functions have ended.
func (a *attempts) conclude(last *RemoteError, aborted bool) {
	f, child := a.future, a.about.Kind == history.WaitsForChild
	unknown := f.trail.unclear
	if child { // it names its own steps, unless it was ended by force
		unknown = last != nil && last.failure.Type == history.FailureTerminated
	}
	var err error = last
	switch {
	case aborted && child && last != nil:
	case aborted && unknown && last != nil:
		err = fmt.Errorf("%w; %w: %w", f.canceled, &unknownOutcome{f.what}, last)
	case aborted && unknown:
		err = fmt.Errorf("%w; %w", f.canceled, &unknownOutcome{f.what})
	case aborted:
		err = f.canceled
	case unknown && !errors.Is(last, ErrOutcomeUnknown):
		marked := *last.failure
		marked.Inner = append(marked.Inner[:len(marked.Inner):len(marked.Inner)], &history.Failure{Code: ErrOutcomeUnknown.code, Message: ErrOutcomeUnknown.message})
		err = last.inner(&marked)
	case child && errors.Is(last, ErrCanceled) && errors.Is(last, ErrTimeout):
		err = &timeoutError{last.Error(), last}
	}
	f.aborted = aborted
	if child && aborted && last != nil && last.failure.Type != history.FailureCanceled { // its own cleanup has failed
		f.o.cleanupErrors = append(f.o.cleanupErrors, err)
	}
	f.settle(nil, err)
	if unknown {
		f.askForCheck(history.OutcomeUnknown)
	} else if aborted && f.owed {
		f.askForCheck(history.Unfinished)
	}
	f.by.named = f.by.named || f.owed && f.check != nil
	if by := f.by.home.err; aborted && f.forMessage && !f.noEffect && f.canceled == error(by) && f.by.dropsMessage(by, waits) {
		f.o.nameDroppedMessage(f.by) // it may not await the call
	}
}

// stepError returns the error of a step, and remembers it if the step belongs to a cleanup. It is called where the error is
// made. The result of a shielded function would not do, because it may pass on the errors of the canceled work.
func (r *running) stepError(err error, cleanup bool) error {
	if err != nil && cleanup && !r.hasOldRules() {
		r.cleanupErrors = append(r.cleanupErrors, err)
	}
	return err
}

// hasFailedCleanup reports whether the error of a run includes that of a cleanup. Such a run has failed, even if it was
// canceled, because something is left for a person to do.
func (r *running) hasFailedCleanup(err error) bool {
	var notUndone *CompensationError
	return errors.As(err, &notUndone) || slices.ContainsFunc(r.cleanupErrors, func(e error) bool { return errors.Is(err, e) })
}

// unknownOutcome is [ErrOutcomeUnknown] with the name of the step.
type unknownOutcome struct{ step string }

// Error implements error.
func (e *unknownOutcome) Error() string {
	return history.StepToCheck{Step: e.step, Cause: history.OutcomeUnknown}.String()
}

// Unwrap is for errors.Is.
func (*unknownOutcome) Unwrap() error { return ErrOutcomeUnknown }

// ofSeveralCalls returns the error of a block in which other calls may have begun, although one has not.
func (r *running) ofSeveralCalls(err error) error {
	if c, ok := err.(*CanceledError); ok && c != nil && c.refusal != nil {
		return c.refusal
	}
	if err != nil && !r.hasOldRules() {
		return withoutNotBegun(err)
	}
	return err
}

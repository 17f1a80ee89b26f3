package reprise

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
)

// Scope runs fn with an Orchestration of a new scope. Everything that fn starts with it is
// canceled together: when the surrounding scope is canceled, or when fn calls
// [Orchestration.Cancel].
//
//	err := o.Scope(func(o *reprise.Orchestration) error {
//		quotes := askAll(o)
//		…
//		o.Cancel(errEnough) // cancels the remaining quotes
//		return nil
//	})
//
// Nothing outlives the scope. If fn fails, Scope cancels its work and waits for it. If fn succeeds, calls that have
// begun and the work of accepted messages may first finish, within [FinishLimit]. Before edition 2, Scope cancels the
// work in both cases, and does not wait.
//
// Scope returns the error of fn. If the scope of o is canceled already, Scope does not run
// fn and returns the *[CanceledError].
func (o *Orchestration) Scope(fn func(o *Orchestration) error) error {
	if o = o.here(); o.scope.err != nil {
		return o.refuse(o.scope.err, waits)
	}
	s := newScope(o.scope, o.branch())
	return o.runBlock(s, func() error { return fn(o.in(s)) })
}

// Within is like [Orchestration.Scope] with a deadline. After d, it cancels the scope. If fn then returns the
// cancellation, Within returns [ErrTimeout]. It returns nil if fn does, also if the deadline cancels work that fn has not
// awaited.
func (o *Orchestration) Within(d time.Duration, fn func(o *Orchestration) error) error {
	var timer *engine.Promise
	stop := func() {
		if timer != nil {
			o.h.Cancel(timer, "")
		}
	}
	defer stop()
	return o.Scope(func(inner *Orchestration) error {
		timer = o.h.CreateNamedTimer(o.timerName, o.h.Now().Add(max(d, 0)), func(*engine.Promise) {
			inner.scope.opener.timerFired = nextMoment()
			o.cancelScope(inner.scope, &CanceledError{Reason: fmt.Sprintf("not done within %v", d), cause: o.timeout()})
		})
		if !o.edition2() { // these histories cancel the timer before the work
			defer stop()
		}
		return fn(inner)
	})
}

// Shielded runs fn in a scope that is not canceled together with the surrounding one. Use
// it for cleanup. It runs fn even if the scope of o is canceled already.
func (o *Orchestration) Shielded(fn func(o *Orchestration) error) error {
	s := newScope(o.here().scope, o.branch())
	s.shielded = true
	return o.runBlock(s, func() error { return fn(o.in(s)) })
}

// shielded reports whether o is in a scope of [Orchestration.Shielded].
func (o *Orchestration) shielded() bool { return o.scope.shield() != nil }

// Cancel cancels the scope of o and all scopes inside it. If o is the one that the
// orchestrator was called with, that is the whole orchestration. Waits then return a
// *[CanceledError]. If the scope returns that, it wraps cause, which may be nil. Later calls have no effect.
func (o *Orchestration) Cancel(cause error) {
	err := &CanceledError{cause: cause}
	if guard.Endless(cause) {
		err.cause = searchable(cause)
	}
	if cause != nil {
		err.cause = withoutNotBegun(err.cause)
		err.Reason, err.secret = err.cause.Error(), envelope.HidesErrors(o.codec)
	}
	o.cancelScope(o.scope, err)
}

// Canceled returns the *[CanceledError] if the scope of o is canceled, and nil otherwise.
func (o *Orchestration) Canceled() error {
	if err := o.here().scope.canceledFor(o.branch()); err != nil {
		o.interrupt(err, seeksWork)
		return err
	}
	return nil
}

// maySend returns the *[CanceledError] if the running code must not send anything, and nil otherwise.
func (o *Orchestration) maySend() error {
	if err := o.here().scope.whyNoStep(o.branch()); err != nil {
		o.interrupt(err, startsStep)
		return err
	}
	return nil
}

// refuse returns a cancellation, for a step or a wait that fails because of it.
func (r *running) refuse(err error, at stage) error {
	r.h.Refuse()
	r.interrupt(err, at)
	return err
}

// From edition 2 on, a cancellation belongs to its scope. Code inside sees only that it was canceled, so it cannot take
// the cause for its own timeout or for the error of a step. The scope adds the cause when it returns.

// cancelScope cancels a scope for a reason of its own.
func (r *running) cancelScope(s *scope, err *CanceledError) {
	if r.edition2() {
		if s.err == nil || s.err == errReturned {
			s.cause = err.cause
		}
		err.cause, err.scopeBorn = nil, s.born
	}
	s.cancel(err)
}

// withCause returns the error of a scope whose function has returned err.
func (s *scope) withCause(err error) error {
	switch {
	case s.cause == nil || !errors.Is(searchable(err), ErrCanceled):
		return err
	case s.parent != nil && s.parent.err != nil && !s.shielded: // the outer cancellation wins
		return err
	case s.parent != nil && s.cause == error(ErrTimeout):
		return &timeoutError{ErrTimeout.message + ": " + err.Error(), err}
	}
	return &causedError{err, s.cause}
}

// causedError is a cancellation that has left its scope.
type causedError struct {
	error
	cause error
}

// Unwrap is for errors.Is and errors.As.
func (e *causedError) Unwrap() []error { return []error{e.error, e.cause} }

// timeoutError is [ErrTimeout], and all that the error of the canceled work is. But it is no cancellation, because the
// code that gets it goes on.
type timeoutError struct {
	text string
	work error
}

// Error implements error.
func (e *timeoutError) Error() string { return e.text }

// Is is for errors.Is.
func (e *timeoutError) Is(target error) bool {
	return ErrTimeout.Is(target) || !ErrCanceled.Is(target) && target != context.Canceled && errors.Is(e.work, target)
}

// As is for errors.As.
func (e *timeoutError) As(target any) bool {
	_, canceled := target.(**CanceledError)
	return !canceled && (errors.As(ErrTimeout, target) || errors.As(e.work, target))
}

func (e *timeoutError) record(r *failureRecorder, depth int) *history.Failure {
	f := &history.Failure{Type: "*reprise.timeoutError", Message: e.text}
	wrap(f, r.failureOf(ErrTimeout, depth+1))
	wrap(f, withoutCancellation(r.failureOf(e.work, depth+1)))
	return f
}

// withoutCancellation returns a copy of f in which errors.Is finds no cancellation.
func withoutCancellation(f *history.Failure) *history.Failure {
	plain := *f
	if plain.Inner = nil; f.Code == ErrCanceled.code || standardErrors[f.Code] == context.Canceled {
		plain.Code, plain.Data = "", nil
	}
	if f.Type == history.FailureCanceled {
		plain.Type = history.FailureTimeout
	}
	for _, inner := range f.Inner {
		plain.Inner = append(plain.Inner, withoutCancellation(inner))
	}
	return &plain
}

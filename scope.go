package reprise

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/engine"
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
// begun and the work of accepted messages may first finish, within [FinishLimit].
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
		var overdue time.Duration
		timer, overdue = o.h.CreateTimerAfter(o.timerName, d, func(*engine.Promise) {
			inner.scope.opener.hearsOfTimer(o.fireTimer(inner.scope.opener))
			o.cancelScope(inner.scope, &CanceledError{Reason: fmt.Sprintf("not done within %v", d), cause: o.timeout()})
		})
		if overdue > 0 {
			inner.scope.expired = new(timer.FireAt.Add(-overdue))
		}
		if o.hasOldRules() { // these histories cancel the timer before the work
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
		err.Reason, err.secret = err.cause.Error(), envelope.Encrypts(o.codec)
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

// send is [Orchestration.maySend] for a message with that name. A refused one may be a cleanup.
func (o *Orchestration) send(what string) (*refusedCleanup, error) {
	o, b := o.here(), o.branch()
	var refused *refusedCleanup
	if err := o.scope.whyNoStep(b); err == nil {
		b.acts(what)
	} else if !o.hasOldRules() && !o.h.ReadOnly() {
		refused = o.noteRefusal(what, err, nil)
		b.hearsOf(err, what)
	}
	return refused, o.maySend()
}

// refuse returns a cancellation, for a step or a wait that fails because of it.
func (r *running) refuse(err error, at stage) error {
	r.h.Refuse()
	r.interrupt(err, at)
	return err
}

package reprise

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/history"
)

// A cancellation belongs to its scope. Code inside sees only that it was canceled, so it cannot take
// the cause for its own timeout or for the error of a step. The scope adds the cause when it returns.

// cancelScope cancels a scope for a reason of its own.
func (r *running) cancelScope(s *scope, err *CanceledError) {
	if !r.hasOldRules() {
		if s.err == nil || s.err == errReturned {
			s.cause = err.cause
		}
		err.cause, err.scopeBorn = nil, s.born
	}
	s.cancel(err)
}

// withCause returns the error of a scope whose function has returned err.
func (r *running) withCause(s *scope, err error) error {
	switch {
	case s.cause == nil || !errors.Is(searchable(err), ErrCanceled):
		return err
	case s.parent != nil && s.parent.err != nil && !s.shielded: // the outer cancellation wins
		return err
	case s.parent != nil && s.cause == error(ErrTimeout):
		return r.stepError(&timeoutError{ErrTimeout.message + ": " + err.Error(), err}, s.cleanup)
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

package reprise

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/patches"
)

// Error is an error value that is recognized on every node. If an activity returns it on
// one node, errors.Is finds it on another by its code:
//
//	var ErrNotApproved = reprise.NewError("shop.not_approved", "the order was not approved")
type Error struct{ code, message string }

// NewError returns an error value with a durable code, which must be unique in your
// programs. Codes that begin with "reprise." are reserved. An [Activity] that returns the error has got an answer.
func NewError(code, message string) *Error { return &Error{code, message} }

// Error implements error.
func (e *Error) Error() string { return e.message }

// ErrorCode implements [CodedError].
func (e *Error) ErrorCode() string {
	if e == nil {
		return ""
	}
	return e.code
}

// Is reports whether target is an *Error with the same code. [ErrTimeout] also is
// context.DeadlineExceeded.
func (e *Error) Is(target error) bool {
	if target == context.DeadlineExceeded {
		return e == ErrTimeout
	}
	t, ok := target.(*Error)
	return ok && t.code == e.code
}

// CodedError is implemented by error types that are recognized on every node: errors.As
// restores a value of the type from the history. For that, the code must depend only on the type,
// because it is also read from a zero value. The codec encodes the fields; JSON only those that
// are exported:
//
//	type Declined struct{ Reason string }
//
//	func (d *Declined) Error() string   { return "card declined: " + d.Reason }
//	func (*Declined) ErrorCode() string { return "card.declined" }
//
// An exported field of type error is restored as a *[RemoteError].
//
// An [Activity] that returns such an error has got an answer. That does not hold for the errors of libraries which have
// this method by chance: types of other modules whose code varies, and types that also have ErrorMessage, as those of AWS do.
type CodedError interface {
	error
	ErrorCode() string
}

// Errors that Reprise itself returns.
var (
	// ErrTimeout: an activity exceeded one of its time limits, or the time of
	// [WithTimeout], [Orchestration.Within] or [EnterWithin] ran out. In an orchestrator,
	// the error also is context.DeadlineExceeded. At a client it is not: there, that error
	// says that the call has timed out.
	ErrTimeout = NewError("reprise.timeout", "timed out")
	// ErrCanceled: the future or its scope was canceled, or the sub-orchestration ended
	// because it was canceled. See [CanceledError].
	ErrCanceled = NewError("reprise.canceled", "canceled")
	// ErrTerminated: the sub-orchestration was terminated.
	ErrTerminated = NewError("reprise.terminated", "orchestration was terminated")
	// ErrOutcomeUnknown: the activity may have run, but its outcome is unknown. An attempt returned an error
	// without a code, panicked, timed out, was canceled while it ran, or was lost with its node, and no later one
	// succeeded. A [Saga] undoes such a step.
	ErrOutcomeUnknown = NewError("reprise.outcome_unknown", "the outcome of the activity is unknown")
	// ErrPending is returned by an activity that an outside program will complete, with
	// the token of the attempt: [AttemptInfo.Token].
	ErrPending = NewError("reprise.pending", "the activity is completed from outside")
	// ErrInstanceExists: the sub-orchestration was not started, because an instance has its
	// ID; see [ChildID].
	ErrInstanceExists = NewError("reprise.instance_exists", "an instance has this ID")
	// ErrTooDeep: the sub-orchestration was not started, because it would be nested deeper
	// than [history.MaxDepth].
	ErrTooDeep = NewError("reprise.too_deep", "sub-orchestrations are nested too deep")
	// ErrFlooded: an inbox was full. The orchestration was ended because it had received
	// far more events than it took, or because it signaled a full entity too often from a
	// critical section. Or an entity did not accept a call or signal.
	ErrFlooded = NewError("reprise.flooded", "too many messages that were not received")
)

// CanceledError is returned by waits in a canceled scope. errors.Is finds [ErrCanceled]
// in it. It is also the error of a canceled orchestration, and the cause of
// the context of an activity that is not needed any more.
type CanceledError struct {
	// Reason is a text for people. It may be empty.
	Reason string
	cause  error
	// secret is true if Reason is the text of an error, and the codec encrypts those.
	secret bool
	// scopeBorn is the birth of the scope that was canceled first.
	scopeBorn moment
	// refusal is set in the error of a call that never began. It is the cancellation that has refused the call.
	refusal *CanceledError
	// refused is that call, if it may be a cleanup. It learns that the code has asked what the error is.
	refused *refusedCleanup
}

// recordedReason returns the reason for histories and logs.
func (e *CanceledError) recordedReason() string {
	if e.secret {
		return history.EncryptedText
	}
	return e.Reason
}

// Error implements error.
func (e *CanceledError) Error() string {
	if e.Reason == "" {
		return ErrCanceled.message
	}
	return ErrCanceled.message + ": " + e.Reason
}

// ErrorCode implements [CodedError].
func (*CanceledError) ErrorCode() string { return ErrCanceled.code }

// Is reports whether target is [ErrCanceled]. The error of a call that the cancellation has refused also is [ErrNotBegun].
func (e *CanceledError) Is(target error) bool {
	if e != nil && e.refused != nil {
		e.refused.examined.Store(true)
	}
	return ErrCanceled.Is(target) || e != nil && e.refusal != nil && (target == error(ErrNotBegun) || target == error(e.refusal))
}

// Unwrap returns nil: only the error of the canceled scope has the cause. In a run with the old rules, it returns
// [ErrTimeout] for a deadline, or the argument of [Orchestration.Cancel].
func (e *CanceledError) Unwrap() error { return e.cause }

// PanicError is the panic of an activity, an operation or an orchestrator.
type PanicError struct {
	Value string // the value of the panic, as text
	Stack string // functions and source lines of user code, innermost first
}

// Error implements error. The text does not include the stack.
func (e *PanicError) Error() string { return "panic: " + e.Value }

// NonRetryable marks an error as an answer that is not retried, whatever the retry policy says.
// It returns nil for nil.
//
//	if !order.Valid() {
//		return reprise.NonRetryable(errInvalid)
//	}
func NonRetryable(err error) error {
	if err == nil {
		return nil
	}
	return &nonRetryable{err}
}

// nonRetryable marks an error. In a history the mark is Failure.NonRetriable, spelled as in the
// Durable Task protocol.
type nonRetryable struct{ err error }

func (e *nonRetryable) Error() string { return e.err.Error() }

func (e *nonRetryable) Unwrap() error { return e.err }

// IsNonRetryable reports whether [NonRetryable] marked err, or an error that it wraps, on
// any node.
func IsNonRetryable(err error) bool {
	var marked *nonRetryable
	var remote *RemoteError
	return !guard.Endless(err) && (errors.As(err, &marked) || errors.As(err, &remote) && remote.failure.NonRetriable)
}

func misuse(format string, args ...any) string { return "reprise: " + fmt.Sprintf(format, args...) }

// standardErrors has the errors of the standard library that are recognized on every node,
// by code.
var standardErrors = map[string]error{
	"context.canceled":          context.Canceled,
	"context.deadline_exceeded": context.DeadlineExceeded,
}

// systemErrors has the errors for failures that Reprise itself creates, by their type.
var systemErrors = map[string]*Error{
	history.FailureTimeout:        ErrTimeout,
	history.FailureOutcomeUnknown: ErrOutcomeUnknown,
	history.FailureTerminated:     ErrTerminated,
	history.FailureCanceled:       ErrCanceled,
	history.FailureExists:         ErrInstanceExists,
	history.FailureTooDeep:        ErrTooDeep,
	history.FailureFlooded:        ErrFlooded,
	history.FailureTooLarge:       ErrTooLarge,
	history.FailureQueueFull:      ErrQueueFull,
	history.FailureNoQueue:        ErrNoQueue,
	history.FailureOwnPlace:       ErrOwnPlace,
	history.FailureStreamFull:     ErrStreamFull,
}

// RemoteError is an error that was read from a history. errors.Is and errors.As treat it
// like the original: they find values made by [NewError] and types that implement
// [CodedError]. It also is [ErrOutcomeUnknown] if an earlier attempt may have had an
// effect.
type RemoteError struct {
	failure *history.Failure
	codec   Codec
	// deadline is true if a timeout is context.DeadlineExceeded; see [running.timeout].
	deadline bool
	// noMirrors is true if errors.As does not find errors with fields of type error; see
	// [patches.FindsErrorFields].
	noMirrors bool
}

// Failure returns what was recorded. Do not change it.
func (e *RemoteError) Failure() *history.Failure { return e.failure }

// Error returns the text of the original.
func (e *RemoteError) Error() string {
	return e.failure.Text()
}

// Is reports whether the original is target.
func (e *RemoteError) Is(target error) bool {
	if target == error(ErrNotBegun) { // only the cluster can say that: code that returns it has begun
		return e.failure.Type == history.FailureNotBegun
	}
	if sentinel, ok := target.(*Error); ok {
		return sentinel.code != "" && sentinel.code == e.failure.Code || sentinel == systemErrors[e.failure.Type] ||
			sentinel == ErrOutcomeUnknown && e.failure.MayHaveActed
	}
	if e.deadline && target == context.DeadlineExceeded && e.Is(ErrTimeout) {
		return true
	}
	standard := standardErrors[e.failure.Code]
	return standard != nil && standard == target
}

// As sets target to the original, if that has the type of target.
func (e *RemoteError) As(target any) bool {
	if p, ok := target.(**PanicError); ok && e.failure.Type == history.FailurePanic {
		*p = &PanicError{Value: e.failure.Message, Stack: e.failure.Stack}
		return true
	}
	if e.failure.Code == "" || e.failure.Data == nil {
		return false
	}
	out := reflect.ValueOf(target).Elem()
	zero, ok := zeroCoded(out.Type())
	if !ok || zero.Interface().(CodedError).ErrorCode() != e.failure.Code {
		return false
	}
	original, ok := e.decodeCoded(out.Type())
	if ok {
		out.Set(original)
	}
	return ok
}

// zeroCoded returns a value of t whose ErrorCode method can be called.
func zeroCoded(t reflect.Type) (reflect.Value, bool) {
	if !t.Implements(reflect.TypeFor[CodedError]()) || t.Kind() == reflect.Interface {
		return reflect.Value{}, false
	}
	if t.Kind() == reflect.Pointer {
		return reflect.New(t.Elem()), true
	}
	return reflect.Zero(t), true
}

// Unwrap returns the errors that the original wrapped.
func (e *RemoteError) Unwrap() []error {
	inner := make([]error, len(e.failure.Inner))
	for i, f := range e.failure.Inner {
		inner[i] = e.inner(f)
	}
	return inner
}

// inner returns the error for a part of the original.
func (e *RemoteError) inner(f *history.Failure) *RemoteError {
	inner := *e
	inner.failure = f
	return &inner
}

// earlierTimeout is [ErrTimeout], but not context.DeadlineExceeded.
var earlierTimeout = NewError(ErrTimeout.code, ErrTimeout.message)

// timeout returns the [ErrTimeout] for a time limit that the orchestrator sees. errors.Is cannot record the correction:
// code also calls that where replay does not, such as in a logger.
func (r *running) timeout() error {
	if r.h.Rules().Corrected(patches.TimeoutIsDeadline) {
		return ErrTimeout
	}
	return earlierTimeout
}

// errorOf returns the error for a failure of what the orchestrator has started.
func (r *running) errorOf(f *history.Failure) error {
	err := &RemoteError{failure: envelope.OpenFailure(r.codec, f), codec: r.codec}
	err.deadline = errors.Is(err, ErrTimeout) && r.timeout() == ErrTimeout
	for one := range f.All() {
		if isMirrored(one) {
			err.noMirrors = !r.h.Rules().Corrected(patches.FindsErrorFields)
			break
		}
	}
	return err
}

// ErrorOf returns the error for a recorded failure; nil for nil.
func ErrorOf(c Codec, f *history.Failure) error {
	if f == nil {
		return nil
	}
	return &RemoteError{failure: envelope.OpenFailure(c, f), codec: c}
}

package host

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// failure is an error on its way between host and guest.
type failure struct {
	Message string          `json:"message"`
	Code    string          `json:"code,omitempty"`
	Codes   []string        `json:"codes,omitempty"`
	Data    json.RawMessage `json:"data,omitempty"`
	Ref     int             `json:"ref,omitempty"`
	Cause   *failure        `json:"cause,omitempty"`
	Stack   string          `json:"stack,omitempty"`
	Status  string          `json:"status,omitempty"`

	Bug          bool     `json:"bug,omitempty"`
	Unfit        bool     `json:"unfit,omitempty"`
	NonRetryable bool     `json:"nonRetryable,omitempty"`
	RetryAfter   duration `json:"retryAfter,omitzero"`
	HoldAll      duration `json:"holdAll,omitzero"`
}

// refOfCall marks the failure of a request whose Go error the host has not kept.
const refOfCall = -1

// systemErrors are those that errors.Is finds although no part of the error has their code. The first one that fits says
// best what has happened.
var systemErrors = []*reprise.Error{
	reprise.ErrTimeout, reprise.ErrCanceled, reprise.ErrTerminated, reprise.ErrInstanceExists, reprise.ErrTooDeep,
	reprise.ErrFlooded, reprise.ErrTooLarge, reprise.ErrQueueFull, reprise.ErrNoQueue, reprise.ErrOwnPlace,
	reprise.ErrStreamFull, reprise.ErrOutcomeUnknown, reprise.ErrNotBegun,
}

// failureOf returns what the guest learns of an error; nil for nil. The data may still be encrypted: [guest.send] opens it.
func failureOf(err error) *failure {
	if err == nil {
		return nil
	}
	f := &failure{Message: err.Error(), NonRetryable: reprise.IsNonRetryable(err)}
	for _, known := range systemErrors {
		f.Codes = appendIf(f.Codes, errors.Is(err, known), known.ErrorCode())
	}
	parts := slices.Collect(reprise.FailureOf(reprise.JSON, err).All())
	for _, part := range parts {
		f.Stack = cmp.Or(f.Stack, part.Stack)
		// Only the cluster can say that a call never began, and errors.Is knows when it has.
		if code := part.Code; code != "" && code != reprise.ErrNotBegun.ErrorCode() && !slices.Contains(f.Codes, code) {
			f.Codes = append(f.Codes, code)
		}
	}
	if len(f.Codes) == 0 {
		return f
	}
	f.Code = f.Codes[max(slices.IndexFunc(f.Codes, isUsersCode), 0)]
	if i := slices.IndexFunc(parts, func(p *history.Failure) bool { return p.Code == f.Code && p.Data != nil }); i >= 0 {
		f.Data = json.RawMessage(parts[i].Data)
	}
	return f
}

func isUsersCode(code string) bool {
	return !strings.HasPrefix(code, "reprise.") && code != "context.canceled" && code != "context.deadline_exceeded"
}

// asError returns the Go error for a failure of the guest; nil for nil. cause is the error that it wraps. If that is nil,
// f.Cause counts. The caller looks up f.Ref, and deals with a bug or a value that is unfit.
func (f *failure) asError(cause error) error {
	if f == nil {
		return nil
	}
	if f.Ref == refOfCall { // its code is no answer of a service
		plain := *f
		plain.Ref, plain.Code = 0, ""
		f = &plain
	}
	var err error
	hasGoCause := cause != nil
	if !hasGoCause {
		cause = f.Cause.asError(nil)
	}
	switch {
	case f.Code != "" && !isAbsent(f.Data):
		err = &codedError{reprise.NewError(f.Code, f.Message), f.Data, cause}
	case f.Code != "" && cause == nil:
		err = reprise.NewError(f.Code, f.Message)
	case f.Code != "":
		err = &wrappingError{f.Message, []error{reprise.NewError(f.Code, f.Message), cause}}
	case f.Stack != "" && !hasGoCause && !f.Cause.hasMarks(): // only a recorded error has room for a stack
		recorded := &history.Failure{Message: f.Message, Stack: f.Stack}
		recorded.Inner = appendIf(nil, cause != nil, reprise.FailureOf(reprise.JSON, cause))
		err = reprise.ErrorOf(reprise.JSON, recorded)
	default:
		err = &wrappingError{f.Message, appendIf(nil, cause != nil, cause)}
	}
	after, afterErr := parseDuration(f.RetryAfter)
	hold, holdErr := parseDuration(f.HoldAll)
	if wrong := errors.Join(afterErr, holdErr); wrong != nil {
		err = fmt.Errorf("%w; the wait that it asks for is ignored: %w", err, wrong)
	}
	if err = reprise.HoldAll(reprise.RetryAfter(err, after), hold); f.NonRetryable {
		return reprise.NonRetryable(err)
	}
	return err
}

// hasMarks reports whether f or one of its causes is more than a text.
func (f *failure) hasMarks() bool {
	return f != nil && (f.Code != "" || f.NonRetryable || !isAbsent(f.RetryAfter) || !isAbsent(f.HoldAll) || f.Cause.hasMarks())
}

// codedError is an error of the guest with a code and data. Go code can read that into a type with the same code.
type codedError struct {
	plain *reprise.Error
	data  json.RawMessage
	cause error
}

func (e *codedError) Error() string { return e.plain.Error() }

// Foreign implements [internalapi.ForeignError].
func (*codedError) Foreign() {}

// ErrorCode implements [reprise.CodedError].
func (e *codedError) ErrorCode() string { return e.plain.ErrorCode() }

// Unwrap includes the plain error. That makes it an answer, although its code does not follow from its type.
func (e *codedError) Unwrap() []error { return appendIf([]error{e.plain}, e.cause != nil, e.cause) }

// MarshalJSON implements [json.Marshaler].
func (e *codedError) MarshalJSON() ([]byte, error) { return e.data, nil }

// wrappingError has a text of its own, whatever it wraps.
type wrappingError struct {
	message string
	causes  []error
}

func (e *wrappingError) Error() string { return e.message }

func (e *wrappingError) Unwrap() []error { return e.causes }

// Foreign implements [internalapi.ForeignError].
func (*wrappingError) Foreign() {}

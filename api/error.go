package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// Error is the error of a call, in a node and in its callers. Other errors wrap it, so use [CodeOf] or [ErrorOf] to
// find it.
//
// Its JSON form is {"code": "limited", "message": "…", "retryAfter": "200ms"}; the last field may be absent.
type Error struct {
	Code    Code
	Message string // for people
	// RetryAfter is when another try may succeed. 0: that is not known.
	RetryAfter time.Duration
	// Err is what the error wraps; it may be nil. The codes in it do not count.
	Err error
}

// Errorf is [fmt.Errorf] for an error with a code. It also declares sentinels:
//
//	var ErrDrainRefused = api.Errorf(api.CodeRefused, "drain refused")
func Errorf(code Code, format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: err.Error(), Err: err}
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// NothingDone reports whether the request had no effect. An overload promises that only together with a time for the
// next try: otherwise the node may have done a part of the request.
func (e *Error) NothingDone() bool {
	return e.Code.NothingDone() || e.Code == CodeOverloaded && e.RetryAfter > 0
}

type errorJSON struct {
	Code       Code   `json:"code"`
	Message    string `json:"message"`
	RetryAfter string `json:"retryAfter,omitempty"`
}

// MarshalJSON implements [json.Marshaler].
func (e Error) MarshalJSON() ([]byte, error) {
	form := errorJSON{Code: e.Code, Message: e.Message}
	if e.RetryAfter > 0 {
		form.RetryAfter = e.RetryAfter.String()
	}
	return json.Marshal(form)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (e *Error) UnmarshalJSON(data []byte) (err error) {
	var form errorJSON
	if err := json.Unmarshal(data, &form); err != nil {
		return err
	}
	*e = Error{Code: form.Code, Message: form.Message}
	if form.RetryAfter != "" {
		e.RetryAfter, err = time.ParseDuration(form.RetryAfter)
	}
	return err
}

// CodeOf returns the code of an error of a node or of the Go client. It is [CodeInternal] for an error without one,
// and empty for nil.
func CodeOf(err error) Code {
	if err == nil {
		return ""
	}
	return decisiveError(err).Code
}

// ErrorOf returns an error as callers get to see it: with its whole text, and the code and data of what it wraps. It
// returns nil for nil.
func ErrorOf(err error) *Error {
	if err == nil {
		return nil
	}
	e := decisiveError(err)
	e.Message, e.Err = err.Error(), err
	return &e
}

// lowerErrors gives codes to the errors of packages that cannot import this one.
var lowerErrors = []Error{
	{Code: CodeRefused, Err: history.ErrNotRewindable},
	{Code: CodeRefused, Err: history.ErrNotForkable},
	{Code: CodeCursor, Err: history.ErrCursor},
	{Code: CodeIndex, Err: history.ErrIndex},
	{Code: CodeNoHandler, Err: contract.ErrNoHandler},
	{Code: CodeUnbound, Err: contract.ErrUnbound},
	{Code: CodeCanceled, Err: context.Canceled},
	{Code: CodeTimeout, Err: context.DeadlineExceeded},
}

// decisiveError returns the part of an error whose code comes first in [codeTable].
func decisiveError(err error) Error {
	parts := appendCoded(nil, err)
	for _, lower := range lowerErrors {
		if errors.Is(err, lower.Err) {
			parts = append(parts, lower)
		}
	}
	if _, bad := errors.AsType[*history.InvalidIDError](err); bad {
		parts = append(parts, Error{Code: CodeInvalid})
	}
	decisive := Error{Code: CodeInternal}
	for i, part := range parts {
		if i == 0 || part.Code.rank() < decisive.Code.rank() {
			decisive = part
		}
	}
	return decisive
}

// appendCoded appends the outermost [Error] on each branch of an error's tree. It finds them as [errors.As] does.
func appendCoded(found []Error, err error) []Error {
	var coded *Error
	if e, ok := err.(interface{ As(any) bool }); ok && e.As(&coded) {
		return append(found, *coded)
	}
	switch e := err.(type) {
	case *Error:
		return append(found, *e)
	case interface{ Unwrap() error }:
		return appendCoded(found, e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, branch := range e.Unwrap() {
			found = appendCoded(found, branch)
		}
	}
	return found
}

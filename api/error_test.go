package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

func TestCodeOf(t *testing.T) {
	unavailable := Errorf(CodeUnavailable, "no answer")
	for _, c := range []struct {
		err  error
		want Code
	}{
		{nil, ""},
		{errors.New("surprise"), CodeInternal},
		{fmt.Errorf("read: %w", ErrRetired), CodeNotFound},
		{&ExpiredError{}, CodeRequestExpired},
		{&LimitError{}, CodeLimited},
		{fmt.Errorf("%w: it runs", history.ErrNotRewindable), CodeRefused},
		{contract.ErrPanicked, CodeUnbound},
		{history.ValidateOrchestrationID(""), CodeInvalid},
		{context.DeadlineExceeded, CodeTimeout},
		{fmt.Errorf("%w: %w", context.Canceled, ErrNotLeading), CodeNotLeading},
		{errors.Join(ErrNotFound, unavailable), CodeUnavailable},
		{errors.Join(ErrExists, ErrOtherInput), CodeOtherInput},
		{Errorf(CodeFrozen, "%w: frozen", unavailable), CodeFrozen},
		{&Error{Code: "of-a-later-release"}, "of-a-later-release"},
	} {
		if got := CodeOf(c.err); got != c.want {
			t.Errorf("%v: got %q, want %q", c.err, got, c.want)
		}
	}
}

func TestNothingDone(t *testing.T) {
	refusal := &OverloadError{RetryAfter: time.Second}
	for err, want := range map[error]bool{
		refusal: true, ErrFull: true, ErrOverloaded: false, ErrRequestExpired: false,
		errors.Join(refusal, ErrNotLeading): false, &Error{Code: "of-a-later-release"}: false,
	} {
		if got := ErrorOf(err).NothingDone(); got != want {
			t.Errorf("%v: got %v", err, got)
		}
	}
}

func TestErrorAsJSON(t *testing.T) {
	for err, want := range map[error]string{
		fmt.Errorf("read: %w", ErrNotFound):                            `{"code":"not-found","message":"read: no such instance"}`,
		&LimitError{Limit: "full", RetryAfter: 200 * time.Millisecond}: `{"code":"limited","message":"the task hub takes no start now: full","retryAfter":"200ms"}`,
	} {
		sent := ErrorOf(err)
		data, failed := json.Marshal(sent)
		if failed != nil || string(data) != want {
			t.Errorf("got %s, %v; want %s", data, failed, want)
		}
		var got Error
		if failed = json.Unmarshal(data, &got); failed != nil || got != (Error{Code: sent.Code, Message: sent.Message, RetryAfter: sent.RetryAfter}) {
			t.Errorf("%s came back as %+v, %v", data, got, failed)
		}
	}
}

package client

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api"
)

// A caller sees the code that the node has sent, and the documented error for it.
func TestCodesOfNodes(t *testing.T) {
	for _, code := range api.Codes() {
		got := classify(t.Context(), status.Error(codes.Code(code.GRPCCode()), "said"), metadata.Pairs("reprise-error", string(code)))
		if api.CodeOf(got.err) != code || got.err.Error() != "said" {
			t.Errorf("%s arrives as %q, with the code %s", code, got.err, api.CodeOf(got.err))
		}
		if unavailable := errors.Is(got.err, ErrUnavailable); got.again && !unavailable || unavailable && errors.Is(got.err, ErrRefused) {
			t.Errorf("%s: %+v", code, got)
		}
		if errors.Is(got.err, ErrRefused) && !code.NothingDone() && !got.revoked { // a call turns that into ErrExpired
			t.Errorf("%s is ErrRefused, although the request may have had an effect", code)
		}
	}
}

func TestCodesOfTheClient(t *testing.T) {
	issuerDown := answerOf(api.CodeIssuerDown, "said", nil).err
	for err, want := range map[error]api.Code{
		ErrTLS: api.CodeUnavailable, ErrFrozen: api.CodeFrozen, ErrOverloaded: api.CodeOverloaded,
		ErrNotTaken: api.CodeEnded, ErrEnded: api.CodeNoReply, &ExistsError{}: api.CodeExists,
		tokenError{ErrIssuerDown}:                  api.CodeIssuerDown,
		&EndedError{err: context.DeadlineExceeded}: api.CodeFailed,
		// The last attempt did nothing, but an earlier one may have.
		fmt.Errorf("%w: %w", ErrExpired, ErrDenied):      api.CodeRequestExpired,
		fmt.Errorf("%w: %w", ErrUnavailable, issuerDown): api.CodeUnavailable,
	} {
		if got := api.CodeOf(err); got != want {
			t.Errorf("%v: got %s, want %s", err, got, want)
		}
	}
}

// A node that cannot check the token has not begun the call, so a later refusal leaves no doubt.
func TestIssuerDownDidNothing(t *testing.T) {
	if got := answerOf(api.CodeIssuerDown, "said", nil); !got.again || !got.undone {
		t.Errorf("got %+v", got)
	}
}

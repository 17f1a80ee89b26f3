package rpc

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
)

// Errors keep their identity and their text on the way to another node.
func TestCodes(t *testing.T) {
	seen := make(map[Code]bool)
	for _, c := range codes {
		if seen[c.code] || c.code <= CodeOther || c.code == codeRedirect || c.code == codeExpired {
			t.Errorf("code %d is used twice", c.code)
		}
		seen[c.code] = true
		_, err := DecodeAnswer(EncodeAnswer(nil, c.err))
		if !errors.Is(err, c.err) || err.Error() != c.err.Error() {
			t.Errorf("%v came back as %v", c.err, err)
		}
	}
	var redirect *RedirectError
	if _, err := DecodeAnswer(EncodeAnswer(nil, &RedirectError{"b"})); !errors.As(err, &redirect) || redirect.To != "b" || !errors.Is(err, ErrNotHere) {
		t.Errorf("redirect came back as %v", err)
	}
	var expired *api.ExpiredError
	clock := time.Unix(1, 2).UTC()
	if _, err := DecodeAnswer(EncodeAnswer(nil, fmt.Errorf("x: %w", &api.ExpiredError{Clock: clock}))); !errors.As(err, &expired) || !expired.Clock.Equal(clock) || !errors.Is(err, api.ErrRequestExpired) {
		t.Errorf("a refusal as too old came back as %v", err)
	}
}

// A new error needs no number of its own.
func TestUnlistedErrorsKeepTheirCode(t *testing.T) {
	for _, code := range []api.Code{api.CodeRefused, api.CodeNotFound, api.CodeInvalid, api.CodeUnavailable} {
		_, err := DecodeAnswer(EncodeAnswer(nil, api.Errorf(code, "new")))
		if api.CodeOf(err) != code || err.Error() != "new" || errors.Is(err, api.ErrRetired) || errors.Is(err, api.ErrSuspendedAbove) {
			t.Errorf("%s came back as %q, with the code %s", code, err, api.CodeOf(err))
		}
	}
}

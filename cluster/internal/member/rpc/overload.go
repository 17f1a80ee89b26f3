package rpc

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/reason"
)

// A [api.OverloadError] crosses nodes with the code of [api.ErrOverloaded]. Its text has the
// reason and the time. It does not say that nothing was done: the caller may have tried the request at another
// leader before.

func overloadText(e *api.OverloadError) string { return reason.PeerOverload(e.Reason, e.RetryAfter) }

// overloadFromText returns the error for which overloadText returned the text; nil for other texts.
func overloadFromText(text string) *api.OverloadError {
	why, after, ok := reason.ReadPeerOverload(text)
	if !ok {
		return nil
	}
	return &api.OverloadError{Reason: why, RetryAfter: after}
}

// AfterUnknownOutcome returns the error of a request of which an earlier try may have taken effect. A
// refusal under load becomes an [ErrUnavailable], which does not say that nothing was done. Other errors stay.
func AfterUnknownOutcome(err error) error {
	if !errors.Is(err, api.ErrOverloaded) {
		return err
	}
	return fmt.Errorf("%w: an earlier try may have taken effect, and now the %w", ErrUnavailable, api.ErrOverloaded)
}

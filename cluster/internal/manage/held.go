package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// heldCode returns the code of an instance that is held, or whose query is. The error is [leader.ErrStale] for
// any other instance.
func (rp *Repairs) heldCode(ctx context.Context, ref leader.InstanceRef, run leader.Run) (crashes.Subject, error) {
	s := crashes.Subject{Hub: ref.Hub, Instance: ref.ID}
	var causes []history.Cause
	if entity, _ := ref.ID.Entity(); ref.ID.IsEntity() {
		e, err := rp.runs.Entity(ctx, leader.EntityStatusRequest{Entity: ref})
		if err != nil {
			return s, err
		}
		s.Name, causes = "@"+entity, e.Causes
	} else {
		in, err := rp.runs.Status(ctx, leader.StatusRequest{Instance: ref, Run: run})
		if err != nil {
			return s, err
		}
		s.Name, s.Version, causes = in.Name, in.Version, in.Causes
	}
	if !slices.ContainsFunc(causes, func(c history.Cause) bool { return c.State == history.CodeEndsProcess }) && !rp.code.Guard.HoldsQuery(s) {
		return s, errNotHeld
	}
	return s, nil
}

var errNotHeld error = notHeldError{}

type notHeldError struct{}

func (notHeldError) Error() string { return "its code is not quarantined" }

func (notHeldError) Unwrap() error { return leader.ErrStale }

// retryHeld gives a held instance a try. The nodes learn of it in a moment.
func (rp *Repairs) retryHeld(ctx context.Context, of leader.PendingActivity) error {
	s, err := rp.heldCode(ctx, of.Instance, of.Run)
	if err == nil {
		rp.code.Guard.Retry(s)
	}
	return err
}

// previewRetryHeld says what retryHeld would do.
func (rp *Repairs) previewRetryHeld(ctx context.Context, ref leader.InstanceRef) (history.Preview, error) {
	s, err := rp.heldCode(ctx, ref, "")
	switch {
	case errors.Is(err, errNotHeld):
		return history.Preview{Refusal: "Its code is not quarantined."}, nil
	case err != nil:
		return history.Preview{}, err
	}
	return history.Preview{Consequences: []string{
		fmt.Sprintf("The code of %s runs again in a few seconds.", s.Code()),
		"If the cause is still there, it ends one or two more processes, and is quarantined again.",
	}}, nil
}

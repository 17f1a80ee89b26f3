package partition

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
)

// ErrUnsupported says that an episode decided something that cannot be recorded.
var ErrUnsupported = errors.New("decision is not supported")

// Validate reports why the decisions of an episode cannot be recorded. The invalid call of a worker can:
// it fails.
func Validate(r *Record, ep history.Episode) error {
	if err := history.ValidateTags(ep.Tags); err != nil {
		return fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	if err := ValidatePublished(ep.Published); err != nil {
		return fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	if s := ep.Setup; s != nil {
		if err := s.Queue.Validate(); err != nil {
			return fmt.Errorf("%w: %w", ErrUnsupported, err)
		}
	}
	last := r.LastID
	for i, e := range ep.Decided {
		if e.ID <= last {
			return fmt.Errorf("%w: decision with ID %d after %d", ErrUnsupported, e.ID, last)
		}
		last = e.ID
		if err := decision.Check(e.Body); err != nil && (ep.Worker == nil || decision.RefusedCall(e) == nil) {
			return fmt.Errorf("%w: %w", ErrUnsupported, err)
		}
		child, err := StartOfEvent(e)
		if child != nil {
			err = decision.Check(child)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", ErrUnsupported, err)
		}
		if r.Entity == nil && onlyForEntities(e.Body) {
			return fmt.Errorf("%w: an orchestration decides what only entities may: %s", ErrUnsupported, history.Describe(e))
		}
		if e.Body.Kind() == history.KindSubOrchestrationInstanceCreated {
			if _, err := e.Note(); err != nil {
				return fmt.Errorf("%w: %w", ErrUnsupported, err)
			}
		}
		if e.Body.Kind() == history.KindExecutionCompleted && i != len(ep.Decided)-1 {
			return fmt.Errorf("%w: a decision after the completion", ErrUnsupported)
		}
	}
	return validatePlace(r, ep.Decided)
}

// onlyForEntities reports whether only an entity may decide this: to start an orchestration that tells it
// its end, begins later or replaces another one, or to cancel any orchestration.
func onlyForEntities(body history.Body) bool {
	switch b := body.(type) {
	case *history.SubOrchestrationInstanceCreated:
		return b.TellEnd != "" || !b.ScheduledStart.IsZero() || b.ReplacesEnded
	case *history.SubOrchestrationInstanceCanceled:
		return b.Instance != ""
	}
	return false
}

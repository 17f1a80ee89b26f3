//go:build long

package sim

import (
	"fmt"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// checkAttempts checks that no fault has dropped or doubled a recorded attempt in the outcome of an activity.
func checkAttempts(outcome history.Event) error {
	all := history.AttemptsIn(outcome.Body)
	if len(all) > history.MaxRecordedAttempts {
		return fmt.Errorf("%d attempts are recorded", len(all))
	}
	next := int32(1)
	for i, a := range all {
		switch {
		case a.Number < next, a.Number > next && len(all) < history.MaxRecordedAttempts:
			return fmt.Errorf("attempt %d is recorded where %d belongs: %+v", a.Number, next, all)
		case a.End.After(outcome.Time), a.End.IsZero() && i < len(all)-1:
			return fmt.Errorf("attempt %d did not end before the outcome at %v: %+v", a.Number, outcome.Time, all)
		}
		// A lost attempt runs again with its number. If it has lost several workers, it pauses first.
		if next = a.Number; !a.Retry.IsZero() && !strings.HasPrefix(a.Error, "its worker was lost") {
			next++
		}
	}
	return nil
}

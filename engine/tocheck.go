package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// AskForCheck names a step for a person, until withdraw is called. It is no decision: a replay names the step again.
func (h *Handle) AskForCheck(step history.StepToCheck) (withdraw func()) {
	x := h.x
	x.toCheck = append(x.toCheck, &step)
	return func() {
		x.toCheck = slices.DeleteFunc(x.toCheck, func(other *history.StepToCheck) bool { return other == &step })
	}
}

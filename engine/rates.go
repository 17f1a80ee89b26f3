package engine

import (
	"errors"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// CheckRates returns why an activity must not be scheduled, or nil. problem is the answer by the present rates of its
// limiter; use is nil if it has none. Rates may change with each release, so a replay gives the recorded answer.
func (h *Handle) CheckRates(activity string, use *history.LimiterUse, problem error) error {
	x := h.x
	if x.replay.active {
		return h.recordedRefusal(use, problem)
	}
	if problem == nil || x.unwinding {
		return problem
	}
	if use.Rates.Validate() == nil && x.kept.hasKeptResult(activity) {
		return nil
	}
	h.checkUse("start something")
	reason := history.Shorten(problem.Error(), 500)
	h.decide(&history.PatchApplied{Patch: patches.RefusedByRates + reason})
	return errors.New(reason)
}

func (h *Handle) recordedRefusal(use *history.LimiterUse, problem error) error {
	for i, e := range h.x.replay.recorded[h.x.replay.cursor:] {
		switch b := e.Body.(type) {
		case *history.PatchApplied:
			if reason, ok := strings.CutPrefix(b.Patch, patches.RefusedByRates); ok && i == 0 && !h.x.unwinding {
				h.checkUse("start something")
				h.decide(b)
				return errors.New(reason)
			}
			if history.IsTurnFull(b) { // a refusal would stand before it
				return nil
			}
			if problem != nil {
				continue
			}
		case *history.TaskScheduled:
			// Release 0.4 recorded no refusals, so this may be a later, cheaper call. It has the rates of that time.
			if problem != nil && b.Options != nil && allowed(b.Options.Limiter, use) {
				return nil
			}
		}
		break
	}
	return problem
}

// allowed reports whether a use was possible when another one, which may be nil, was recorded.
func allowed(recorded, use *history.LimiterUse) bool {
	if recorded == nil || recorded.Limiter != use.Limiter {
		return false
	}
	units := recorded.Rates.Units.Amount
	return units == 0 || use.Cost <= max(units, recorded.Cost)
}

// hasKeptResult reports whether the next call of an activity may be one that has finished before a rewind.
func (kp *KeptSteps) hasKeptResult(activity string) bool {
	intent, _ := history.IntentOf(&history.TaskScheduled{Name: activity})
	group := kp.decisions.groups[intent.Group()]
	return group != nil && slices.ContainsFunc(group.all, func(d *keptDecision) bool { return d.Done && !d.repeated })
}

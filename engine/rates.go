package engine

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// refusedByRates begins the name of the patch that records a call which the rates of its limiter do not allow. The
// reason follows.
const refusedByRates = "reprise.refused-by-rates: "

// CheckRates returns why an activity must not be scheduled, or nil. problem is the answer by the present rates of its
// limiter; use is nil if it has none. Rates may change with each release, so a replay gives the recorded answer.
// isInput reports whether a recorded payload has the value of the call's input.
func (h *Handle) CheckRates(activity string, use *history.LimiterUse, problem error, isInput func(history.Payload) bool) error {
	x := h.x
	if x.replay.active {
		if err := h.recordedRefusal(use, problem); err != nil {
			return err
		}
		return h.unrecordedRefusal(activity, use, isInput)
	}
	if problem == nil || x.level < history.EffectsLevel || x.unwinding {
		return problem
	}
	if use.Rates.Validate() == nil && x.hasKeptResult(activity) {
		return nil
	}
	h.checkUse("start something")
	reason := history.Shorten(problem.Error(), 500)
	h.decide(&history.PatchApplied{Patch: refusedByRates + reason})
	return errors.New(reason)
}

func (h *Handle) recordedRefusal(use *history.LimiterUse, problem error) error {
	for i, e := range h.x.replay.recorded[h.x.replay.cursor:] {
		switch b := e.Body.(type) {
		case *history.PatchApplied:
			if reason, ok := strings.CutPrefix(b.Patch, refusedByRates); ok && i == 0 && !h.x.unwinding {
				h.checkUse("start something")
				h.decide(b)
				return errors.New(reason)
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

// unrecordedRefusal repeats a refusal from below [history.EffectsLevel], if the next recorded call shows it: that is
// another call, and its rates are too low for this one.
//
// New code with another input and a higher cost looks the same. So the call that then takes the recorded one's place
// must have its cost, or the execution stops.
func (h *Handle) unrecordedRefusal(activity string, use *history.LimiterUse, isInput func(history.Payload) bool) error {
	x := h.x
	rest := x.replay.recorded[x.replay.cursor:]
	i := slices.IndexFunc(rest, func(e history.Event) bool { return e.Body.Kind() != history.KindPatchApplied })
	if i < 0 || !countsUnits(rest[i].Body) || rest[i].HasNote() || x.unwinding {
		return nil
	}
	next := rest[i].Body.(*history.TaskScheduled)
	then := next.Options.Limiter
	sameLimiter := use != nil && use.Limiter == then.Limiter
	if sameLimiter && !allowed(then, use) && (next.Name != activity || rest[i].Omitted > 0 || !isInput(next.Input)) {
		x.replay.fallback = then
		return CheckCost(use.Limiter, use.Cost, then.Rates.Units)
	}
	if x.replay.fallback == then && (!sameLimiter || use.Cost != then.Cost) {
		h.checkUse("start something")
		x.diverge(history.Event{ID: x.nextID, Body: &history.TaskScheduled{Name: activity, Options: &history.TaskOptions{Limiter: use}}})
		x.blockForever()
	}
	return nil
}

// countsUnits reports whether a decision is a call through a limiter with units. From [history.EffectsLevel] on it has a
// note, which may be empty, to say that no refusal before it is missing.
func countsUnits(decision history.Body) bool {
	task, ok := decision.(*history.TaskScheduled)
	return ok && task.Options != nil && task.Options.Limiter != nil && task.Options.Limiter.Rates.Units.Amount > 0
}

// CheckCost returns an error if a cost is above the units of a limiter.
func CheckCost(limiter string, cost int64, units history.Quota) error {
	if units.Amount > 0 && cost > units.Amount {
		return fmt.Errorf("a cost of %d units, but limiter %q has only %d in %v", cost, limiter, units.Amount, units.Window)
	}
	return nil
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
func (x *Execution) hasKeptResult(activity string) bool {
	intent, _ := history.IntentOf(&history.TaskScheduled{Name: activity})
	group := x.kept.groups[intent.Group()]
	return group != nil && slices.ContainsFunc(group.all, func(d *keptDecision) bool { return d.Done && !d.repeated })
}

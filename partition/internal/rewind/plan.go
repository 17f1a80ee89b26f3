package rewind

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// Plan says how far an instance goes back, and what becomes of its decisions.
type Plan struct {
	Past *Past
	Way
	onWorker                          bool
	AfterClock, Handled, Unrepeatable stepnames.List
}

// NewPlan chooses the way of a rewind, also if that is refused.
func NewPlan(p *Past, choice history.Undone, onWorker bool) (w *Plan, err error) {
	w = &Plan{Past: p, onWorker: onWorker}
	w.Way, err = p.WayBack(choice)
	w.voidUndone(choice)
	return w, err
}

// Settle completes the plan with what earlier rewinds have kept. With objects, it refuses what might act twice.
func (w *Plan) Settle(left []history.KeptDecision, shared map[int32]SharedTries, objects bool) error {
	w.AfterClock = w.stepsAfterClock(left)
	var objections []string
	if objects {
		objections = w.objections() // joinTries changes the outcomes
	}
	w.joinTries(shared)
	w.skipRetried()
	w.keepSettled()
	w.settleLocals()
	if w.Handled, w.Unrepeatable = w.handledFailures(left), w.unrepeatableSteps(); objects {
		objections = append(objections, cmp.Or(w.whyHandled(), w.whyReordered(left), w.whyCleanedUp()), w.whyUnrepeatable())
	}
	return refuseRepeats(objections)
}

// IsReturned reports whether the instance gets the outcome of a decision once more.
func (w *Plan) IsReturned(d *Decision) bool {
	return d != nil && d.IsOpen(w.Cut) && d.Outcome != nil && (!d.Failed() && !w.askedInVain(d) || d.Settled)
}

// IsResumed reports whether what a decision started is pending again.
func (w *Plan) IsResumed(d *Decision) bool {
	return d.IsOpen(w.Cut) && !w.IsReturned(d) && !w.StaysCanceled(d)
}

// RunsAgain reports whether the work of a decision is done a second time, if the code decides the same again.
func (w *Plan) RunsAgain(d *Decision) bool {
	switch {
	case d.Void:
		return true
	case d.Body.Kind() == history.KindLocalTaskRun:
		return d.Row >= w.Cut && (d.Local == nil || !d.Local.Last.HasResult() && !d.Local.Last.Settled)
	case !d.IsWork(), d.Settled:
		return false
	case d.Row < w.Cut:
		return w.IsResumed(d)
	}
	return !d.HasResult()
}

package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// If the code retries a step, the history has only a timer for the back-off, and that may be any other timer. So a guarded
// rewind takes each timer that has followed a failure at once for its back-off.

// findBackOffs sets [Decision].backOffs.
func (p *Past) findBackOffs() {
	timers := make(map[int64][]*Decision)
	for _, d := range p.InDecidedOrder() {
		if d.Body.Kind() == history.KindTimerCreated {
			timers[d.Row] = append(timers[d.Row], d)
		}
	}
	for _, d := range p.Decisions {
		if !d.IsStep() || !d.mayRetry() {
			continue
		}
		row := d.EndedIn()
		if d.Local != nil && len(timers[row]) == 0 && (history.Episode{Decided: p.Rows[row]}).Paused() {
			row++
		}
		d.backOffs = timers[row]
	}
}

// backsOffAtCut reports whether the code may wait there for the next try.
func (w *Plan) backsOffAtCut(d *Decision) bool {
	return !d.Void && slices.ContainsFunc(d.backOffs, func(timer *Decision) bool { return timer.IsOpen(w.Cut) })
}

// lacksNextTry reports whether the run may have ended, or canceled the step, during its back-off.
func (d *Decision) lacksNextTry() bool {
	return slices.ContainsFunc(d.backOffs, func(timer *Decision) bool { return timer.Outcome == nil })
}

// MayBeRetried reports whether a decision before the cut needs its mark kept, for a retry of its overtaken step.
func (w *Plan) MayBeRetried(d *Decision) bool { return w.backsOffAtCut(d) && w.MarkOf(d).dormant }

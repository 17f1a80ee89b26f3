package rewind

import "github.com/reprise-run/reprise/history"

// If the code retries a step, the history has only a timer for the back-off, and that may be any other timer. So a guarded
// rewind takes each timer that has followed a failure at once for its back-off.

// backOff describes the timers that an episode has started.
type backOff struct {
	atCut   bool // one is open there, so the code may wait for the next try
	unfired bool // the code has not seen one fire, so a next try may be missing
}

// findBackOffs sets [Decision].backOff.
func (w *Plan) findBackOffs() {
	timers := make(map[int64]backOff)
	for _, d := range w.Past.Decisions {
		if d.Body.Kind() == history.KindTimerCreated {
			timers[d.Row] = backOff{atCut: timers[d.Row].atCut || d.IsOpen(w.Cut), unfired: timers[d.Row].unfired || d.Outcome == nil}
		}
	}
	for _, d := range w.Past.Decisions {
		if !d.IsStep() || !d.mayRetry() || d.Void {
			continue
		}
		row := d.EndedIn()
		if _, found := timers[row]; !found && d.Local != nil && (history.Episode{Decided: w.Past.Rows[row]}).Paused() {
			row++
		}
		d.backOff = timers[row]
	}
}

// MayBeRetried reports whether a decision before the cut needs its mark kept, for a retry of its overtaken step.
func (w *Plan) MayBeRetried(d *Decision) bool { return d.backOff.atCut && w.MarkOf(d).dormant }

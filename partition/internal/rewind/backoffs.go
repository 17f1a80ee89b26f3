package rewind

import "github.com/reprise-run/reprise/history"

// If the code retries a step, the history has only a timer for the back-off. In a run with a [history.Seed], that timer
// names its try. Where it does not, each timer that has followed a failure at once may be one. That is so in other runs, and
// for the requests of durablehttp. A loop of the user's own needs no end to its retries, because each is a new step.

// backOff describes the timers that an episode has started.
type backOff struct {
	atCut    bool // one is open there, so the code may wait for the next try
	retryDue bool // a retry was due, or may have been: the code has not begun it
}

// findBackOffs sets [Decision].backOff.
func (w *Plan) findBackOffs() {
	for d, b := range w.Past.backOffs(w.Cut) {
		d.backOff = b
	}
}

// backOffs returns what has followed each try that may be retried.
func (p *Past) backOffs(cut int64) map[*Decision]backOff {
	timers, due, noted := make(map[int64]backOff), make(map[*Decision]bool), false
	for _, d := range p.InDecidedOrder() {
		if noted = noted || !d.Seed().IsZero(); d.Body.Kind() != history.KindTimerCreated {
			continue
		}
		timers[d.Row] = backOff{atCut: timers[d.Row].atCut || d.IsOpen(cut), retryDue: timers[d.Row].retryDue || d.Outcome == nil}
		if try := p.Decisions[d.ID-d.sinceTry]; d.sinceTry > 0 && try != nil {
			last := try.lastTry() // a cancellation may have come between the back-off of a local activity and its next try
			due[last] = due[last] || d.Outcome == nil || last.Local != nil && last.ID < d.ID
		}
	}
	all := make(map[*Decision]backOff)
	for _, d := range p.Decisions {
		if !d.IsStep() || !d.mayRetry() || d.Void {
			continue
		}
		row := d.EndedIn()
		if _, found := timers[row]; !found && d.Local != nil && (history.Episode{Decided: p.Rows[row]}).Paused() {
			row++
		}
		guessed := !noted || d.keyed != nil
		all[d] = backOff{timers[row].atCut, timers[row].retryDue && guessed || due[d]}
	}
	return all
}

// MayBeRetried reports whether a decision before the cut needs its mark kept, for a retry of its overtaken step.
func (w *Plan) MayBeRetried(d *Decision) bool { return d.backOff.atCut && w.MarkOf(d).dormant }

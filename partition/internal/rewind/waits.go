package rewind

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// Silence is an answer, like a message: a wait that has run for the old result of a renewed step must run for the new one. No
// history tells such a window from a plain sleep. So each wait that had not ended when the step began starts from zero.
//
// Code that computes a duration from the clock may mean a fixed time. The wait would then end at once if the code sets
// it again, and too late if the rewind does. So a wait needs a decision if the code has read the clock in its
// episode, or in an earlier one that it takes again.

// markWaits sets [Decision].BeginsAgain, and makes a step of each wait that the operator must see. The operator keeps a wait
// as it is by its name, or by keeping the failure of a step that it has canceled.
func (w *Plan) markWaits() {
	began, ended := w.renewed[0].first().Row, int64(0)
	for _, s := range w.renewed {
		ended = max(ended, s.last().EndedIn())
	}
	limits, notesClock := make(map[*Decision]bool), false
	for _, d := range w.Past.Decisions {
		if notesClock = notesClock || !d.Seed().IsZero(); d.IsWork() && !d.HasResult() && w.keepsFailure(d) {
			limits[w.Past.expired[max(d.CanceledRow, d.askedRow)]] = true
		}
	}
	before := make([]int64, w.Cut+1) // the events before an episode
	for row, events := range w.Past.Rows[:w.Cut] {
		before[row+1] = before[row] + int64(len(events))
	}
	for _, d := range w.Past.Decisions {
		timer, ok := d.Body.(*history.TimerCreated)
		if !ok || timer.Step != nil || timer.FireAt.Equal(w.Past.deadline) || d.Row <= began && !d.IsOpen(began+1) {
			continue
		}
		chosen, mayBeFixed := w.Guard.Chooses(history.Redo, d.ID, step{d}.name()), d.clockRead > before[min(d.Row, w.Cut)] || !notesClock
		stays := limits[d] && d.Row >= ended || w.Guard.Has(history.KeepResult, step{d}.name())
		d.BeginsAgain = d.BeginsAgain || chosen || !stays
		d.undecided = mayBeFixed && !chosen && !stays && d != w.from
		if !d.hasExpired() && (mayBeFixed || d.Row < w.Cut) {
			w.steps = append(w.steps, step{d})
		}
	}
	slices.SortFunc(w.steps, func(x, y step) int { return cmp.Compare(x.number(), y.number()) })
}

// refuseWaits objects to the first wait that needs a decision.
func (w *Plan) refuseWaits() error {
	i := slices.IndexFunc(w.steps, func(s step) bool { return s[0].undecided })
	if i < 0 {
		return nil
	}
	name := w.steps[i].name()
	return NotRewindable(Refuse(history.ObjectionDecision, "the wait %q may end at a fixed time, which leaves the new result of %q less time, or none; "+
		"add --redo %[3]s if it is for a duration; or add --keep-result %[3]s if it may end as before", name, w.renewed[0].name(), shell.Join([]string{name})))
}

package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

// The refund may be the undo of the card, and only a note would tell.
func TestHistoryWithoutNotesNeedsUndoneKeep(t *testing.T) {
	forOldRulesAndPlainSDK(t, func(t *testing.T, u unmarkedRun) {
		down := &history.Failure{Message: "the carrier is down"}
		u.turn(&history.TaskCompleted{TaskID: 0}, &history.TaskScheduled{Name: "ship"})
		u.turn(&history.TaskFailed{TaskID: 1, Failure: down}, &history.TaskScheduled{Name: "refund"})
		u.turn(&history.TaskCompleted{TaskID: 2}, failedWith(down))
		guard := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "ship"}}}
		for _, choice := range []history.Undone{"", history.RedoUndone, history.KeepUndone} {
			f, err := ForecastRewind(u.s, anAddress, u.r, RewindOptions{Undone: choice, Guard: guard})
			must(t, err)
			want := u.worker == nil && choice != history.KeepUndone // other SDKs have no sagas
			if text := f.RefuseUnnoted(anAddress.ID, choice); (text != "") != want || f.Plan.Has(history.ObjectionUndone) != want || (len(f.Undone) > 0) != want {
				t.Errorf("with %q: %q, %v, %v", choice, text, f.Plan.Objections, f.Undone)
			}
		}
	})
}

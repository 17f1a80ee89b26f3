package partition

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// ForecastAnew is [ForecastRewind] for a restart or a fork. A history that cannot be read is no error, because it must not
// keep an operator from a restart.
func ForecastAnew(s Reader, a Address, r *Record, action history.Action, o RewindOptions) (f history.RewindForecast, err error) {
	p, err := readPastWith(s, a, r, func(int64, history.Event) bool { return true })
	if err != nil {
		return history.RewindForecast{Unread: err.Error()}, nil
	}
	plan, err := rewind.NewPlan(p.Past, rewind.Options{Action: action, Choice: o.Undone, Guard: o.Guard, FailuresOnly: o.BelowRerunLevel})
	anew, repeats := plan.SettleAnew(a.ID)
	err = cmp.Or(err, repeats)
	f.Plan, f.Unrepeatable = plan.Table(a.ID, err), plan.Unrepeatable
	if o.WithParent && !r.InFirstExecution() {
		f.Unread = "it has continued as new, and would begin with its first execution"
	}
	f.Children = anew.Children[:min(len(anew.Children), history.MaxWantedChildren)]
	if f.MoreChildren = len(anew.Children) - len(f.Children); action != history.Fork {
		return f, err
	}
	f.Undone, f.Shared, f.InSaga = rewind.UndoneSteps(a.ID, plan.Undone), anew.Shared, len(p.Undos) > 0
	f.NeedsNotes = (r.Status == history.Failed || r.Status == history.Canceled) && p.MayLackNotes() && p.ActedSince(plan.Cut)
	for _, events := range p.Rows[:plan.Cut] {
		f.Events += int64(len(events))
	}
	if state, _ := placeAtCut(plan); r.Place != nil && state == PlaceHeld {
		f.QueueAge = r.QueueAge()
	}
	return f, err
}

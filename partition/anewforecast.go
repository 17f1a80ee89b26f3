package partition

import (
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
	plan, err := p.PlanAnew(a.ID, action, rewind.Options{Choice: o.Undone, Guard: o.Guard, FailuresOnly: o.BelowRerunLevel})
	f.Plan, f.Unrepeatable = plan.Table, plan.Unrepeatable
	if o.WithParent && !r.InFirstExecution() {
		f.Unread = "it has continued as new, and would begin with its first execution"
	}
	for _, c := range plan.Children[:min(len(plan.Children), history.MaxWantedChildren)] {
		f.Children = append(f.Children, history.WantedChild{Parent: a.ID, ID: c.Target, Name: c.Name})
	}
	if f.MoreChildren = len(plan.Children) - len(f.Children); action != history.Fork {
		return f, rewind.NotRewindable(err)
	}
	f.Undone, f.Shared, f.InSaga = rewind.UndoneSteps(a.ID, plan.Undone), plan.Shared, r.hasSaga || r.BelowSaga || len(p.Undos) > 0
	f.NeedsNotes = (r.Status == history.Failed || r.Status == history.Canceled) && p.MayLackNotes() && p.ActedSince(plan.Cut)
	hasPlace := true
	for _, events := range p.Rows[:plan.Cut] {
		f.Events, hasPlace = f.Events+int64(len(events)), HoldsPlaceAfter(events, hasPlace)
	}
	if r.Place != nil && hasPlace {
		f.QueueAge = r.QueueAge()
	}
	return f, rewind.NotRewindable(err)
}

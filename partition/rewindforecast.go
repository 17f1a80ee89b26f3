package partition

import (
	"errors"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// IsWantedChild reports whether the instance that has the child's ID now is that child.
func IsWantedChild(r *Record, c history.WantedChild) bool {
	return IsWantedAgain(r, &history.ExecutionStarted{Name: c.Name, Parent: &history.ParentInstance{Instance: c.Parent}})
}

// ForecastRewind returns what [Rewind] would do, or the same [history.ErrNotRewindable].
func ForecastRewind(s Reader, a Address, r *Record, o RewindOptions) (f history.RewindForecast, err error) {
	o.forecast = true
	if s, err = withoutStaged(s, a); err != nil {
		return f, err
	}
	w, err := planRewind(s, a, r, o)
	if w == nil {
		if codes := rewind.ObjectionsOf(err); errors.Is(err, history.ErrNotRewindable) {
			f.Plan = &history.Plan{Guarded: true, Stage: history.PlanProposed, Objections: codes}
		}
		if errors.Is(err, errNotBegun) {
			f.Plan.Point = history.PointMissing
		}
		return f, err
	}
	f.Plan, f.Undone, f.Unrepeatable, f.Uncancels = w.Table(a.ID, err), rewind.UndoneSteps(a.ID, w.Undone), w.Unrepeatable, w.Uncancels
	f.NeedsNotes = r.Worker == nil && w.Past.MayLackNotes() && w.MayForgetUndo()
	if state, _ := placeAtCut(w.Plan); r.Place != nil && state == PlaceHeld && (!r.HasPlace() || r.Place.Displaced) {
		f.QueueAge = r.QueueAge()
	}
	isRefused := func(e history.Event) bool { return refusedCall(r, e) != nil }
	w.CountSteps(a.ID, &f, isRefused)
	if o.Search {
		for _, d := range w.Past.Children() {
			b := d.Body.(*history.SubOrchestrationInstanceCreated)
			f.AllChildren = append(f.AllChildren, history.WantedChild{Parent: a.ID, ID: b.Instance, Name: b.Name, Task: d.ID, MustExist: d.HasResult()})
		}
	}
	points, wanted := w.childPoints(), w.WantedChildren(a.ID, isRefused)
	for _, c := range wanted {
		if c.Point = points[c.ID]; c.Point == nil { // an earlier rewind may have left one
			var unread error
			if c.Point, unread = readChildPoint(s, a, r, c.ID); unread != nil {
				return f, unread
			}
		}
		if c.Point != nil || len(f.Children) < history.MaxWantedChildren {
			f.Children = append(f.Children, *c)
		}
	}
	f.MoreChildren = len(wanted) - len(f.Children)
	return f, err
}

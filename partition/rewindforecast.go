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
	f.Undone, f.LacksNotes = rewind.UndoneSteps(a.ID, w.Undone), r.Worker == nil && w.Past.MayLackNotes()
	f.Unrepeatable, f.Uncancels = w.Unrepeatable, w.Uncancels
	f.NeedsRepeats, f.Plan = w.needsRepeats, w.Table(a.ID, err)
	f.NeedsNotes = f.LacksNotes && w.MayForgetUndo()
	if state, _ := w.placeAtCut(); r.Place != nil && state == PlaceHeld && (!r.HasPlace() || r.Place.Displaced) {
		f.QueueAge = r.QueueAge()
	}
	reruns := rerunList{of: a.ID, byFirst: map[int32]*history.Rerun{}, unclear: map[int32]bool{}, failedLocals: map[string][]int32{}}
	wanted := make(map[history.InstanceID]bool) // attempts of a child may share an ID
	if o.Search {
		for _, d := range w.Past.Children() {
			b := d.Body.(*history.SubOrchestrationInstanceCreated)
			f.AllChildren = append(f.AllChildren, history.WantedChild{Parent: a.ID, ID: b.Instance, Name: b.Name, Task: d.ID, MustExist: d.HasResult()})
		}
	}
	points := w.childPoints()
	ran, canceled, taken := w.Past.ChildrenThatRan(), w.Past.CanceledChildren(), w.TakenIDs()
	for _, d := range w.Past.InDecidedOrder() {
		if d.Skipped || d.Void && d.Undo != nil || refusedCall(r, d.Event) != nil {
			continue
		}
		again, conditional := w.RunsAgain(d), d.Row >= w.Cut
		if t := d.Tries; t != nil && t.First == d && t.Result != nil && !d.Void || t == nil && d.HasResult() && !again {
			f.Results++
		}
		switch b := d.Body.(type) {
		case *history.TaskScheduled:
			reruns.addAttempt(d.ID-b.SinceFirst, again, history.Rerun{Activity: b.Name, Task: d.ID, MayHaveActed: d.IsUnclear() && !d.Void, Conditional: conditional})
		case *history.LocalTaskRun:
			reruns.addLocal(d.ID, b, again, d.IsUnclear() && !d.Void)
		case *history.EntityOperationCalled:
			if again {
				f.Calls++
			}
		case *history.SubOrchestrationInstanceCreated:
			if again && !d.Void && !wanted[b.Instance] {
				wanted[b.Instance] = true
				c := history.WantedChild{Parent: a.ID, ID: b.Instance, Name: b.Name, Conditional: conditional,
					MustExist: ran[b.Instance], Canceled: canceled[b.Instance]}
				if last := taken[b.Instance]; last != nil {
					c.TakenIn, c.TakenTask = last.EndedUnder, last.ID
				}
				if c.Point = points[c.ID]; c.Point == nil { // an earlier rewind may have left one
					var unread error
					if c.Point, unread = readChildPoint(s, a, r, c.ID); unread != nil {
						return f, unread
					}
				}
				if c.Point != nil || len(f.Children) < history.MaxWantedChildren {
					f.Children = append(f.Children, c)
				}
			}
		}
	}
	f.MoreChildren = len(wanted) - len(f.Children)
	reruns.addTo(&f)
	return f, err
}

// rerunList collects the activities that run again. If the code retries an activity, each attempt is a decision.
// The list has the activity once, and knows it by the ID of its first attempt.
type rerunList struct {
	of           history.InstanceID
	order        []int32
	byFirst      map[int32]*history.Rerun
	unclear      map[int32]bool     // any attempt may have acted, also one that does not run again
	failedLocals map[string][]int32 // by name: local activities that may get another attempt
}

func (l *rerunList) addAttempt(first int32, again bool, r history.Rerun) {
	if r.MayHaveActed {
		l.unclear[first] = true
	}
	if again && l.byFirst[first] == nil {
		l.order, l.byFirst[first] = append(l.order, first), &r
	}
}

// addLocal adds an attempt of a local activity. It does not name its first attempt, so it counts for the newest
// one with its name that has failed.
func (l *rerunList) addLocal(id int32, b *history.LocalTaskRun, again, unclear bool) {
	first, failed := id, l.failedLocals[b.Name]
	if n := len(failed); b.Attempt > 1 && n > 0 {
		first, failed = failed[n-1], failed[:n-1]
	}
	if b.Failure != nil {
		failed = append(failed, first)
	}
	l.failedLocals[b.Name] = failed
	l.addAttempt(first, again, history.Rerun{Activity: b.Name, Task: id, MayHaveActed: unclear, Conditional: true})
}

func (l *rerunList) addTo(f *history.RewindForecast) {
	f.Activities = len(l.order)
	for _, first := range l.order {
		r := *l.byFirst[first]
		r.Instance, r.MayHaveActed = l.of, l.unclear[first]
		if r.MayHaveActed {
			f.Unclear++
		}
		if len(f.Reruns) < history.MaxReruns {
			f.Reruns = append(f.Reruns, r)
		}
	}
}

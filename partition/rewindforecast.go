package partition

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// RewindForecast is what [Rewind] would do to one instance.
type RewindForecast struct {
	// Activities counts those that run again, and Unclear those among them that may have had their effect.
	// Reruns are the first [history.MaxReruns].
	Activities, Unclear int
	Reruns              []history.Rerun
	// Children are the first [MaxWantedChildren] that the instance wants again, even if the rewind is refused.
	Children     []WantedChild
	MoreChildren int
	// Calls counts the calls of entities that are sent again, and Results the results that stay.
	Calls, Results int
	// Undone are the first steps that need a [history.Undone]. They are set even if the rewind is refused.
	Undone []history.UndoneStep `msgpack:",omitempty"`
	// LacksNotes is set if Go code of an earlier release may have undone steps, or run local activities.
	LacksNotes bool `msgpack:",omitempty"`
	// NeedsNotes is set if the rewind is not safe without them.
	NeedsNotes bool `msgpack:",omitempty"`
	// Unrepeatable names the first activities with AtMostOnce that would run again, although they may have acted. They
	// are set even if the rewind is refused.
	Unrepeatable []string `msgpack:",omitempty"`
	// NeedsRepeats is set if any check for repeated work refuses the rewind, and repeats are not allowed.
	NeedsRepeats bool `msgpack:",omitempty"`
	// Uncancels is set if the run was canceled, and would forget that.
	Uncancels bool `msgpack:",omitempty"`
	// QueueAge is set if nothing runs before its queue has taken the instance back.
	QueueAge history.QueueAge `msgpack:",omitempty"`
	// Plan is set even if the rewind is refused. For an instance that still claims its steps, nothing else is set.
	Plan *history.Plan `msgpack:",omitempty"`
}

// MaxWantedChildren is how many children a [RewindForecast] lists.
const MaxWantedChildren = 1000

// WantedChild is a child that its parent wants again after a rewind.
type WantedChild struct {
	Parent, ID  history.InstanceID
	Name        string
	Conditional bool // as in [history.Rerun]
	// MustExist is set if it may have run. A new start would repeat its effects.
	MustExist bool `msgpack:",omitempty"`
	// Canceled is set if its parent has asked it to end.
	Canceled bool `msgpack:",omitempty"`
	// TakenIn is set if it has failed because an ID was taken. That execution of the parent has got
	// the failure, for the decision TakenTask.
	TakenIn   history.ExecutionID `msgpack:",omitempty"`
	TakenTask int32               `msgpack:",omitempty"`
}

// Is reports whether the instance that has the child's ID now is that child.
func (c WantedChild) Is(r *Record) bool {
	return IsWantedAgain(r, &history.ExecutionStarted{Name: c.Name, Parent: &history.ParentInstance{Instance: c.Parent}})
}

// WasKeptOutBy reports whether the child never began because of the run that has its ID. parent is that of this run.
func (c WantedChild) WasKeptOutBy(parent *history.ParentInstance) bool {
	return c.TakenIn != "" && parent != nil && (parent.Execution != c.TakenIn || parent.TaskID != c.TakenTask)
}

// ForecastRewind returns what [Rewind] would do, or the same [ErrNotRewindable].
func ForecastRewind(s Reader, a Address, r *Record, o RewindOptions) (f RewindForecast, err error) {
	o.forecast = true
	w, err := planRewind(s, a, r, o)
	if w == nil {
		return f, err
	}
	f.Undone, f.LacksNotes = rewind.UndoneSteps(a.ID, w.Undone), r.Worker == nil && w.Past.MayLackNotes()
	f.Unrepeatable, f.Uncancels = w.Unrepeatable, w.Uncancels
	f.NeedsRepeats, f.Plan = w.needsRepeats, w.Table(a.ID, err)
	f.NeedsNotes = f.LacksNotes && w.MayForgetUndo()
	if state, _ := w.placeAtCut(); r.Place != nil && state == PlaceHeld {
		f.QueueAge = r.QueueAge()
	}
	reruns := rerunList{of: a.ID, byFirst: map[int32]*history.Rerun{}, unclear: map[int32]bool{}, failedLocals: map[string][]int32{}}
	wanted := make(map[history.InstanceID]bool) // attempts of a child may share an ID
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
				c := WantedChild{Parent: a.ID, ID: b.Instance, Name: b.Name, Conditional: conditional,
					MustExist: ran[b.Instance], Canceled: canceled[b.Instance]}
				if last := taken[b.Instance]; last != nil {
					c.TakenIn, c.TakenTask = last.EndedUnder, last.ID
				}
				f.Children = append(f.Children, c)
			}
		}
	}
	f.Children = f.Children[:min(len(wanted), MaxWantedChildren)]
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

func (l *rerunList) addTo(f *RewindForecast) {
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

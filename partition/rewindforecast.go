package partition

import (
	"github.com/reprise-run/reprise/history"
)

// RewindForecast is what [Rewind] would do to one instance.
type RewindForecast struct {
	// Activities counts those that run again, and Unclear those among them that may have had their effect.
	// Reruns are the first [history.MaxReruns].
	Activities, Unclear int
	Reruns              []history.Rerun
	// Children are the first [MaxWantedChildren] that the instance wants again.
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
	// Dated names the first steps that a later time might make act twice. They are set even if the rewind is refused.
	Dated []string `msgpack:",omitempty"`
	// Handled names the first failed steps that would run again, although later steps may depend on their failure.
	// They are set even if the rewind is refused.
	Handled []string `msgpack:",omitempty"`
	// Unrepeatable names the first activities with AtMostOnce that would run again, although they may have acted. They
	// are set even if the rewind is refused.
	Unrepeatable []string `msgpack:",omitempty"`
	// NeedsRepeats is set if any check for repeated work refuses the rewind, and repeats are not allowed.
	NeedsRepeats bool `msgpack:",omitempty"`
	// Interrupted is set if the server has ended it after its last rewind, before its code went on.
	Interrupted bool `msgpack:",omitempty"`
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
	// MustExist is set if it may have run, and the history of its parent is guarded. A new start would repeat its effects.
	MustExist bool `msgpack:",omitempty"`
}

// Is reports whether the instance that has the child's ID now is that child.
func (c WantedChild) Is(r *Record) bool {
	return IsWantedAgain(r, &history.ExecutionStarted{Name: c.Name, Parent: &history.ParentInstance{Instance: c.Parent}})
}

// ForecastRewind returns what [Rewind] would do, or the same [ErrNotRewindable].
func ForecastRewind(s Reader, a Address, r *Record) (f RewindForecast, err error) {
	return ForecastRewindWith(RewindOptions{}, s, a, r)
}

// ForecastRewindWith is [ForecastRewind] for [RewindWith].
func ForecastRewindWith(o RewindOptions, s Reader, a Address, r *Record) (f RewindForecast, err error) {
	o.Form, o.forecast = max(o.Form, WholeInputs), true
	w, err := planRewind(s, a, r, o)
	if w != nil {
		f.Undone, f.Dated, f.LacksNotes = undoneSteps(a.ID, w.undone), w.afterClock, r.Worker == nil && w.past.mayLackNotes()
		f.Handled, f.Unrepeatable, f.Interrupted = w.handled, w.unrepeatable, w.past.wasInterrupted()
		f.NeedsRepeats = w.needsRepeats
		f.NeedsNotes = f.LacksNotes && o.Form >= WithNotes && w.mayForgetUndo()
		if state, _ := w.placeAtCut(); r.Place != nil && state == PlaceHeld {
			f.QueueAge = r.QueueAge()
		}
	}
	if err != nil {
		return f, err
	}
	reruns := rerunList{of: a.ID, byFirst: map[int32]*history.Rerun{}, unclear: map[int32]bool{}, failedLocals: map[string][]int32{}}
	wanted := make(map[history.InstanceID]bool) // attempts of a child may share an ID
	ran := w.past.childrenThatRan()
	for _, d := range w.inDecidedOrder() {
		if d.skipped || d.void && d.undo != nil || refusedCall(r, d.Event) != nil {
			continue
		}
		again, conditional := w.runsAgain(d), d.row >= w.cut
		if t := d.tries; t != nil && t.first == d && t.result != nil && !d.void || t == nil && d.hasResult() && !again {
			f.Results++
		}
		switch b := d.Body.(type) {
		case *history.TaskScheduled:
			reruns.addAttempt(d.ID-b.SinceFirst, again, history.Rerun{Activity: b.Name, Task: d.ID, MayHaveActed: d.isUnclear() && !d.void, Conditional: conditional})
		case *history.LocalTaskRun:
			reruns.addLocal(d.ID, b, again, d.isUnclear() && !d.void)
		case *history.EntityOperationCalled:
			if again {
				f.Calls++
			}
		case *history.SubOrchestrationInstanceCreated:
			if again && !d.void && !wanted[b.Instance] {
				wanted[b.Instance] = true
				f.Children = append(f.Children, WantedChild{Parent: a.ID, ID: b.Instance, Name: b.Name, Conditional: conditional,
					MustExist: w.past.guarded && ran[b.Instance]})
			}
		}
	}
	f.Children = f.Children[:min(len(wanted), MaxWantedChildren)]
	f.MoreChildren = len(wanted) - len(f.Children)
	reruns.addTo(&f)
	return f, nil
}

// childrenThatRan returns the IDs of the children, except those that never began. The type of a failure does not tell
// that: a child may pass on the refused start of its own child.
func (p *past) childrenThatRan() map[history.InstanceID]bool {
	ran := make(map[history.InstanceID]bool)
	for _, d := range p.decisions {
		b, ok := d.Body.(*history.SubOrchestrationInstanceCreated)
		if f := d.failure(); ok && (d.isUnclear() || f != nil && !f.NotBegun()) {
			ran[b.Instance] = true
		}
	}
	return ran
}

// runsAgain reports whether the work of a decision is done a second time, if the code decides the same again.
func (w *rewinding) runsAgain(d *pastDecision) bool {
	switch {
	case d.void:
		return true
	case d.Body.Kind() == history.KindLocalTaskRun:
		return d.row >= w.cut && (d.local == nil || !d.local.last.hasResult() && !d.local.last.settled)
	case !d.isWork(), d.settled:
		return false
	case d.row < w.cut:
		return w.isResumed(d)
	}
	return !d.hasResult()
}

// hasResult reports whether a decision started work that has succeeded.
func (d *pastDecision) hasResult() bool {
	if b, ok := d.Body.(*history.LocalTaskRun); ok {
		return b.Failure == nil
	}
	return d.isWork() && d.outcome != nil && succeeded(d.outcome.Body)
}

// isUnclear reports whether an attempt may have had its effect. It has not if it has failed clearly, or never began.
func (d *pastDecision) isUnclear() bool {
	f := d.failure()
	return (f == nil || f.OutcomeUnclear() || d.isCanceledActivity()) && !f.NotBegun() && !d.notBegun
}

// hasAllNotes reports whether the end says that no note is missing.
func (p *past) hasAllNotes() bool {
	last := p.rows[len(p.rows)-1]
	return last[len(last)-1].HasNote()
}

// mayForgetUndo reports whether the code forgets anything that may be an undo: what it did after the failure, or
// just before it returned an error of its own.
func (w *rewinding) mayForgetUndo() bool {
	ownError, endsStep := w.cut == int64(len(w.past.rows)-1), false
	for _, d := range w.past.decisions {
		if d.endedIn() == w.cut {
			ownError, endsStep = ownError && !d.failed(), endsStep || d.row > 0 && d.hasResult()
		}
	}
	return ownError && endsStep || w.past.actedSince(w.cut)
}

// mayLackNotes reports whether anything may have acted whose note is missing.
func (p *past) mayLackNotes() bool {
	if p.hasAllNotes() {
		return false
	}
	for _, d := range p.decisions {
		if _, acts := history.IntentOf(d.Body); !d.HasNote() && (acts && d.row > 0 || d.Body.Kind() == history.KindLocalTaskRun) {
			return true
		}
	}
	return false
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

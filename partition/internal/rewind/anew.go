package rewind

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// A restart goes back to the beginning, and a fork to a point. Unlike a rewound run, they claim nothing: every later step
// runs again with a new key, and every later message is dropped. So it is known beforehand what they may repeat.

// Anew is what a restart or a fork knows besides its plan.
type Anew struct {
	// Shared names the steps that may have acted, and on whose results both a fork and its original rely.
	Shared stepnames.List
	// Children run again from their beginning. Only their own histories tell what that repeats.
	Children []history.WantedChild
}

// SettleAnew is [Plan.Settle] for a restart or a fork.
func (w *Plan) SettleAnew(of history.InstanceID) (a Anew, _ error) {
	w.failedIn, w.steps = w.Cut, slices.DeleteFunc(w.steps, func(s step) bool { return s.kind() == history.StepWait })
	lastWithID := make(map[history.InstanceID]*Decision) // each try of a child replaces the history of the one before
	for _, s := range w.steps {
		for _, d := range s {
			d.Void, lastWithID[childOf(d)] = s.last().EndedIn() >= w.Cut, d
		}
	}
	w.markSteps()
	w.dropMessages()
	var repeated stepnames.List
	for _, s := range w.steps {
		switch m := w.marks[s.first()]; {
		case !s.mayHaveActed(), m.IsForgottenUndo():
		case !s[0].Void:
			a.Shared = a.Shared.With(s.name())
		case s.kind() == history.StepChild && lastWithID[m.Step.Target] == s[0]:
			a.Children = append(a.Children, history.WantedChild{Parent: of, ID: m.Step.Target, Name: s.name()})
		default:
			if repeated, s.first().repeats = repeated.With(s.name()), history.ReasonActed; w.Past.isAtMostOnce(s[0]) {
				w.Unrepeatable = w.Unrepeatable.With(s.name())
			}
		}
	}
	if pause, name := w.Past.openLocal(); pause != nil { // it is no step yet
		repeated = repeated.With(name)
	}
	if err := w.refuseAnew(repeated); err != nil && !w.Choice.AllowsRepeats() {
		return a, NotRewindable(fmt.Errorf("%w; %s", err, history.RepeatsAdvice))
	}
	return a, nil
}

// refuseAnew objects to steps that would act twice, and to work that the history does not show.
func (w *Plan) refuseAnew(repeated stepnames.List) error {
	var why []string
	if len(repeated) > 0 {
		why = append(why, fmt.Sprintf("%s may have acted, and would run again with new idempotency keys", repeated))
	}
	if !w.Past.End.Status.Ended() {
		why = append(why, "it has not ended, so both runs would do the rest of its work, and either could undo a step of the other")
	}
	if w.Past.LacksRewind || w.Past.wasRewound {
		why = append(why, "it was rewound, and steps from before that may have acted")
	}
	return refuseRepeats(why...)
}

// dropMessages gives the plan the first event and the first update of each name behind the cut.
func (w *Plan) dropMessages() {
	seen := make(map[history.Untaken]bool)
	for _, e := range slices.Concat(w.Past.Rows[w.Cut:]...) {
		u, ok := history.UntakenOf(e)
		if name := (history.Untaken{Name: u.Name, Update: u.Update}); ok && !seen[name] {
			seen[name], w.Messages = true, append(w.Messages, Message{e, u, history.Drop})
		}
	}
}

// forkWay returns where a fork begins, and the undos of which it would not know. To redo their steps, it begins before
// their results.
func (p *Past) forkWay(o Options) (Way, error) {
	w, err := p.forkPoint(o.Guard.With())
	if err != nil {
		return w, err
	}
	point, firstEnd := w.Cut, int64(math.MaxInt64)
	for _, d := range p.Decisions {
		if _, acts := history.IntentOf(d.Body); acts || d.IsStep() {
			firstEnd = min(firstEnd, d.EndedIn())
		}
	}
	endOf := func(u *Undo) int64 { return u.By[len(u.By)-1].EndedIn() }
	for _, u := range slices.SortedStableFunc(slices.Values(p.Undos), func(x, y *Undo) int { return cmp.Compare(endOf(y), endOf(x)) }) {
		switch {
		case endOf(u) < w.Cut || !u.MayHaveActed():
		case len(u.Tries) == 0: // it may have undone anything
			if firstEnd < w.Cut {
				w.Undone = append(w.Undone, u)
			}
		default:
			step := p.Decisions[u.Tries[len(u.Tries)-1]]
			if step == nil || step.EndedIn() >= point {
				continue // the fork does it itself
			}
			if w.Undone = append(w.Undone, u); o.Choice.Choice() == history.RedoUndone {
				w.Cut = min(w.Cut, step.lacksOutcomeBefore())
			}
		}
	}
	if err := RefuseUndone(w.Undone, o.Choice); err != nil {
		return w, err
	}
	if w.Cut == 0 {
		return w, Refuse(history.ObjectionUndone, "a saga has undone the very first step; restart the orchestration under a new ID instead")
	}
	return w, p.refuseUnreadKeys(w.Undone, o)
}

// forkPoint returns the way to what a guard names. Without a point, its cut keeps all steps. A fork never gets the end.
func (p *Past) forkPoint(g *history.Guard) (Way, error) {
	w := Way{Cut: int64(len(p.Rows)), point: history.PointChosen}
	if p.End.Status.Ended() {
		w.Cut--
	}
	switch {
	case g.From == "":
		w.point = history.PointMissing
		return w, Refuse(history.ObjectionFrom, "a fork needs the step or the event at which it begins")
	case g.Pick == history.PickEvent:
		left, _ := strconv.Atoi(g.From) // the change is valid
		for row, events := range p.Rows {
			if left -= len(events); left < 0 {
				w.Cut = min(w.Cut, int64(row))
				break
			}
		}
	default:
		s, err := p.pointOf(g)
		if err != nil {
			if len(p.stepsAt(g)) == 0 {
				w.point = history.PointMissing
			}
			return w, err
		}
		w.from, w.Cut = s[0], min(w.Cut, s[0].lacksOutcomeBefore())
	}
	if w.Cut == 0 {
		return w, Refuse(history.ObjectionFrom, "that is in the first turn; choose a later point, or restart the orchestration under a new ID")
	}
	return w, nil
}

// lacksOutcomeBefore returns the last episode before which a fork can begin that runs a decision again.
func (d *Decision) lacksOutcomeBefore() int64 {
	if d.keyed != nil { // its input has the key of the original
		return d.keyed.row
	}
	switch d.Body.Kind() {
	case history.KindEntityOperationCalled: // a fork cannot wait for an entity
		return d.Row
	case history.KindTimerCreated:
		return d.OutcomeRow
	}
	return d.EndedIn()
}

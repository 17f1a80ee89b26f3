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

// Anew is the plan of a restart or a fork.
type Anew struct {
	Way
	Table *history.Plan
	// Unrepeatable names the steps with AtMostOnce that may have acted, and run again.
	Unrepeatable stepnames.List
	// Shared names the steps that may have acted, and on whose results both a fork and its original rely.
	Shared stepnames.List
	// Children run again from their beginning. Only their own histories tell what that repeats.
	Children []history.PlannedStep
}

// PlanAnew returns the plan of an action, also if that is refused.
func (p *Past) PlanAnew(of history.InstanceID, action history.Action, o Options) (a Anew, err error) {
	if a.point = history.PointBeginning; action == history.Fork {
		a.Way, err = p.forkWay(o)
	}
	a.Table = &history.Plan{Stage: history.PlanProposed, Point: a.point}
	repeated := a.addSteps(p, o, err)
	if err == nil && !o.Choice.AllowsRepeats() {
		err = p.refuseRepeats(repeated)
	}
	a.Table.Steps = append(p.withUndoLines(a.Table.Steps, a.Undone, o.Choice), droppedLines(p.Rows[a.Cut:])...)
	a.Table.Objections = ObjectionsOf(err)
	for _, d := range o.Guard.With().Decisions {
		if !slices.ContainsFunc(a.Table.Steps, func(s history.PlannedStep) bool {
			return s.Before == history.WasUndone && (s.Name == d.Step || fmt.Sprint(s.Number) == d.Step)
		}) {
			a.Table.Unused = append(a.Table.Unused, d)
		}
	}
	Finish(a.Table, of)
	return a, err
}

// addSteps gives each step its line. It returns those that may have acted, and run again.
func (a *Anew) addSteps(p *Past, o Options, refusal error) (repeated stepnames.List) {
	undos, forgotten, steps := p.undosByStep(), make(map[*Undo]bool), p.steps()
	for _, u := range a.Undone {
		forgotten[u] = true
	}
	lastWithID := make(map[history.InstanceID]*Decision) // each try of a child replaces the history of the one before
	for _, s := range steps {
		if b, ok := s[0].Body.(*history.SubOrchestrationInstanceCreated); ok {
			lastWithID[b.Instance] = s[0]
		}
	}
	needsChoice := slices.Contains(ObjectionsOf(refusal), history.ObjectionUndone)
	for _, s := range steps {
		line, u, copied := s.describe(), undos[s.last().ID], s.last().EndedIn() < a.Cut
		acted := line.Before == history.WasCompleted || line.Before == history.WasUnknown || line.Kind == history.StepChild && s.mayHaveActed()
		if line.MayBeFrom = a.point != history.PointBeginning; u != nil {
			line.Before, line.Failure = history.WasUndone, ""
		}
		switch line.Fate = history.FateKeep; {
		case line.Kind == history.StepWait:
			continue
		case slices.Contains(a.unconfirmed, s[0]):
			line.Fate, line.Reason, line.Choices = history.FateDecide, history.ReasonKeyUnread, []history.Choice{history.Redo}
		case forgotten[u] && needsChoice:
			line.Fate, line.Reason = history.FateDecide, history.ReasonUndone
		case copied:
			if line.Reason = whyUnchanged(line.Before); forgotten[u] {
				line.Reason = history.ReasonRestored
			}
			if acted {
				a.Shared = a.Shared.With(line.Name)
			}
		case s[0].Undo != nil && p.RowOf(s[0].Undo.Since) >= a.Cut:
			line.Reason = history.ReasonUndoForgotten
		default:
			if line.Fate, line.Reason = history.FateRun, history.ReasonNewKey; line.Kind == history.StepCall || line.Kind == history.StepMessage {
				line.Reason = history.ReasonSentAgain
			}
			if acted && line.Kind == history.StepChild && lastWithID[line.Target] == s[0] {
				a.Children = append(a.Children, line)
			} else if acted {
				if repeated = repeated.With(line.Name); s[0].isAtMostOnce() {
					a.Unrepeatable = a.Unrepeatable.With(line.Name)
				}
				if !o.Choice.AllowsRepeats() {
					line.Fate, line.Reason = history.FateDecide, history.ReasonActed
				}
			}
		}
		if slices.Contains(s, a.from) {
			a.Table.From = new(s.number())
		}
		a.Table.Steps = append(a.Table.Steps, s.withUndo(line, u))
	}
	return repeated
}

// refuseRepeats objects to steps that would act twice, and to work that the history does not show.
func (p *Past) refuseRepeats(repeated stepnames.List) error {
	var r refusal
	if len(repeated) > 0 {
		r.add(history.ObjectionRepeats, fmt.Sprintf("%s may have acted, and would run again with new idempotency keys", repeated))
	}
	if !p.End.Status.Ended() {
		r.add(history.ObjectionRepeats, "it has not ended, so both runs would do the rest of its work, and either could undo a step of the other")
	}
	wasRewound := func(e history.Event) bool {
		b, ok := e.Body.(*history.ExecutionRewound)
		return ok && b.Fork == ""
	}
	if p.LacksRewind || slices.ContainsFunc(p.Rows, func(row []history.Event) bool { return slices.ContainsFunc(row, wasRewound) }) {
		r.add(history.ObjectionRepeats, "it was rewound, and steps from before that may have acted")
	}
	if r.codes == nil {
		return nil
	}
	r.text += "; " + history.RepeatsAdvice
	return &r
}

// droppedLines returns a line for each name among the events and updates of some episodes.
func droppedLines(rows [][]history.Event) (lines []history.PlannedStep) {
	seen := make(map[[2]string]bool)
	for _, row := range rows {
		for _, e := range row {
			u, ok := history.UntakenOf(e)
			kind := history.StepEvent
			if u.Update {
				kind = history.StepUpdate
			}
			if key := [2]string{string(kind), u.Name}; ok && !seen[key] {
				seen[key] = true
				lines = append(lines, history.PlannedStep{Number: history.NoID, Kind: kind, Name: u.Name, Before: history.WasReceived, Fate: history.FateDrop, Reason: history.ReasonDropped})
			}
		}
	}
	return lines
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
	w.unconfirmed = p.unconfirmedRedos(w.Undone, o)
	return w, refuseUnconfirmed(w.unconfirmed)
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
	switch d.Body.Kind() {
	case history.KindEntityOperationCalled: // a fork cannot wait for an entity
		return d.Row
	case history.KindTimerCreated:
		return d.OutcomeRow
	}
	return d.EndedIn()
}

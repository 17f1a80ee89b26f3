package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// Table returns the plan for people and tools. refusal may be nil. The plan must have been settled.
func (w *Plan) Table(of history.InstanceID, refusal error) *history.Plan {
	t := &history.Plan{Guarded: w.Action == "", Stage: history.PlanProposed, Point: w.point, Objections: ObjectionsOf(refusal)}
	t.KeepOnly = t.Has(history.ObjectionUndone) && !w.mayRedoUndone()
	t.Stops = t.Guarded && !w.Past.End.Status.Ended()
	_, askedToEnd := w.Past.failures() // a fork goes back no further than to where it began
	t.Uncancels = w.Uncancels || w.point == history.PointEnded && askedToEnd >= w.Cut
	backOffs := make(map[int64]bool)
	marks := make([]*Mark, 0, len(w.steps)+len(w.earlier))
	for _, s := range w.steps {
		if marks = append(marks, w.marks[s.first()]); slices.Contains(s, w.from) {
			t.From = new(s.number())
		}
		for _, try := range s[:len(s)-1] {
			backOffs[try.EndedIn()] = true
		}
	}
	for _, r := range w.Replies {
		marks = append(marks, r.Mark)
	}
	marks = append(marks, w.earlier...)
	claims, undos := newClaims(w.identity()), w.Past.undosByStep()
	claims.Recount(marks, w.Guard)
	for i, s := range w.steps {
		m, d := marks[i], s.last()
		if m.Step.Kind == history.StepWait && backOffs[d.Row] && d != w.from && !d.undecided {
			continue
		}
		line := *m.Step
		switch {
		case s.first().keyUnread:
			line.Fate, line.Reason, line.Choices = history.FateDecide, history.ReasonKeyUnread, []history.Choice{history.Redo}
		case d.forgotten && t.Has(history.ObjectionUndone):
			line.Fate, line.Reason = history.FateDecide, history.ReasonUndone
		case s.first().repeats != "" && !w.Choice.AllowsRepeats():
			line.Fate, line.Reason = history.FateDecide, s.first().repeats
		case (m.Again || m.IsNew()) && w.reruns(s) && !m.KeepsFailure(w.Guard) && !m.IsForgottenUndo():
			if line = claims.Describe(m, w.Guard, m.NeedsDecision(w.Guard)); !t.Guarded && line.Reason != history.ReasonSentAgain {
				line.Reason = history.ReasonNewKey
			}
		case d.undecided:
			line.Fate, line.Reason, line.Choices = history.FateDecide, history.ReasonFixedTime, []history.Choice{history.Redo, history.KeepResult}
		case d.BeginsAgain:
			line.Fate, line.Reason = history.FateRun, history.ReasonWaitsAgain
		case m.MustBeClaimed(w.Guard) && s.mayHaveActed() && !d.forgotten:
			line = m.Unclaimed()
		default:
			line.Fate, line.Reason = history.FateKeep, w.whyKept(s, m)
		}
		_, ok := w.Past.wayTo(s)
		line.MayBeFrom = ok && t.Guarded && w.retried[d] == nil || w.Action == history.Fork
		t.Steps = append(t.Steps, s.withUndo(line, undos[d.ID]))
	}
	for _, r := range w.Replies {
		line := r.Unclaimed()
		if !r.MustBeClaimed(w.Guard) {
			line.Fate, line.Reason, line.Choices = history.FateKeep, history.ReasonSameInput, nil
		}
		t.Steps = append(t.Steps, line)
	}
	slices.SortStableFunc(t.Steps, func(x, y history.PlannedStep) int { return int(x.Number) - int(y.Number) })
	t.Steps = w.Past.withUndoLines(t.Steps, w.Undone, w.Choice)
	for _, m := range w.earlier {
		if m.MustBeClaimed(w.Guard) {
			t.Steps = append(t.Steps, m.Unclaimed())
		}
	}
	t.Unused = UnusedDecisions(w.Guard, marks)
	w.addMessages(t)
	children, unused := w.askAboutChildren(t.Unused)
	t.Steps, t.Unused = append(t.Steps, children...), unused
	Finish(t, of)
	return t
}

func (w *Plan) whyKept(s step, m *Mark) history.StepReason {
	switch {
	case s[0].Void, m.IsForgottenUndo() && m.Again && !m.KeepsFailure(w.Guard):
		return history.ReasonUndoForgotten
	case s.last().forgotten && s.completed():
		return history.ReasonRestored
	case m.InForce && s.completed():
		return history.ReasonSameInput
	}
	return whyUnchanged(m.Step.Before)
}

// whyUnchanged returns the reason for a step whose outcome stays.
func whyUnchanged(before history.StepOutcome) history.StepReason {
	switch before {
	case history.WasCompleted:
		return history.ReasonResultKept
	case history.WasExpired:
		return history.ReasonStaysExpired
	case history.WasUnexpired:
		return history.ReasonAwaited
	case history.WasUndone:
		return history.ReasonStaysUndone
	}
	return history.ReasonStaysFailed
}

// Unclaimed describes a step that is in force.
func (m *Mark) Unclaimed() history.PlannedStep {
	line := *m.Step
	line.Fate, line.Reason, line.Choices = history.FateDecide, history.ReasonUnclaimed, []history.Choice{history.Ignore}
	return line
}

// Describe returns the line of a step that runs again, or is new. Call [Claims.Recount] first.
func (c *Claims) Describe(m *Mark, g *history.Guard, overtaken bool) history.PlannedStep {
	line := *m.Step
	if m.KeepsFailure(g) {
		line.Fate, line.Reason = history.FateKeep, history.ReasonStaysFailed
		return line
	}
	line.Fate, line.Reason, line.Awaits = history.FateRun, m.whyRun(), c.Awaited(m, g)
	if overtaken {
		line.Fate, line.Reason, line.Awaits = history.FateDecide, history.ReasonOvertaken, nil
	}
	if overtaken || m.Again && line.Awaits != nil {
		if line.Choices = []history.Choice{history.RunAgain}; m.CanFail() {
			line.Choices = []history.Choice{history.KeepFailure, history.RunAgain}
		}
	}
	return line
}

func (m *Mark) whyRun() history.StepReason {
	switch s := m.Step; {
	case !m.Again:
		return history.ReasonNew
	case s.Kind == history.StepCall || s.Kind == history.StepMessage:
		return history.ReasonSentAgain
	case s.Before == history.WasUndone && s.Reason != history.ReasonRewound, m.IsRedone():
		return history.ReasonNewKey
	case s.Kind == history.StepChild:
		return history.ReasonRewound
	}
	return history.ReasonSameKey
}

// UnusedDecisions returns those that apply to none of the steps.
func UnusedDecisions(g *history.Guard, marks []*Mark) (unused []history.Decision) {
	for _, d := range g.With().Decisions {
		alone := &history.Guard{Decisions: []history.Decision{d}}
		applies := func(m *Mark) bool {
			named := m.Has(d.Choice, alone) && (d.Choice != history.RunAgain || !m.staysUndone())
			if m.Step.Kind == history.StepWait {
				return named && (d.Choice == history.Redo || d.Choice == history.KeepResult)
			} else if d.Choice == history.Redo || d.Choice == history.RunAgain && m.IsRedone() {
				return named && m.Again && !m.hasFailure()
			} else if m.isReply() || d.Choice.IsForMessages() {
				return named && d.Choice == history.Ignore
			}
			if d.Choice == history.Ignore || d.Choice == history.KeepResult {
				return named && m.InForce
			}
			return named && m.Step.Before != history.WasCompleted && (m.Step.Before != history.WasNotAsked || m.Again)
		}
		if !slices.ContainsFunc(marks, applies) {
			unused = append(unused, d)
		}
	}
	return unused
}

// Finish names the instance of a table's steps, and bounds their number.
func Finish(t *history.Plan, of history.InstanceID) {
	for i := range t.Steps {
		t.Steps[i].Instance = of
	}
	stepnames.Shorten(t)
}

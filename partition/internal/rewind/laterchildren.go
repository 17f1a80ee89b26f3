package rewind

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// A child that keeps its history keeps its messages and its expired waits, and these may be answers to the old result of a
// renewed step. Its parent cannot see them. So a child that had not ended when such a step began needs a decision like a
// message, unless the code has declared the two independent.

// laterChildren returns the marks of these children. The plan must have been settled.
func (w *Plan) laterChildren() (later []*Mark) {
	if len(w.renewed) == 0 {
		return nil
	}
	keepsHistory := func(m *Mark) bool { return m.Step.Kind == history.StepChild && !m.IsRedone() && !m.IsForgottenUndo() }
	children := slices.DeleteFunc(slices.Clone(w.steps), func(s step) bool {
		return !keepsHistory(w.MarkOf(s[0])) || s[0].Void || !s.mayHaveActed()
	})
	until := func(s step) int64 {
		if s[0].Reopened { // it keeps only its beginning
			return s[0].Row
		}
		return s[0].EndedIn()
	}
	slices.SortStableFunc(children, func(x, y step) int { return cmp.Compare(until(x), until(y)) })
	var begun followers
	for _, s := range children {
		for _, r := range w.renewed[begun.steps:] {
			if r.first().Row >= until(s) && r.number() >= s.number() {
				break
			}
			begun.add(itemsOf(r.first()))
		}
		if begun.overtake(itemsOf(s[0])) {
			later = append(later, w.MarkOf(s[0]))
		}
	}
	for _, m := range w.earlier {
		if keepsHistory(m) {
			later = append(later, m)
		}
	}
	return later
}

// askAboutChildren returns a line for each name among the later children that lack a decision. It takes the decisions
// that the others use out of unused.
func (w *Plan) askAboutChildren(unused []history.Decision) (lines []history.PlannedStep, _ []history.Decision) {
	named := make(map[string]bool)
	for _, m := range w.laterChildren() {
		s := m.Step
		if i := slices.Index(unused, history.Decision{Choice: history.Deliver, Step: s.Name}); i >= 0 {
			unused = slices.Delete(unused, i, i+1)
		}
		if named[s.Name] || w.Guard.Has(history.Deliver, s.Name) || !m.Again && m.Has(history.KeepResult, w.Guard) || m.KeepsFailure(w.Guard) {
			continue
		}
		line := history.PlannedStep{
			Number: history.NoID, Kind: s.Kind, Name: s.Name, Target: s.Target, Before: s.Before,
			Fate: history.FateDecide, Reason: history.ReasonMessage, Choices: []history.Choice{history.Deliver},
		}
		if s.Before == history.WasCompleted && m.rewind != 0 && w.mayRedo(w.Past.Decisions[s.Number]) {
			line.Choices = []history.Choice{history.Deliver, history.Redo}
		}
		lines, named[s.Name] = append(lines, line), true
	}
	return lines, unused
}

// RefuseLaterChildren objects to the first one that lacks a decision.
func (w *Plan) RefuseLaterChildren() error {
	lines, _ := w.askAboutChildren(nil)
	if len(lines) == 0 {
		return nil
	}
	s, name, advice := lines[0], shell.Join([]string{lines[0].Name}), "if it must not go on with the old result, cancel or terminate it first"
	if slices.Contains(s.Choices, history.Redo) {
		advice = "only if all its steps may act a second time, add --redo " + name
	}
	return NotRewindable(Refuse(history.ObjectionDecision, "its sub-orchestration %q ran after %q, so its messages and expired waits may be answers to the old result; "+
		"add --deliver %s if it had none, or if they hold for the new result, too; %s", s.Target, w.renewed[0].name(), name, advice))
}

package preview

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// A child that began after a redone step keeps its history if its input stays the same. If it has asked for an approval, that
// was one of the old result. So its messages need a decision like those of its parent, whose leader cannot see them.

// laterChildren returns the places of such children in the plan.
func (t *rewoundTree) laterChildren() (places []int) {
	goesBack := make(map[history.InstanceID]bool)
	for _, c := range t.sum.Children {
		goesBack[c.ID] = c.Point != nil
	}
	changed := make(map[history.InstanceID]bool) // the steps of each run are in their order
	for i, s := range t.plan.Steps {
		switch {
		case isRedone(s), goesBack[s.Target]:
			changed[s.Instance] = true
		case s.Kind != history.StepChild, !changed[s.Instance], s.Before == history.WasUndone, s.Reason == history.ReasonUndoForgotten:
		case !t.names[s.Name]: // otherwise it does the work of one that goes back, for another item
			places = append(places, i)
		}
	}
	return places
}

// checkLaterChildren objects to their messages, unless the operator lets them count.
func (t *rewoundTree) checkLaterChildren(ctx context.Context, hub history.TaskHub) error {
	for _, i := range t.laterChildren() {
		s := t.plan.Steps[i]
		messages, err := t.messagesOf(ctx, hub, history.WantedChild{Parent: s.Instance, ID: s.Target, Name: s.Name})
		if err != nil {
			return err
		}
		for _, m := range messages {
			delivers := func(d history.Decision) bool {
				return d.Choice == history.Deliver && (d.Step == m.Name || m.Kind == history.StepEvent && history.EventName(d.Step) == history.EventName(m.Name))
			}
			if t.plan.Unused = slices.DeleteFunc(t.plan.Unused, delivers); slices.ContainsFunc(t.guard.Decisions, delivers) {
				continue
			}
			m.Fate, m.Reason, m.Choices = history.FateDecide, history.ReasonMessage, []history.Choice{history.Deliver}
			t.plan.Steps = append(t.plan.Steps, m)
			advice := "rewind that one first, and drop the message there"
			if s.Before == history.WasCompleted {
				advice = "to start that one anew with all its steps, add --redo " + shell.Join([]string{s.Name})
				t.plan.Steps[i].Choices = append([]history.Choice{history.Redo}, s.Choices...)
			}
			t.refuse(fmt.Sprintf("its later sub-orchestration %q has got the %s %q, which may be an answer to the old result; %s; or add --deliver %s if it holds for the new result, too",
				s.Target, m.Kind, m.Name, advice, shell.Join([]string{m.Name})), history.ObjectionDecision)
		}
	}
	return nil
}

// messagesOf returns a line for each name among the messages of a child, and of the runs below it. The plan of a restart has them.
func (t *rewoundTree) messagesOf(ctx context.Context, hub history.TaskHub, child history.WantedChild) (lines []history.PlannedStep, _ error) {
	for todo := []history.WantedChild{child}; len(todo) > 0 && t.events < maxEvents; todo = todo[1:] {
		c := todo[0]
		f, err := t.from.Forecast(ctx, api.ForecastRequest{Instance: api.InstanceRef{Hub: hub, ID: c.ID}, Action: history.Restart, NewID: true, Child: &c})
		if err != nil && !isGone(err) {
			return nil, fmt.Errorf("read its sub-orchestration %q: %w", c.ID, err)
		}
		if err != nil || f.Rewind.Plan == nil {
			continue
		}
		t.events, todo = t.events+f.Instance.HistoryEvents, append(todo, f.Rewind.Children...)
		for _, s := range f.Rewind.Plan.Steps {
			if s.Before == history.WasReceived {
				lines = append(lines, s)
			}
		}
	}
	return lines, nil
}

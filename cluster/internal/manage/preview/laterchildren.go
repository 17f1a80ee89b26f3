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

// laterChildren are those of a tree.
type laterChildren struct {
	steps []history.PlannedStep
	// cut has the first changed step of each run whose plan leaves out steps, and listed the children in these plans.
	cut    []history.PlannedStep
	listed map[history.InstanceID]bool
	// read counts the runs that were asked for their messages, and events their histories.
	read   int
	events int64
}

// noteLaterChildren takes the forecast of each run that is rewound.
func (t *rewoundTree) noteLaterChildren(f history.RewindForecast) {
	if f.Plan == nil {
		return
	}
	goesBack := make(map[history.InstanceID]bool)
	for _, c := range f.Children {
		goesBack[c.ID] = c.Point != nil
	}
	changes := func(s history.PlannedStep) bool { return isRedone(s) || goesBack[s.Target] }
	first := slices.IndexFunc(f.Plan.Steps, changes)
	if first < 0 {
		return
	}
	for _, s := range f.Plan.Steps[first:] {
		// With the name of one that goes back, it does the same work for another item.
		if s.Kind == history.StepChild && !changes(s) && s.Before != history.WasUndone && s.Reason != history.ReasonUndoForgotten && !t.names[s.Name] {
			t.later.steps = append(t.later.steps, s)
		}
	}
	if f.Plan.MoreSteps == 0 || !slices.ContainsFunc(f.Plan.Steps, func(s history.PlannedStep) bool { return s.Kind == history.StepChild }) {
		return
	}
	if t.later.cut = append(t.later.cut, f.Plan.Steps[first]); t.later.listed == nil {
		t.later.listed = make(map[history.InstanceID]bool)
	}
	for _, s := range f.Plan.Steps {
		t.later.listed[s.Target] = true
	}
}

// addUnlisted adds the later children that the plans leave out.
func (t *rewoundTree) addUnlisted(ctx context.Context, hub history.TaskHub) error {
	for _, first := range t.later.cut {
		f, err := t.from.Forecast(ctx, api.ForecastRequest{Instance: api.InstanceRef{Hub: hub, ID: first.Instance}, Action: history.Rewind, Guard: &history.Guard{}, Search: true})
		if err != nil {
			return fmt.Errorf("read the sub-orchestrations of %q: %w", first.Instance, err)
		}
		for _, c := range f.Rewind.AllChildren {
			if c.Task > first.Number && !t.later.listed[c.ID] && !t.names[c.Name] && !t.guard.Has(history.Redo, c.Name) {
				s := history.PlannedStep{Instance: c.Parent, Name: c.Name, Target: c.ID}
				if c.MustExist {
					s.Before = history.WasCompleted
				}
				t.later.steps, t.later.listed[c.ID] = append(t.later.steps, s), true
			}
		}
	}
	return nil
}

// checkLaterChildren objects to their messages, unless the operator lets them count.
func (t *rewoundTree) checkLaterChildren(ctx context.Context, hub history.TaskHub) error {
	if err := t.addUnlisted(ctx, hub); err != nil {
		return err
	}
	for _, s := range t.later.steps {
		messages, err := t.messagesOf(ctx, hub, s)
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
				if i := slices.IndexFunc(t.plan.Steps, func(line history.PlannedStep) bool { return line.Target == s.Target }); i >= 0 {
					t.plan.Steps[i].Choices = append([]history.Choice{history.Redo}, s.Choices...)
				}
			}
			got := fmt.Sprintf("has got the %s %q", m.Kind, m.Name)
			if m.Kind == history.StepChild {
				got = "may have got a message that Reprise cannot see"
			}
			t.refuse(fmt.Sprintf("its later sub-orchestration %q %s, which may be an answer to the old result; %s; or add --deliver %s if it holds for the new result, too",
				s.Target, got, advice, shell.Join([]string{m.Name})), history.ObjectionDecision)
		}
	}
	return nil
}

// messagesOf returns a line for each name among the messages of a child, and of the runs below it. The plan of a restart has them.
// A line of the kind child stands for those that cannot be seen.
func (t *rewoundTree) messagesOf(ctx context.Context, hub history.TaskHub, s history.PlannedStep) (lines []history.PlannedStep, _ error) {
	unseen := false
	for todo := []history.WantedChild{{Parent: s.Instance, ID: s.Target, Name: s.Name}}; len(todo) > 0; todo = todo[1:] {
		if t.later.read++; t.later.read > history.MaxWantedChildren || t.later.events > maxEvents {
			unseen = true
			break
		}
		c := todo[0]
		f, err := t.from.Forecast(ctx, api.ForecastRequest{Instance: api.InstanceRef{Hub: hub, ID: c.ID}, Action: history.Restart, NewID: true, Child: &c})
		if err != nil && !isGone(err) {
			return nil, fmt.Errorf("read its sub-orchestration %q: %w", c.ID, err)
		}
		if err != nil || f.Rewind.Plan == nil {
			unseen = unseen || err == nil || s.Before == history.WasCompleted // otherwise it may not have begun
			continue
		}
		hasInbox := !f.Instance.Suspended.IsZero() || f.Instance.Parked != ""
		unseen = unseen || hasInbox || f.Rewind.Unread != "" || f.Rewind.MoreChildren > 0
		t.later.events, todo = t.later.events+f.Instance.HistoryEvents, append(todo, f.Rewind.Children...)
		for _, line := range f.Rewind.Plan.Steps {
			if line.Before == history.WasReceived {
				lines = append(lines, line)
			}
		}
	}
	if unseen {
		lines = append(lines, history.PlannedStep{Instance: s.Target, Number: history.NoID, Kind: history.StepChild, Name: s.Name, Before: history.WasUnknown})
	}
	return lines, nil
}

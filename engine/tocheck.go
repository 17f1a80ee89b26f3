package engine

import (
	"container/list"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
)

// AskForCheck names a step for a person, until withdraw is called. It is no decision: a replay names the step again.
// Further calls of withdraw do nothing.
func (h *Handle) AskForCheck(step history.StepToCheck) (withdraw func()) {
	return h.x.toCheck.add(step)
}

// stepList has steps in the order in which they were added. No method costs more if there are many.
type stepList struct {
	steps  *list.List            // of history.StepToCheck; nil before the first
	cached []history.StepToCheck // the result of newest; nil after a change
}

func (l *stepList) add(step history.StepToCheck) (remove func()) {
	if l.steps == nil {
		l.steps = list.New()
	}
	item := l.steps.PushBack(step.Bounded())
	l.cached = nil
	return func() {
		l.steps.Remove(item)
		l.cached = nil
	}
}

// newest returns the newest steps in their order, and counts the others. The oldest would not do: a person may have
// dismissed them, and they would hide all new ones.
func (l *stepList) newest() []history.StepToCheck {
	if l.steps == nil || l.cached != nil {
		return l.cached
	}
	for item := l.steps.Back(); item != nil && len(l.cached) < history.MaxToCheck; item = item.Prev() {
		l.cached = append(l.cached, item.Value.(history.StepToCheck))
	}
	slices.Reverse(l.cached)
	if more := l.steps.Len() - len(l.cached); more > 0 {
		l.cached = append(l.cached, history.StepToCheck{More: int64(more)})
	}
	return l.cached
}

// forEpisode returns the newest steps if the cluster can store them.
func (l *stepList) forEpisode(level int) []history.StepToCheck {
	if level < history.EditionLevel {
		return nil
	}
	return l.newest()
}

// KeepInForce notes a step that a saga would undo. If the execution is ended without its code before release is
// called, a person must check the step. step is nil if it has no decisions.
func (h *Handle) KeepInForce(step *SagaStep, what string) (release func()) {
	named := history.StepToCheck{Step: what, TaskID: history.NoID, Cause: history.NotUndone}
	if step != nil && len(step.tries) > 0 {
		named.TaskID = step.tries[0]
	}
	return h.x.inForce.add(named)
}

// KeepInDoubt is like [Handle.KeepInForce] for a step whose outcome is unknown so far.
func (h *Handle) KeepInDoubt(id int32, what string) (release func()) {
	return h.x.inForce.add(history.StepToCheck{Step: what, TaskID: id, Cause: history.OutcomeUnknown})
}

// keepLocalInForce is [Handle.KeepInForce] for a step whose first attempt runs inside [Handle.Do], where the episode may end.
func (h *Handle) keepLocalInForce(task *LocalTask) (release func()) {
	if step := h.x.current.purpose.does; step == nil || len(step.tries) > 0 {
		return func() {}
	}
	return h.KeepInForce(nil, "activity "+strconv.Quote(task.Name))
}

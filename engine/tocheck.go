package engine

import (
	"container/list"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// AskForCheck names a step for a person, until withdraw is called. It is no decision: a replay names the step again.
// Further calls of withdraw do nothing.
func (h *Handle) AskForCheck(step history.StepToCheck) (withdraw func()) {
	return h.x.toCheck.add(step)
}

// InCallback reports whether the function that has called into this module was itself called by this module, like that of
// a block. Unlike [Handle.InProgram], it must not lead to a decision.
func (h *Handle) InCallback() bool {
	users := 0
	frames(func(f runtime.Frame) bool {
		if !isUsers(f) {
			return users == 0 || strings.HasPrefix(f.Function, "runtime.")
		}
		users++
		return users == 1
	})
	return users == 1
}

// noteChange sets [Promise].Changed for the result of an operation.
func (x *Execution) noteChange(id int32, result history.Event) {
	if p := x.pending[id]; p != nil && result.HasNote() {
		note, err := result.Note()
		if p.Changed = note.Changed; err != nil {
			x.fail(fmt.Errorf("%w: %w", ErrMalformed, err))
		}
	}
}

// stepList has steps in the order in which they were added. No method costs more if there are many.
type stepList struct {
	steps  *list.List            // of history.StepToCheck; nil before the first
	cached []history.StepToCheck // the result of some; nil after a change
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

// some returns the newest or the oldest steps in their order, and counts the others. Steps to check need the newest: a
// person may have dismissed the oldest, and they would hide all new ones. Steps in force need the oldest, so that one
// which is named stays named; see [Handle.InForceIsFull].
func (l *stepList) some(newest bool) []history.StepToCheck {
	if l.steps == nil || l.cached != nil {
		return l.cached
	}
	item, next := l.steps.Front(), (*list.Element).Next
	if newest {
		item, next = l.steps.Back(), (*list.Element).Prev
	}
	for ; item != nil && len(l.cached) < history.MaxToCheck; item = next(item) {
		l.cached = append(l.cached, item.Value.(history.StepToCheck))
	}
	if newest {
		slices.Reverse(l.cached)
	}
	if more := l.steps.Len() - len(l.cached); more > 0 {
		l.cached = append(l.cached, history.StepToCheck{More: int64(more)})
	}
	return l.cached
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

// KeepForForcedEnd is like [Handle.KeepInForce] for any other work.
func (h *Handle) KeepForForcedEnd(step history.StepToCheck) (release func()) {
	return h.x.inForce.add(step)
}

// InForceIsFull reports whether a further step of [Handle.KeepInForce] would only be counted.
func (h *Handle) InForceIsFull() bool {
	return h.x.inForce.steps != nil && h.x.inForce.steps.Len() >= history.MaxToCheck
}

// Unlist sets [history.Note].Unlisted for a task that is scheduled next.
func (h *Handle) Unlist(task *history.TaskScheduled) {
	h.checkUse("start something")
	if !h.x.unwinding {
		h.x.current.unlisted = task
	}
}

// keepLocalInForce is [Handle.KeepInForce] for a step whose first attempt runs inside [Handle.Do], where the episode may end.
func (h *Handle) keepLocalInForce(task *LocalTask) (release func()) {
	if step := h.x.current.purpose.does; step == nil || len(step.tries) > 0 {
		return func() {}
	}
	return h.KeepInForce(nil, "activity "+strconv.Quote(task.Name))
}

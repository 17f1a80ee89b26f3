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

// Checklist has the steps that a person must check, and those that join them if the execution is ended without its code.
type Checklist struct {
	x *Execution
	// toCheck has the steps that a person must check, oldest first.
	toCheck stepList
	// inForce has the steps that sagas would undo.
	inForce stepList
	// leftNothing is set by [Checklist.NoteNothingLeft].
	leftNothing bool
}

// Checklist returns the part of the execution that has its steps for a person to check.
func (h *Handle) Checklist() *Checklist { return &h.x.checklist }

// AskForCheck names a step for a person, until withdraw is called. It is no decision: a replay names the step again.
// Further calls of withdraw do nothing.
func (cl *Checklist) AskForCheck(step history.StepToCheck) (withdraw func()) {
	return cl.toCheck.add(step)
}

// NoteNothingLeft says that the code is about to fail, and that none of its effects is in force. After a rewind, the code
// cannot know that, because the history may have lost steps. Nor does a run that has exceeded a limit decide its own end.
func (cl *Checklist) NoteNothingLeft() {
	x := cl.x
	cl.leftNothing = !x.started.Detached() && x.lastRewind.Number == 0 && x.overrun.told == nil && x.overrun.recorded == nil &&
		x.rules.level >= history.LeftNothingLevel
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
// which is named stays named; see [Checklist.InForceIsFull].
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
func (cl *Checklist) KeepInForce(step *SagaStep, what string) (release func()) {
	named := history.StepToCheck{Step: what, TaskID: history.NoID, Cause: history.NotUndone}
	if step != nil && len(step.tries) > 0 {
		named.TaskID = step.tries[0]
	}
	return cl.inForce.add(named)
}

// KeepForForcedEnd is like [Checklist.KeepInForce] for any other work.
func (cl *Checklist) KeepForForcedEnd(step history.StepToCheck) (release func()) {
	return cl.inForce.add(step)
}

// InForceIsFull reports whether a further step of [Checklist.KeepInForce] would only be counted.
func (cl *Checklist) InForceIsFull() bool {
	return cl.inForce.steps != nil && cl.inForce.steps.Len() >= history.MaxToCheck
}

// Unlist sets [history.Note].Unlisted for a task that is scheduled next.
func (cl *Checklist) Unlist(task *history.TaskScheduled) {
	cl.x.handle.checkUse("start something")
	if !cl.x.unwinding {
		cl.x.current.unlisted = task
	}
}

// keepLocalInForce is [Checklist.KeepInForce] for a step whose first attempt runs inside [Handle.Do], where the episode may end.
func (cl *Checklist) keepLocalInForce(task *LocalTask) (release func()) {
	if step := cl.x.current.purpose.does; step == nil || len(step.tries) > 0 {
		return func() {}
	}
	return cl.KeepInForce(nil, "activity "+strconv.Quote(task.Name))
}

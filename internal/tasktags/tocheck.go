package tasktags

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A run names each step whose effect nothing will settle any more. While its code goes on, that may still settle the
// open calls and the steps of open sagas. These are named when the run ends.

// ToCheck returns the steps that a person must check after a turn, and those that join them if the execution is ended
// without its code. end is nil if it goes on.
func (s *Steps) ToCheck(end *history.ExecutionCompleted) (named, inForce []history.StepToCheck) {
	s.effects = slices.DeleteFunc(s.effects, func(f *effect) bool {
		switch cause, pending := s.causeOf(f, end); {
		case cause == "":
			return !f.open
		case pending && end == nil:
			inForce = f.appendTo(inForce, cause)
		default:
			named = f.appendTo(named, cause)
		}
		return false
	})
	return named, inForce
}

// causeOf returns why a step is not settled; empty if it is. pending says that the code may still settle it.
func (s *Steps) causeOf(f *effect, end *history.ExecutionCompleted) (_ history.CheckCause, pending bool) {
	switch {
	case f.undoFailed:
		return history.NotUndone, false
	case f.outlasted:
		return history.OutcomeUnknown, false
	case f.undone:
		return "", false
	case f.undoing, (f.open || f.succeeded || f.unknown || f.partial) && s.owesUndo(f, end):
		return history.NotUndone, true
	case f.open && s.cleansUp(), f.unknown && !f.succeeded:
		return history.OutcomeUnknown, f.open
	case f.unwanted && !f.hasUndo && (end == nil || end.Failure != nil):
		return history.UnseenSuccess, true
	}
	return "", false
}

// owesUndo reports whether a step belongs to a saga that has not succeeded. A success does not count if its turn
// fails the run: the server may have refused a part of that turn.
func (s *Steps) owesUndo(f *effect, end *history.ExecutionCompleted) bool {
	if f.saga == "" || s.Sagas == nil {
		return f.hasUndo && (end == nil || end.Failure != nil)
	}
	succeeded, listed := s.Sagas[f.saga]
	return listed && (!succeeded || end != nil && end.Status == history.Failed)
}

// cleansUp reports whether calls without an undo count. In other runs, their outcomes are left to the code.
func (s *Steps) cleansUp() bool { return s.Canceled || len(s.byLabel) > 0 }

// watch makes sure that [Steps.ToCheck] looks at a step.
func (s *Steps) watch(f *effect) {
	if i, found := slices.BinarySearchFunc(s.effects, f, func(a, b *effect) int { return cmp.Compare(a.id, b.id) }); !found {
		s.effects = slices.Insert(s.effects, i, f)
	}
}

// appendTo names the step in a list. If that is full, its oldest step is only counted from then on.
func (f *effect) appendTo(steps []history.StepToCheck, cause history.CheckCause) []history.StepToCheck {
	step := history.StepToCheck{Step: f.what, TaskID: f.id, Cause: cause}.Bounded()
	if len(steps) < history.MaxToCheck {
		return append(steps, step)
	}
	if len(steps) == history.MaxToCheck {
		steps = append(steps, history.StepToCheck{})
	}
	copy(steps, steps[1:history.MaxToCheck])
	steps[history.MaxToCheck-1] = step
	steps[history.MaxToCheck].More++
	return steps
}

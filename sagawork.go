package reprise

import (
	"errors"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// A saga is a block, too: it begins with its first step, and ends in Compensate. This file has what it does with the
// work that is still going on then.

// sagaFailure is the state of a saga from the beginning of its undo, until its function uses it again.
type sagaFailure struct {
	undo *Orchestration // of the scope in which the steps are undone
	err  *CanceledError
}

// isStraggler reports whether the running code still works for the saga that has failed.
func (s *Saga) isStraggler() bool {
	if s.failure == nil {
		return false
	}
	undo, b := s.failure.undo.scope, s.failure.undo.branch()
	if !undo.exited {
		return !b.scope.isIn(undo)
	}
	for b != nil && b.born > undo.born {
		b = b.starter
	}
	return !undo.opener.stemsFrom(b)
}

// refusal returns the future of a step that the saga refuses because it has failed, or nil. Under the old rules, a coroutine
// may use the saga again after its undo.
func (s *Saga) refusal(o *Orchestration) *future {
	if !s.isStraggler() || o.Canceled() != nil || s.failure.undo.scope.exited && o.hasOldRules() || !o.h.Rules().Corrected(patches.UndoRefusesSteps) {
		return nil
	}
	f := o.newFuture("step", s.failure.err)
	f.trail.notBegun, f.trail.refused, f.by.refusedStep = true, true, f.err
	return f
}

// undoStragglers undoes what coroutines have added to sagas after their undo. err is that of the orchestrator.
func (o *Orchestration) undoStragglers(err error) {
	for _, s := range o.straggling {
		if s.failure != nil && s.hasStragglers() && (!o.hasOldRules() || err != nil && !IsContinueAsNew(searchable(err))) && o.h.Rules().Corrected(patches.UndoRefusesSteps) {
			o.notUndone = errors.Join(o.notUndone, o.Shielded(s.compensate))
		}
	}
}

func (s *Saga) hasStragglers() bool {
	return slices.ContainsFunc(s.steps, func(step sagaStep) bool { return step.straggler })
}

// hasFunctions reports whether [Saga.OnFailure] was used. The saga does not know what these functions undo, or wait for.
func (s *Saga) hasFunctions() bool {
	return slices.ContainsFunc(s.steps, func(step sagaStep) bool { return step.future == nil })
}

// pauseHandlers keeps updates from their handlers while a saga of the orchestrator's function ends: the function may have
// returned already.
func (o *Orchestration) pauseHandlers() (resume func()) {
	if o.hasOldRules() || o.branch() != &o.main {
		return func() {}
	}
	return o.h.Updates().PauseHandlers()
}

// finish waits for the pending steps of a saga that has succeeded.
func (s *Saga) finish(o *Orchestration) {
	defer s.nameUnseenFailures()
	runs := func(step sagaStep) bool {
		return step.future != nil && !step.future.done && !step.future.o.scope.inBackground()
	}
	ended := 0 // steps before this one do not run
	works := func() bool {
		for ended < len(s.steps) && !runs(s.steps[ended]) {
			ended++
		}
		return ended < len(s.steps)
	}
	if !works() || !o.h.MayWait() {
		return
	}
	defer o.pauseHandlers()()
	s.finishesIn = o.here().scope
	defer func() { s.finishesIn = nil }()
	if o.letFinish(s.finishesIn, works) {
		return
	}
	var slow []*future
	for _, step := range s.steps {
		if err := tooSlow(s.born); runs(step) {
			f := step.future
			slow, f.owed = append(slow, f), f.owed || !f.ending
			f.end(err, err.Reason)
		}
	}
	o.join(slow)
}

// cutsShort reports whether a cancellation ends the wait of the saga for a step, because it comes from a scope around the
// saga. One from further inside is the code's own choice. s may be nil.
func (s *Saga) cutsShort(step *future, err *CanceledError) bool {
	return s != nil && s.finishesIn != nil && !step.o.scope.inBackground() &&
		s.finishesIn.find(func(around *scope) bool { return around.err == err }) != nil
}

// stopWork cancels the work of a saga that has failed, and waits for it. That is its steps, the coroutines that have made
// these, and the calls and coroutines that its function has begun since the first step. o has the scope of the undo.
func (s *Saga) stopWork(o *Orchestration) {
	me, around, err := o.branch(), o.scope.parent, s.failure.err
	var calls []*future
	var scopes []*scope
	for _, step := range s.steps {
		if f := step.future; f != nil {
			if calls = append(calls, f); !me.stemsFrom(f.by) {
				scopes = append(scopes, f.by.home)
			}
		}
	}
	for _, f := range byAge(around.pending) {
		if f.call != nil && f.by == me && f.born > s.born {
			calls = append(calls, f)
		}
	}
	for _, inner := range byAge(around.inner) {
		if inner.opener == me && inner.born > s.born && !inner.background && (inner.branch != nil || inner.exited) {
			scopes = append(scopes, inner)
		}
	}
	scopes = slices.DeleteFunc(scopes, o.scope.isIn)
	for _, inner := range scopes {
		inner.cancelFromOutside(err)
	}
	for _, f := range calls {
		f.end(err, err.Reason)
	}
	o.join(calls)
	for _, inner := range scopes {
		o.wait(inner.isOver)
	}
}

// worksSince reports whether the branch is the function of a saga, or a coroutine of that which is younger than the saga
// or was canceled.
func (b *branch) worksSince(function *branch, sagaBorn moment) bool {
	return b == function || b.stemsFrom(function) && (b.born > sagaBorn || b.home.err != nil)
}

// nameLateSuccesses names the calls that have outlasted a cancellation, and stay in force while the steps before them are
// undone. A function of [Saga.OnFailure] counts as the undo of the calls before it.
func (s *Saga) nameLateSuccesses(o *Orchestration) {
	o.lateSuccesses = slices.DeleteFunc(o.lateSuccesses, func(f *future) bool {
		own := f.born > s.born && f.by.worksSince(o.branch(), s.born)
		if own && f.born > s.lastAdd {
			f.askForCheck(history.UnseenSuccess)
		}
		return own
	})
}

// nameUnseenFailures names the steps that a saga lacks although it has succeeded, unless the code knows that.
func (s *Saga) nameUnseenFailures() {
	for _, step := range s.steps {
		if f := step.future; f != nil && f.err != nil && !f.seen && (f.check == nil || f.check.looseEnd) && (f.canceled == nil || f.owed) {
			f.askForCheck(history.UnseenFailure)
		}
	}
}

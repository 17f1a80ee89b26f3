package reprise

import (
	"errors"

	"github.com/reprise-run/reprise/history"
)

// The cluster may end a run without its code: after a termination, or for a limit. Then it names the steps that sagas
// would have undone, and the open activities. Likewise, a run may end without a coroutine that nothing can wake.
// Nothing here decides anything.

// errOverrun replaces the success of a run that must fail; see [engine.Handle.MustFail].
var errOverrun = errors.New("its result was dropped")

// standingStep is a step that its saga would undo.
type standingStep struct {
	what string
	born moment
	// future is nil for [Saga.OnFailure].
	future *future
	// by is the branch that answers for it. The branches from which that one stems answer for it, too.
	by *branch
	// release says that it needs no undo any more.
	release func()
	// check is set once it is named as a [looseEnd].
	check *check
}

// keepInForce tells the engine of the newest steps, as far as it does not know them.
func (s *Saga) keepInForce(o *Orchestration) {
	first := len(s.steps)
	for first > 0 && s.steps[first-1].inForce == nil {
		first--
	}
	for i := first; i < len(s.steps); i++ {
		s.steps[i].keepInForce(o)
	}
	if s.keeper != nil && o.branch().born < s.keptAt {
		leaveSteps(s.keeper, s.steps[first:])
	}
}

func (step *sagaStep) keepInForce(o *Orchestration) {
	f := step.future
	if f == nil {
		step.stand(o, o.h.Checklist().KeepInForce(nil, step.what))
		return
	}
	step.stand(o, o.h.Checklist().KeepInForce(f.step, step.what))
	release := step.inForce.release
	ended := func() {
		remote, failed := f.err.(*RemoteError)
		if f.err != nil && (!f.begun || f.trail.harmless() || failed && !f.trail.unclear && !remote.failure.OutcomeUnclear()) {
			release()
		}
	}
	if f.done {
		ended()
	} else {
		f.waiters = append(f.waiters, ended)
	}
}

// stand notes that the step is in force, until it is released.
func (step *sagaStep) stand(o *Orchestration, release func()) {
	standing := &standingStep{what: step.what, born: nextMoment(), future: step.future, by: o.branch(), release: release}
	if step.inForce = standing; o.hasOldRules() {
		return
	}
	if o.standing == nil {
		o.standing = make(map[*standingStep]moment)
	}
	o.standing[standing] = standing.born
	standing.release = func() {
		delete(o.standing, standing)
		delete(o.completed, standing.born)
		o.withdraw(standing.check)
		release()
	}
}

// leaveSteps says which branch has to keep or undo the steps from now on.
func leaveSteps(to *branch, steps []sagaStep) {
	for _, step := range steps {
		if step.inForce != nil {
			step.inForce.by = to
		}
	}
}

// nameAbandonedSteps names the steps of the coroutines that have not ended although the run has waited for them.
func (r *running) nameAbandonedSteps() {
	for _, step := range byAge(r.standing) {
		if !r.isAbandoned(step.by) {
			continue
		}
		named := history.StepToCheck{Step: step.what, TaskID: history.NoID, Cause: history.NotUndone}
		if f := step.future; f != nil {
			f.withdrawCheck()
			named.TaskID = f.taskID
		}
		r.askForCheck(named, nil)
		step.release()
	}
}

// isAbandoned reports whether the run ends without b, or without a coroutine from which b stems.
func (r *running) isAbandoned(b *branch) bool {
	for ; b != nil && b != &r.main; b = b.starter {
		if !b.home.exited {
			return true
		}
	}
	return false
}

// releaseSteps says that steps need no undo any more.
func releaseSteps(steps ...sagaStep) {
	for _, step := range steps {
		if step.inForce != nil {
			step.inForce.release()
		}
	}
}

// unlisted reports whether the leader must leave an activity out at a forced end. It knows by their IDs which
// ones the code reports itself, except those that are only counted.
func (f *future) unlisted() bool {
	return f.call != nil && (f.isExempt() || (f.hasUndo || f.call.inDoubt) && f.o.h.Checklist().InForceIsFull())
}

// keepInDoubt has a forced end name an activity whose call goes on after an unclear failure, in a grace or with a retry.
// The leader's rows no longer tell of that attempt. A saga names its own steps.
func (a *attempts) keepInDoubt() {
	f := a.future
	if f.trail.unclear && a.needsListing() {
		a.inDoubt = true
		f.waiters = append(f.waiters, a.o.h.Checklist().KeepForForcedEnd(history.StepToCheck{Step: f.what, TaskID: f.taskID, Cause: history.OutcomeUnknown}))
	}
}

// needsListing reports whether the call is an activity whose effect matters, and that the code does not report yet.
func (a *attempts) needsListing() bool {
	f := a.future
	return f.call != nil && a.about.Kind == history.WaitsForActivity && !a.inDoubt && !f.hasUndo && !f.isExempt()
}

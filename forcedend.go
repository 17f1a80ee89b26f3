package reprise

import "errors"

// The cluster may end a run without its code: after a termination, or for a limit. Then it names the steps that sagas
// would have undone. Nothing here decides anything, so it is the same for all histories.

// errOverrun replaces the success of a run that must fail; see [engine.Handle.MustFail].
var errOverrun = errors.New("its result was dropped")

// keepInForce tells the engine of the newest steps, as far as it does not know them.
func (s *Saga) keepInForce(o *Orchestration) {
	first := len(s.steps)
	for first > 0 && s.steps[first-1].inForce == nil {
		first--
	}
	for i := first; i < len(s.steps); i++ {
		s.steps[i].keepInForce(o)
	}
}

func (step *sagaStep) keepInForce(o *Orchestration) {
	f := step.future
	if f == nil {
		step.inForce = o.h.KeepInForce(nil, step.what)
		return
	}
	release := o.h.KeepInForce(f.step, step.what)
	step.inForce = release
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

// releaseSteps says that steps need no undo any more.
func releaseSteps(steps ...sagaStep) {
	for _, step := range steps {
		if step.inForce != nil {
			step.inForce()
		}
	}
}

// keepInDoubt has a forced end name an activity that is in its grace. A saga names its own steps.
func (a *attempts) keepInDoubt() {
	if f := a.future; !a.inDoubt && !f.noEffect && f.step == nil && !f.o.scope.inBackground() {
		a.inDoubt = true
		f.waiters = append(f.waiters, a.o.h.KeepInDoubt(f.taskID, f.what))
	}
}

package reprise

import "github.com/reprise-run/reprise/engine"

// The history says which decisions undo which, so that no rewind or fork relies on a step that was undone.

func startStep[In, Out any](o *Orchestration, s *Saga, do Doer[In, Out], in In) (f Future[Out]) {
	b := o.branch()
	b.stepOf = s
	defer func() { b.stepOf = nil }()
	step := o.h.Do(func() { f = do.do(o, in) })
	f.f.step = step
	return f
}

func undoStep(o *Orchestration, undoing engine.Undoing, step sagaStep) (err error) {
	var decided *engine.SagaStep
	if step.future != nil {
		decided = step.future.step
	}
	undoing.Undo(decided, step.what, func() { err = undone(o, step) })
	return err
}

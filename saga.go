package reprise

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/fields"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/patches"
)

// Saga undoes the steps of an orchestration if it fails. The zero value is ready to use.
// Defer Compensate before the first step:
//
//	func fulfil(o *reprise.Orchestration, in Order) (rec Receipt, err error) {
//		var saga reprise.Saga
//		defer saga.Compensate(o, &err)
//		if _, err := reprise.Step(o, &saga, Reserve, Release, in.Item).Await(o); err != nil {
//			return rec, err
//		}
//		return reprise.StepWithOutput(o, &saga, Charge, Refund, in).Await(o)
//	}
type Saga struct {
	// Grace limits the wait of an undo for a step whose function or request runs on after a cancellation or a timeout.
	// 0 means that of the registry; see [WithGrace]. A request gets at most 30 seconds. Set it before the first step.
	Grace time.Duration
	// OwnKeys says that steps give services a key of their own, such as the order number, and not [AttemptInfo].Key.
	// A rewind or a fork then refuses to redo them: the service would take that for a duplicate, and do nothing.
	OwnKeys bool

	steps   []sagaStep
	born    moment // of the first step
	lastAdd moment
	failure *sagaFailure
	undoing int // counts the calls of Undo that have not returned
	// finishesIn is the scope of Compensate while the saga has succeeded, and waits for its steps.
	finishesIn *scope
	// panics is the number of panics that were in progress at the first step. If there are
	// more in Compensate, the function that it belongs to panics.
	panics int
	// o is nil before the first step.
	o *Orchestration
	// keeper is the branch in which it has succeeded, or nil. It also answers for later steps of the branches that
	// began before that moment, keptAt. A newer branch uses the saga again.
	keeper *branch
	keptAt moment
}

// sagaStep is a step, or a function given to [Saga.OnFailure].
type sagaStep struct {
	what string
	// future is that of the step; nil for [Saga.OnFailure], which is always undone.
	future *future
	undo   func(o *Orchestration) error
	// straggler is true if it was added after the saga had failed.
	straggler bool
	// inForce is nil until the step is among those that a forced end names.
	inForce *standingStep
}

// Doer can be a step of a [Saga]: an [Activity], an [Orchestrator], or an [Action], which has options
// or calls an entity.
type Doer[In, Out any] interface {
	do(o *Orchestration, in In) Future[Out]
}

// Undoer can undo a step of a [Saga]: an [Activity], an [Orchestrator] or an [Action] with the input
// type In and any output type.
type Undoer[In any] interface {
	undo(o *Orchestration, in In) error
}

func (a Activity[In, Out]) do(o *Orchestration, in In) Future[Out]     { return a.Start(o, in) }
func (d Orchestrator[In, Out]) do(o *Orchestration, in In) Future[Out] { return d.Start(o, in) }

func (a Activity[In, Out]) undo(o *Orchestration, in In) error {
	_, err := a.Call(o, in)
	return err
}

func (d Orchestrator[In, Out]) undo(o *Orchestration, in In) error {
	_, err := d.Call(o, in)
	return err
}

// Undo is the input of what undoes a step of [StepWithOutput].
type Undo[In, Out any] struct {
	Input In
	// Output is the output of the step if Done is true. Otherwise it is unknown whether
	// the step had an effect.
	Output Out
	Done   bool
}

// Step starts a step and registers how to undo it. undo gets a copy of in, as it is now. That is
// the input with which the step ran, even if a later release computes another. If both are activities, undo finds
// the idempotency key of the step in [AttemptInfo].StepKey.
//
// undo must accept that there may be nothing to undo. A step that failed with one of your
// error codes is not undone. A step with an unknown outcome is: it timed out, was canceled or
// terminated, failed without a code, or its error is also [ErrOutcomeUnknown] because of an earlier
// attempt. So is a step whose output cannot be encoded or decoded. An operation of an entity
// that fails has no effect, so it is not undone. Nor is a step that never began; see [ErrNotBegun].
//
// A sub-orchestration that was canceled, or has failed with an unknown outcome, is undone unless it has certainly left
// nothing in force: its sagas have undone their steps, it has sent and published nothing, and its other calls had no effect
// or [NoEffect]. Otherwise its own saga may have undone a part, so its undo must not simply subtract.
//
// A step whose input cannot be decoded is not undone. A step whose output is too large is.
func Step[In, Out any](o *Orchestration, s *Saga, do Doer[In, Out], undo Undoer[In], in In) Future[Out] {
	if refused := s.refusal(o); refused != nil {
		return Future[Out]{refused}
	}
	o.h.Locals().CommitBeforeLocal()
	f := startStep(o, s, do, in)
	input := keepInput(f.f, in)
	s.add(sagaStep{what: f.f.what, future: f.f, undo: func(o *Orchestration) error {
		return input.undo(o, nil, func(in In) error { return undo.undo(o, in) })
	}})
	return f
}

// StepWithOutput is like [Step], but undo also gets the output of the step.
func StepWithOutput[In, Out any](o *Orchestration, s *Saga, do Doer[In, Out], undo Undoer[Undo[In, Out]], in In) Future[Out] {
	if refused := s.refusal(o); refused != nil {
		return Future[Out]{refused}
	}
	o.h.Locals().CommitBeforeLocal()
	f := startStep(o, s, do, in)
	input := keepInput(f.f, in)
	s.add(sagaStep{what: f.f.what, future: f.f, undo: func(o *Orchestration) error {
		f.f.undoReads = true
		out, err := f.outcome()
		f.f.undoReads = false
		var dropped error
		if err == nil {
			_, dropped = newFieldCheck(o.registry, reflect.TypeFor[Out](), "output of "+f.f.what).loss(f.f.result, out, fields.NonEmpty)
		}
		return input.undo(o, dropped, func(in In) error { return undo.undo(o, Undo[In, Out]{in, out, err == nil}) })
	}})
	return f
}

// OnFailure registers a function that runs if the orchestration fails, in its turn among the undos of the steps. what
// names it in errors, and in the status of a run that is terminated before that.
//
// Prefer [Step] for the undo of a call: it also knows whether the call may have acted, and lets a rewind redo it.
// The plan of a rewind shows what as work to restore by hand, so name the effect: "gift card payment".
func (s *Saga) OnFailure(o *Orchestration, what string, undo func(o *Orchestration) error) {
	s.o = o
	o.h.NoteUndo()
	s.add(sagaStep{what: what, undo: undo})
	s.lastAdd = nextMoment()
}

func (s *Saga) add(step sagaStep) {
	if len(s.steps) == 0 {
		s.panics, s.born = engine.Panics(), nextMoment()
	}
	if f := step.future; f != nil {
		f.saga, s.born, s.o = s, min(s.born, f.born), f.o
		f.trail.follow(s.grace(f.o))
	}
	if s.isStraggler() {
		if step.straggler = step.future == nil || step.future.begun; step.straggler && !s.hasStragglers() {
			s.failure.undo.straggling = append(s.failure.undo.straggling, s)
		}
	} else if s.failure != nil && s.failure.undo.scope.exited {
		s.failure = nil
	}
	s.steps = append(s.steps, step)
	s.keepInForce(s.o)
}

func (s *Saga) grace(o *Orchestration) time.Duration {
	if s.Grace <= 0 {
		return o.grace()
	}
	return s.Grace
}

// Undo undoes one step now, so that the code can try another way. step is the future of [Step] or [StepWithOutput].
//
//	ritz := reprise.Step(o, &saga, Book, Unbook, "ritz")
//	if _, err = reprise.WithTimeout(o, time.Minute, ritz); err != nil {
//		if err := saga.Undo(o, ritz); err != nil {
//			return err
//		}
//		_, err = reprise.Step(o, &saga, Book, Unbook, "savoy").Await(o)
//	}
//
// Undo cancels the step if that still runs, waits for it, and undoes it if it may have acted. No cancellation interrupts
// that. The step leaves the saga, so a second call does nothing. The error is a *[CompensationError].
func (s *Saga) Undo(o *Orchestration, step Awaitable) error {
	f := step.of(o)
	i := slices.IndexFunc(s.steps, func(step sagaStep) bool { return step.future == f })
	if i < 0 && f.begun && f.saga != s {
		panic(misuse("Saga.Undo got the future of %s, which is no step of this saga; start it with reprise.Step", f.what))
	}
	if i < 0 {
		return nil
	}
	one := []sagaStep{s.steps[i]}
	s.steps = slices.Delete(s.steps, i, i+1)
	s.undoing++
	defer func() { s.undoing-- }()
	return o.Shielded(func(o *Orchestration) error {
		var failed CompensationError
		undoing := s.beginUndo(o)
		f.end(ErrCanceled, "its saga undoes it")
		s.undoSteps(o, undoing, one, &failed)
		return failed.orNil()
	})
}

// Compensate undoes the steps, newest first, if *err is not nil or the function panics.
// Call it with defer, or in a deferred function; err must point to the named result.
//
// It first waits for steps that are still pending, and refuses new ones. It also cancels them, together
// with the coroutines that made steps, and the calls and coroutines that the function began since its first step. It then
// adds the steps to *err that a person must check.
//
// Compensate runs to the end even if the orchestration is canceled. If a step cannot be
// undone, it continues with the others and joins a *[CompensationError] to *err. The
// status also names the step, even if the run completes. Compensate undoes nothing if
// the orchestration continues as new, or is terminated.
//
// The steps of a saga that has succeeded stay in force. If the run was canceled before that, and ends as canceled,
// its status names them.
func (s *Saga) Compensate(o *Orchestration, err *error) {
	// In a deferred function of the user, recover returns nil, and the panic goes on after
	// that function. It also returns nil while the execution is unloaded.
	panicked := recover()
	if o.h.ParksInsteadOfUndo(panicked) {
		return
	}
	goesOn := panicked == nil && len(s.steps) > 0 && engine.Panics() > s.panics && o.h.Rules().Corrected(patches.UndoesAfterPanic)
	if panicked == nil && !goesOn {
		if broken, ok := searchable(*err).(*PanicError); ok && error(broken) != *err && o.h.Rules().Corrected(patches.UndoesAfterBrokenError) {
			*err = broken
		}
	}
	succeeds := func() bool { return panicked == nil && !goesOn && o.succeeds(err) }
	if !o.hasOldRules() && o.h.MayDecide() && succeeds() {
		o.unlessRefused(func() { s.finish(o) }, func() { s.Compensate(o, err) })
	}
	if succeeds() {
		s.failure, s.keeper, s.keptAt = nil, o.branch(), nextMoment()
		if *err == nil && len(s.steps) > 0 && o.h.InProgram() {
			o.kept = append(o.kept, s)
			leaveSteps(s.keeper, s.steps)
			return
		}
		if *err == nil && len(s.steps) > 0 {
			s.noteSuccess(o)
		}
		s.complete(o)
		return
	}
	if len(s.steps) == 0 {
		s.born = nextMoment()
	}
	born, woundDown := s.born, o.h.WindDown()
	problem := o.Shielded(s.compensate)
	if problem == nil && !o.hasOldRules() { // otherwise a rewind may be meant for the undo
		woundDown()
	}
	if o.returned { // nobody looks at *err any more
		o.notUndone = errors.Join(o.notUndone, problem)
	}
	if goesOn && *err == nil {
		*err = errUndone // counts only if the user's function has recovered the panic
		if problem != nil {
			panicked = errUndone // otherwise the problem would be lost
		}
	}
	switch {
	case panicked != nil && problem != nil:
		panic(fmt.Errorf("%s; then %w", guard.Text(panicked), problem))
	case panicked != nil:
		panic(panicked)
	case problem != nil:
		*err = errors.Join(*err, problem)
	}
	*err = o.withChecks(*err, born)
}

// errUndone is the error of a function that has recovered from a panic and returns no error,
// although its steps were undone.
var errUndone = errors.New("the orchestrator panicked, so its steps were undone")

// withKept returns the error of an orchestrator that fails with err. It names the steps of
// sagas that were kept, because Compensate looked at another error, which was nil.
func (o *Orchestration) withKept(err error) error {
	var steps []string
	for _, s := range o.kept {
		for _, step := range s.steps {
			steps = append(steps, step.what)
		}
	}
	if steps == nil {
		return err
	}
	return errors.Join(err, fmt.Errorf("not undone: %s: the error that Saga.Compensate looked at was nil; give it the named result of the orchestrator", strings.Join(steps, ", ")))
}

// undoKept undoes the sagas that were kept, because the orchestration fails although its function
// has succeeded: for example, the output is too large. It returns the error of the orchestration,
// which is err or has it.
func (o *Orchestration) undoKept(err error) error {
	for _, s := range o.kept {
		if problem := o.Shielded(s.compensate); problem != nil {
			err = errors.Join(err, problem)
		}
	}
	return err
}

// succeeds reports whether the orchestration succeeds with *err, or continues as new. If
// it was canceled after it had decided to continue, succeeds sets *err to the
// cancellation.
func (o *Orchestration) succeeds(err *error) bool {
	var next *continuation
	if errors.As(*err, &next) && next.overtaken(o.root) {
		*err = o.root.err
		return false
	}
	if (next != nil || *err == nil && !o.shielded()) && o.h.MustFail() {
		*err = errOverrun
		return false
	}
	return *err == nil || next != nil
}

func (s *Saga) compensate(o *Orchestration) error {
	undoing := s.beginUndo(o)
	s.keepInForce(o)
	s.failure = &sagaFailure{o, &CanceledError{Reason: "its saga has failed", scopeBorn: o.scope.born}}
	if !s.hasFunctions() {
		defer o.pauseHandlers()()
	}
	if !o.hasOldRules() {
		b := o.branch()
		b.undoes++
		defer func() { b.undoes-- }()
		s.stopWork(o)
		s.nameLateSuccesses(o)
		s.coverCompleted(o)
	}
	if s.undoing > 0 {
		o.wait(func() bool { return s.undoing == 0 })
	}
	var failed CompensationError
	steps := s.steps
	s.steps = nil
	s.undoSteps(o, undoing, steps, &failed)
	return failed.orNil()
}

func (s *Saga) beginUndo(o *Orchestration) engine.Undoing {
	undoing := o.h.BeginUndo()
	undoing.OwnKeys = s.OwnKeys
	return undoing
}

// undoSteps waits for the steps and undoes them, newest first. It adds those to failed that it cannot undo.
func (s *Saga) undoSteps(o *Orchestration, undoing engine.Undoing, steps []sagaStep, failed *CompensationError) {
	o.scope.undoes = !o.hasOldRules()
	leaveSteps(o.branch(), steps)
	var futures []*future
	for _, step := range steps {
		if f := step.future; f != nil {
			if o.returned && f.askToEnd != nil {
				f.end(errReturned, errReturned.Reason)
			}
			o.wait(func() bool { return f.done })
			f.seen, f.unwanted, futures = true, true, append(futures, f) // the undo settles it, whatever its outcome is
		}
	}
	mayUndo := futures
	if o.lastGivenUp != nil && len(futures) < len(steps) { // a function of OnFailure may undo any call
		mayUndo = append(slices.Clip(futures), o.lastGivenUp)
	}
	requestsEnd := awaitRequests(o, s.grace(o), mayUndo)
	awaitEnd(o, s.grace(o), futures)
	requestsEnd()
	for i := len(steps) - 1; i >= 0; i-- {
		if steps[i].future != nil && !steps[i].future.mayHaveActed() {
			steps[i].future.withdrawCheck()
			releaseSteps(steps[i])
			continue
		}
		err := undoStep(o, undoing, steps[i])
		if err == nil || !o.hasOldRules() { // which names the step itself
			releaseSteps(steps[i])
		}
		if !o.hasOldRules() {
			steps[i].nameIfUnsettled(o, err, failed)
		}
		if err != nil {
			sameName := func(s sagaStep) bool { return s.what == steps[i].what }
			if _, panicked := err.(*PanicError); panicked && !slices.ContainsFunc(steps[:i], sameName) {
				undoing.Panicked(steps[i].what)
			}
			failed.Steps = append(failed.Steps, steps[i].what)
			failed.errs = append(failed.errs, fmt.Errorf("undo %s: %w", steps[i].what, err))
		}
	}
}

// nameIfUnsettled names a step for a person if it may be in force after its undo, which has returned err.
func (step sagaStep) nameIfUnsettled(o *Orchestration, err error, failed *CompensationError) {
	f, id := step.future, int32(history.NoID)
	if f != nil {
		f.withdrawCheck()
		id = f.taskID
	}
	switch {
	case err != nil:
		o.effects++ // the undo may be half done
		o.askForCheck(history.StepToCheck{Step: step.what, TaskID: id, Cause: history.NotUndone}, failed)
	case f == nil:
	case f.trail.outlasted:
		o.askForCheck(history.StepToCheck{Step: step.what, TaskID: id, Cause: history.OutcomeUnknown}, nil)
	default:
		f.discountEffect()
	}
}

// undone undoes a step. It recovers a panic, so that the other steps are still undone.
func undone(o *Orchestration, step sagaStep) (err error) {
	defer func() {
		if v := recover(); v != nil && !o.h.ParksInsteadOfUndo(v) {
			err = &PanicError{Value: guard.Text(v), Stack: engine.PanicStack()}
		}
	}()
	o.h.Locals().CommitBeforeLocal()
	return searchable(step.undo(o))
}

// mayHaveActed reports whether the step had an effect, or may have had one.
func (f *future) mayHaveActed() bool {
	byError := f.seemsToHaveActed()
	byAttempts := f.trail.unclear || byError && !f.trail.harmless()
	if byAttempts != byError && f.o.h.Rules().Corrected(patches.UndoesByAttempts) {
		return byAttempts
	}
	return byError
}

// seemsToHaveActed is [future.mayHaveActed] by the error alone.
func (f *future) seemsToHaveActed() bool {
	remote, failed := f.err.(*RemoteError)
	if !f.begun || !failed {
		return f.begun && (f.err == nil || isUnclear(f.err))
	}
	plain := *remote
	plain.noMirrors = true
	byError := isUnclear(&plain)
	byEffect := byError || remote.failure.OutcomeUnclear()
	if f.allOrNothing {
		byEffect = errors.Is(remote, ErrOutcomeUnknown)
	}
	if byEffect != byError && f.o.h.Rules().Corrected(patches.UndoesByEffect) {
		return byEffect
	}
	return byError
}

// isUnclear reports whether err leaves open what a step has done.
func isUnclear(err error) bool {
	var panicked *PanicError
	var payload *PayloadError
	return errors.As(err, &panicked) || errors.As(err, &payload) ||
		slices.ContainsFunc(history.UnclearFailures, func(unclear history.UnclearFailure) bool {
			end := systemErrors[unclear.Type]
			return end != nil && errors.Is(err, end)
		})
}

// CompensationError says that steps of a [Saga] could not be undone, so a person must look
// at them. An orchestration that ends with it has failed, even if it was canceled.
type CompensationError struct {
	// Steps are the steps that could not be undone, in the order in which that was tried.
	Steps []string
	errs  []error
}

func (e *CompensationError) orNil() error {
	if e.Steps == nil {
		return nil
	}
	return e
}

// Error implements error.
func (e *CompensationError) Error() string {
	if len(e.errs) == 0 {
		return "could not undo " + strings.Join(e.Steps, ", ")
	}
	return errors.Join(e.errs...).Error()
}

// ErrorCode implements [CodedError].
func (*CompensationError) ErrorCode() string { return "reprise.compensation" }

// Unwrap returns the errors of the functions that should have undone the steps.
func (e *CompensationError) Unwrap() []error { return e.errs }

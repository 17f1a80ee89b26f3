package reprise

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
)

// Nothing ends quietly. A block collects its loose ends: work that may have been left undone without a look. Code that
// deals with one takes it off the list. When the block has ended, it names the rest for a person.
//
// These are the kinds: a failure that nobody has looked at, a cleanup that a cancellation has refused, the work on a message
// that it has cut off, the steps of a saga that has missed an error or a cancellation, and the changes of a critical section
// that has failed.
//
// Nothing here decides anything, and the code never learns of it: see [check].looseEnd. The old rules have no loose ends.

// looseEnd names its step, unless the way in which the block has ended shows that nothing is amiss.
type looseEnd struct {
	block *scope
	name  func(ending)
}

// ending is how the function of a block has returned.
type ending struct {
	err error // nil also if it continues as new
	// canceled is true if the block was canceled by then.
	canceled bool
}

func (s *scope) endingWith(err error) ending {
	if err = searchable(err); IsContinueAsNew(err) {
		err = nil
	}
	return ending{err, s.err != nil}
}

// passesOn reports whether the function has returned an error, wrapped or not.
func (e ending) passesOn(err error) (found bool) {
	return e.err != nil && err != nil && inspect(e.err, func() { found = errors.Is(e.err, err) }) == nil && found
}

// addLooseEnd adds one to the block or the section of the scope.
func (s *scope) addLooseEnd(name func(ending)) *looseEnd {
	l := &looseEnd{s.find(func(s *scope) bool { return s.branch == nil }), name}
	if l.block.looseEnds == nil {
		l.block.looseEnds = make(map[*looseEnd]moment)
	}
	l.block.looseEnds[l] = nextMoment()
	return l
}

// tie says that the code has dealt with it. l may be nil.
func (l *looseEnd) tie() {
	if l != nil {
		delete(l.block.looseEnds, l)
	}
}

// nameLooseEnds is called when the work of the block has ended.
func (s *scope) nameLooseEnds(end ending) {
	for _, l := range byAge(s.looseEnds) {
		l.name(end)
	}
	s.looseEnds = nil
}

func (r *running) nameLooseEnd(step string, id int32, cause history.CheckCause) *check {
	c := r.askForCheck(history.StepToCheck{Step: step, TaskID: id, Cause: cause}, nil)
	c.looseEnd = true
	return c
}

// seenError is an error that the code has got from a future.
type seenError struct {
	err error
	at  moment
}

// noteFailure is called when a call has failed. A block that fails or is canceled says already that its work is not done.
func (f *future) noteFailure() {
	f.looseEnd = f.o.scope.addLooseEnd(func(end ending) {
		if end.err != nil || end.canceled || f.unwanted || f.canceled != nil && !f.owed || f.check != nil || f.isExempt() {
			return
		}
		id := f.taskID
		if !f.begun {
			id = history.NoID
		}
		f.check = f.o.nameLooseEnd(f.what, id, history.UnseenFailure)
	})
}

// handOver notes that the running code gets the error of the future, and returns it.
func (f *future) handOver(err error) error {
	if f.looseEnd.tie(); f.check != nil && f.check.looseEnd { // the future has outlived its block
		f.withdrawCheck()
	}
	if f.refusal != nil {
		f.refusal.err = err
		if canceled, ok := err.(*CanceledError); ok && canceled.refusal != nil { // it is a copy for this call
			canceled.refused = f.refusal
		}
	}
	f.o.branch().lastError = &seenError{err, nextMoment()}
	return err
}

// refusedCleanup is a step that a branch has tried although it knew of the cancellation.
type refusedCleanup struct {
	*looseEnd
	err error // that the code has got for it, if that differs from the cancellation itself
	// examined is set once the code has called errors.Is with that. An error may get to any goroutine.
	examined atomic.Bool
}

// noteRefusal is called when a cancellation refuses a step. It returns nil if that is no cleanup. f is nil for a message.
//
// A stack does not show whether a function was deferred. But code that has got a cancellation returns it, so the next
// step that it tries is a cleanup. The exceptions are the next round of a loop, a step whose error the block returns,
// and the first step of a coroutine, which has nothing to clean up.
//
// If the last call has succeeded despite the cancellation, a deferred cleanup is the first to get it. That differs from
// an ordinary step only in what follows: the code does not ask what the error is, begins nothing else, and succeeds.
//
// In other languages, the error of a cleanup replaces the one that was under way, and nobody sees the code look at an
// error. So neither excuses a step there.
func (o *Orchestration) noteRefusal(what string, by *CanceledError, f *future) *refusedCleanup {
	b := o.branch()
	first, before := b.heardOf == nil || b.heardOf.scopeBorn != by.scopeBorn, b.lastStep
	switch {
	case o.hasOldRules(), o.h.ReadOnly(), b.stepOf != nil, o.scope.inBackground():
		return nil
	case first && (before == "" || before == what || o.scope.branch != nil || b.refused[what] != nil):
		return nil
	case !first && (b.heardIn == what || b != &o.main && before == ""):
		return nil
	case b.refused[what] != nil:
		b.refused[what].tie()
	case b.refused == nil:
		b.refused = make(map[string]*refusedCleanup)
	}
	refused := &refusedCleanup{}
	refused.looseEnd = o.scope.addLooseEnd(func(end ending) {
		switch delete(b.refused, what); {
		case b.named, f != nil && f.noEffect:
		case first && end.err == nil && b.lastStep == before && (o.isHosted() || !refused.examined.Load()):
			o.nameLooseEnd(what, history.NoID, history.Unfinished)
		case !first && (o.isHosted() || !end.passesOn(refused.err)):
			o.nameLooseEnd("the cleanup by "+what, history.NoID, history.Unfinished)
		}
	})
	b.refused[what] = refused
	return refused
}

// hearsOf notes that the code has got a cancellation, from a step with that name or from a wait.
func (b *branch) hearsOf(err *CanceledError, in string) {
	if b.heardOf == nil || b.heardOf.scopeBorn != err.scopeBorn {
		b.heardOf, b.heardIn = err, ""
	}
	if b.heardIn == "" {
		b.heardIn = in
	}
}

// acts notes that the branch begins a step. It may be a refused one again, now behind a shield.
func (b *branch) acts(what string) {
	if b.lastStep = what; b.refused[what] != nil {
		b.refused[what].tie()
	}
}

// noteSuccess is called when Compensate has found no error, in another function than the orchestrator's own. It has
// looked at the wrong variable if the block fails, and either the function is that of the block, or the block returns
// the last error that the function has got.
func (s *Saga) noteSuccess(o *Orchestration) {
	b := o.branch()
	if o.hasOldRules() || !o.h.MayDecide() || b.scope.undoes {
		return
	}
	ofBlock := b.scope != o.root && b.scope.branch == nil && o.h.InCallback()
	var last error
	if b.lastError != nil && b.lastError.at > s.born && b.lastError.err != error(ErrCanceled) { // any cancellation is that
		last = b.lastError.err
	}
	if !ofBlock && last == nil {
		return
	}
	var standing []*standingStep
	for _, step := range s.steps {
		if o.standing[step.inForce] != 0 {
			standing = append(standing, step.inForce)
		}
	}
	keptAt := s.keptAt
	b.scope.addLooseEnd(func(end ending) {
		if s.keptAt == keptAt && len(s.steps) > 0 && (ofBlock && end.err != nil || end.passesOn(last)) {
			for _, step := range standing {
				o.nameStandingStep(step)
			}
		}
	})
}

// nameStandingSteps is called when the run has failed, and no saga will undo anything any more.
func (r *running) nameStandingSteps() {
	kept := make(map[*Saga]bool)
	for _, s := range r.kept {
		kept[s] = true
	}
	for _, step := range byAge(r.standing) {
		if f := step.future; f == nil || f.saga.keeper == nil || kept[f.saga] { // not a late step of a saga that has succeeded
			r.nameStandingStep(step)
		}
	}
}

// complete releases the steps of a saga that has succeeded. If the run was canceled before, it remembers those that are in
// force: whoever canceled it has expected their undo. Those of a cleanup are meant to outlast a cancellation.
func (s *Saga) complete(o *Orchestration) {
	meantToStay := o.root.err == nil || o.branch().scope.cleansUp()
	for _, step := range s.steps {
		standing, f := step.inForce, step.future
		if standing == nil || o.standing[standing] == 0 && !o.hasOldRules() {
			continue
		}
		standing.release()
		if o.hasOldRules() || meantToStay || f != nil && (!f.done || f.noEffect || f.check != nil) {
			continue
		}
		named := history.StepToCheck{Step: step.what, TaskID: history.NoID}
		if f != nil {
			named.TaskID = f.taskID
		}
		if o.completed == nil {
			o.completed = make(map[moment]history.StepToCheck)
		}
		o.completed[standing.born] = named
	}
}

// coverCompleted is called when a saga fails. A function of [Saga.OnFailure] counts as the undo of the steps before it.
func (s *Saga) coverCompleted(o *Orchestration) {
	if s.hasFunctions() {
		maps.DeleteFunc(o.completed, func(born moment, _ history.StepToCheck) bool { return born < s.lastAdd })
	}
}

// nameCompletedSteps is called when the run ends as canceled. That status alone would suggest that its sagas were undone.
func (r *running) nameCompletedSteps() {
	for _, born := range slices.Sorted(maps.Keys(r.completed)) {
		r.nameLooseEnd(r.completed[born].Step, r.completed[born].TaskID, history.NotUndone)
	}
}

func (r *running) nameStandingStep(step *standingStep) {
	delete(r.completed, step.born)
	switch f := step.future; {
	case f == nil:
		step.check = r.nameLooseEnd(step.what, history.NoID, history.NotUndone)
	case f.check == nil && !f.noEffect:
		step.check = r.nameLooseEnd(step.what, f.taskID, history.NotUndone)
	}
}

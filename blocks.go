package reprise

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/private"
)

// Nothing outlives its block. A block that has succeeded first lets the work finish that has begun.
// Then each block cancels the rest, and waits for it.

// FinishLimit is how long a block that has succeeded waits for work that the code has not awaited. Then that is canceled,
// and the status names it. There is no such limit for work that the code awaits.
const FinishLimit = 10 * time.Minute

// finishing is the state of a block that has succeeded, and waits for its work.
type finishing struct {
	// err ends waits for messages, and refuses new steps.
	err   *CanceledError
	since moment
	until time.Time
	// admitsAll is true until each coroutine has come to its next wait.
	admitsAll bool
	continues bool // as new
	// servesInBackground is true if the work on a message in the background counts like any other.
	servesInBackground bool
}

// runBlock calls the function of a new scope, and ends the scope.
func (r *running) runBlock(s *scope, fn func() error) error {
	b, ended := r.branch(), &CanceledError{Reason: "its scope has ended", scopeBorn: s.born}
	outer, goesOn := b.scope, false
	b.scope = s
	defer func() { // after a panic, the block around it waits
		if b.scope = outer; !goesOn {
			s.cancel(ended)
		}
		s.exit()
	}()
	err := fn()
	switch {
	case r.hasOldRules():
	case r.h.MayWait():
		r.endBlock(s, err, ended, r.h.Wait)
		r.proceed()
	case err == nil && s.err == nil: // an update handler cannot wait
		s.stopMessages(ended)
		r.h.Go(func() { r.endBlock(s, nil, ended, r.h.Wait) })
		goesOn = true
	}
	if s.calls > 1 {
		err = r.ofSeveralCalls(err)
	}
	return r.withCause(s, err)
}

// endBlock ends the work of a block whose function has returned err.
func (r *running) endBlock(s *scope, err error, ended *CanceledError, wait func(func() bool)) {
	end := s.endingWith(err)
	if end.err != nil {
		defer r.h.WindDown()()
	} else if s.err == nil && !s.isEmpty() {
		s.finishing = &finishing{err: ended, since: nextMoment(), until: r.h.Now().Add(FinishLimit), admitsAll: true, continues: err != nil}
		if s.stopMessages(ended); len(s.inner) > 0 {
			r.h.Yield(uint64(s.born))
		}
		s.finishing.admitsAll = false
		inBackground := func(home *scope) bool { return home.inBackgroundOf(s) }
		atWork := func(home *scope) bool { return home.worksFor(s) }
		s.finishing.servesInBackground = s.hasServer(s, inBackground) && r.h.Rules().Corrected(patches.ServesInBackground)
		works := func() bool {
			return s.err == nil && (s.worksFor(s) || s.finishing.servesInBackground && s.hasServer(s, atWork))
		}
		if !r.letFinish(s, works) && ended != errReturned {
			ended = tooSlow(s.born)
		}
	}
	if r.served {
		if next, ok := errors.AsType[*continuation](searchable(err)); ok {
			next.refresh()
			r.served = false
		}
	}
	if s.cancel(ended); !s.isEmpty() {
		wait(s.isEmpty)
	}
	s.nameLooseEnds(end)
}

// letFinish waits until there is no work, and no coroutine is about to start any. It returns false after [FinishLimit].
func (r *running) letFinish(s *scope, works func() bool) (inTime bool) {
	if !works() {
		return true
	}
	inTime = true
	limit := r.h.CreateNamedTimer(history.FinishLimitTimer, r.h.Now().Add(FinishLimit), func(*engine.Promise) { inTime = false })
	for inTime && works() {
		r.h.Wait(func() bool { return !inTime || !works() })
		r.h.Yield(uint64(s.born))
	}
	r.h.Cancel(limit, "")
	return inTime
}

func tooSlow(scopeBorn moment) *CanceledError {
	return &CanceledError{Reason: fmt.Sprintf("not done within %v after the end of its block", FinishLimit), scopeBorn: scopeBorn}
}

// stopMessages ends the handlers and the waits for messages.
func (s *scope) stopMessages(err *CanceledError) {
	s.removeHandlers()
	for _, f := range byAge(s.pending) {
		if f.message != nil {
			f.endWithScope(err)
		}
	}
	for _, inner := range byAge(s.inner) {
		if !inner.isExempt() {
			inner.stopMessages(err)
		}
	}
}

// isExempt reports whether the scope goes on as usual while a block around it finishes.
func (s *scope) isExempt() bool { return s.shielded || s.section != nil }

// finishingBlock returns the block that restricts the scope because it finishes, or nil.
func (s *scope) finishingBlock() *scope {
	if s = s.find(func(s *scope) bool { return s.finishing != nil || s.isExempt() }); s != nil && s.finishing != nil {
		return s
	}
	return nil
}

// worksFor reports whether the scope has work that a finishing block waits for.
func (s *scope) worksFor(block *scope) bool {
	if s.branch != nil && s.branch.worksFor(block) {
		return true
	}
	for f := range s.pending {
		if f.call != nil {
			return true
		}
	}
	for inner := range s.inner {
		if !inner.background && (inner.section != nil || inner.worksFor(block)) {
			return true
		}
	}
	return false
}

// hasServer reports whether the scope has a branch that serves the block, and whose own scope meets a condition.
func (s *scope) hasServer(block *scope, meets func(home *scope) bool) bool {
	if b := s.branch; b != nil && b.stopped == nil && b.serves(block) && meets(s) {
		return true
	}
	for inner := range s.inner {
		if inner.hasServer(block, meets) {
			return true
		}
	}
	return false
}

// whyNoMessage returns why the scope takes no message, or nil.
func (s *scope) whyNoMessage() *CanceledError {
	if block := s.finishingBlock(); s.err == nil && block != nil {
		return block.finishing.err
	}
	for in, coroutine := s, false; s.err == nil && in != nil && !in.isExempt(); in = in.parent {
		if coroutine = coroutine || in.branch != nil; coroutine && in.continued {
			return errReturned
		}
	}
	return s.err
}

// canceledFor returns the cancellation of the scope, or nil. A block that finishes counts as canceled for a branch that
// has got its error.
func (s *scope) canceledFor(b *branch) *CanceledError {
	if b.stopped != nil && b.stopped == s.whyNoMessage() {
		return b.stopped
	}
	return s.err
}

// whyNoStep returns why a branch must not start or send anything in the scope, or nil.
func (s *scope) whyNoStep(b *branch) *CanceledError {
	for in := s; s.err == nil && in != nil; in = in.parent {
		if end := in.finishing; end != nil && !end.admitsAll && !b.mayGoOn(in) {
			return end.err
		}
		if in.isExempt() || in.background {
			break
		}
	}
	return s.canceledFor(b)
}

// cutsShort reports whether a cancellation ends the wait of a finishing block around the scope.
func (s *scope) cutsShort(err *CanceledError) bool {
	block := s.finishingBlock()
	return block != nil && err.scopeBorn <= block.born
}

// errReturned cancels what still runs when the orchestrator returns.
var errReturned = &CanceledError{Reason: "the orchestrator has returned"}

// toEnd calls the function of an orchestrator, and then ends its work.
func toEnd(o *Orchestration, fn func() (any, error)) (out any, err error) {
	defer func() { err = o.endCoroutines(err) }()
	if o.hasOldRules() {
		return fn()
	}
	o.returned, o.root.continued = false, false // an interceptor may call the function again, or in a scope of its own
	o.h.TakeBackEnd()
	out, err = fn()
	o.returned = true
	o.h.BeginEnd(o.logLatePanic)
	o.endBlock(o.scope, err, errReturned, o.h.WaitUnlessStuck)
	if s := o.scope; s != o.root && s.err == errReturned {
		if s.finishing, s.err = nil, nil; !s.shielded {
			s.err = s.parent.err
		}
	}
	if err != nil && !IsContinueAsNew(searchable(err)) {
		for _, f := range o.besideUndo {
			f.askForCheck(history.UnseenSuccess)
		}
	}
	return out, err
}

// endCoroutines cancels the coroutines that still run, and waits until they have ended. It
// returns the error of the orchestrator: err, and what the coroutines could not undo. The status names
// those steps, and a success stands: to fail now would undo the sagas around work that is complete.
func (o *Orchestration) endCoroutines(err error) error {
	waited := false
	o.h.EndCoroutines(func() {
		o.returned, waited = true, true
		o.root.cancel(errReturned)
	}, o.logLatePanic)
	o.undoStragglers(err)
	if waited {
		o.nameAbandonedSteps()
	}
	if o.root.finishing = nil; o.root.err == errReturned {
		o.root.err = nil // the orchestration itself was not canceled
	}
	switch {
	case o.notUndone == nil, !o.hasOldRules() && (err == nil || IsContinueAsNew(searchable(err))) && o.succeeds(&err):
		return err
	case IsContinueAsNew(err):
		return o.notUndone
	default:
		return errors.Join(err, o.notUndone)
	}
}

func (o *Orchestration) logLatePanic(p *engine.CoroutinePanic) {
	o.Log().Error("coroutine panicked after the orchestrator had returned", private.Text("panic", p.Value), "stack", p.Stack)
}

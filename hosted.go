package reprise

import (
	"bytes"
	"cmp"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// hosted implements [internalapi.Hosted], for orchestrators in other languages.
type hosted struct{ o *Orchestration }

func (h hosted) Handle() any { return h.o.h }

func (h hosted) CheckValues(fits func(internalapi.Message, any) ([][]any, error)) { h.o.fits = fits }

// isHosted reports whether the code is in another language.
func (r *running) isHosted() bool { return r.fits != nil }

func (h hosted) Park(what string, misfit error) { h.o.parkAt(what, &PayloadError{what, misfit}) }

func (hosted) GoBeside(orchestration any, fn func()) {
	o := orchestration.(*Orchestration)
	me := o.branch()
	if me.home.branch != me || me.home.err != nil { // a sibling would escape the cancellation
		o.Go(func(*Orchestration) { fn() })
		return
	}
	b := o.in(me.home.parent).newBranch(me.starter)
	b.accepted, b.timerFired, b.stopped = me.accepted, me.timerFired, me.stopped
	o.h.Go(func() { o.runBranch(b, fn) })
}

func (hosted) Adopt(orchestration, awaitable any) {
	o := orchestration.(*Orchestration)
	if f := awaitable.(Awaitable).of(o); f.isCall {
		o.branch().lastStep = f.what
	}
}

func (h hosted) HasOwnResult(awaitable any) bool { return awaitable.(Awaitable).of(h.o).hasOwnResult() }

func (h hosted) DropsOfResult(awaitable any, paths [][]any) {
	f := awaitable.(Awaitable).of(h.o)
	if f.isMessage || !h.o.notesDropped() {
		return
	}
	if plain := plainOf(h.o.codec, f.result); bytes.ContainsRune(plain, '{') {
		f.parkAtLossInResult(droppedAt(plain, paths))
	}
}

func (hosted) EarlyEnd(orchestration any) func(error) {
	o := orchestration.(*Orchestration)
	s := o.branch().scope
	return func(err error) {
		ended := errReturned
		if s != o.root {
			ended = &CanceledError{Reason: "its scope has ended", scopeBorn: s.born}
		}
		o.endBlock(s, err, ended, o.h.Wait)
	}
}

// blameUnfit returns the error of an operation's function. For an [internalapi.Unfit], it notes what has not fit.
func (r *EntityRun) blameUnfit(e *EntityContext, err error) error {
	unfit, ok := err.(*internalapi.Unfit)
	switch {
	case !ok:
		return err
	case unfit.State:
		e.unfit = history.UnfitState
		return NonRetryable(&PayloadError{r.code.what, unfit.Err})
	}
	e.unfit = history.UnfitInput
	return NonRetryable(&PayloadError{"input of " + operation{name: e.operation}.what(e.info.Entity), unfit.Err})
}

// panicOfOperation describes what an operation has panicked with. Call it in the deferred function that recovers.
func panicOfOperation(c Codec, v any) *OperationPanic {
	bug, ok := v.(*internalapi.Bug)
	if !ok {
		return &OperationPanic{FailureOf(c, &PanicError{Value: guard.Text(v), Stack: engine.PanicStack()}), engine.PanicSites(maxPanicSites)}
	}
	p := &OperationPanic{Failure: FailureOf(c, &PanicError{Value: bug.Message, Stack: cmp.Or(bug.Stack, bug.At)})}
	if bug.At != "" {
		p.Sites = []string{engine.Source{At: bug.At}.Site()}
	}
	return p
}

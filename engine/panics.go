package engine

import (
	"cmp"
	"runtime"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A panic runs deferred functions before anybody can recover it. These may wait, which would record the episode, or
// run a local activity. So an execution looks at the stack before both.
//
// Replay never stops for a panic. If the history has an undo because of one, the run has begun to fail, and goes on
// with that. Otherwise the panic may be new, and stops the first episode beyond the history. A cleanup that the history
// has begun may finish first.

// ParkedPanic is the error of an episode in which the code has panicked. Such an episode decides nothing.
type ParkedPanic struct {
	// Failure has no message if the panic was stopped in a deferred function, where Go does not tell its value.
	Failure *history.Failure
	// Site is the source line ("file.go:12"); it may be empty.
	Site string

	hasValue bool
}

func (p *ParkedPanic) Error() string {
	text := "the orchestrator panicked"
	if p.Site != "" {
		text += " at " + p.Site
	}
	if !p.hasValue {
		return text + ", and was stopped in a deferred function"
	}
	return text + ": " + history.BriefReason(p.Failure.Message)
}

// explain names the panic as the cause of a mismatch, and returns that. p may be nil.
func (p *ParkedPanic) explain(e *history.NondeterminismError) *history.NondeterminismError {
	if p != nil {
		e.Panic, e.Site, e.OtherOrder = p.Error(), cmp.Or(p.Site, e.Site), false
	}
	return e
}

// runningPanic is what is known of the panic that runs the deferred functions of a coroutine.
type runningPanic struct {
	found *ParkedPanic
	// goesOn is true if it does not park yet, because the history has a step during it, or because it reports a limit.
	goesOn bool
	// undoes is true if the history has an undo because of it, or if it reports a limit.
	undoes bool
	// recorded is true once such an undo has matched the history. Unlike undoes, it waits for the comparison.
	recorded bool
	// forLimit is true if it reports a limit.
	forLimit bool
	// waits is true while the coroutine waits. Decisions are then those of callbacks.
	waits bool
}

// endCleanup is called before the panic fails or undoes something. Cleanup that runs on every path fits the history with
// a new panic, too, so it does not allow that.
func (p *runningPanic) endCleanup() { p.goesOn = p.goesOn && p.undoes }

// LetFail says whether later episodes let a panic fail the execution, instead of parking it.
func (x *Execution) LetFail(let bool) { x.letFail = let }

// UnrecordedPanic returns a panic that began during the replay and will park the execution, or nil.
func (x *Execution) UnrecordedPanic() *ParkedPanic {
	for _, c := range append([]*coroutine{&x.main}, x.coroutines...) {
		if c.panic.waits && !c.panic.goesOn && !x.ended {
			return c.panic.found
		}
	}
	return nil
}

// ParksInsteadOfUndo reports whether a panic parks the execution. The caller must then return at once. It is a
// deferred function that would undo steps, and v is what it has recovered; that may be nil.
func (h *Handle) ParksInsteadOfUndo(v any) bool {
	x := h.x
	if !x.notePanic(v) {
		return false
	}
	x.current.panic.endCleanup()
	parks := x.stopForPanic()
	if parks && v != nil { // the code would go on as if nothing had happened
		x.blockForever()
	}
	return parks
}

// parksPanic stops the execution if the running coroutine has a panic that parks, and reports that. v is the value
// of the panic, or nil if the caller has not recovered it.
func (x *Execution) parksPanic(v any) bool {
	if !x.notePanic(v) {
		return false
	}
	if v != nil {
		x.current.panic.endCleanup()
	}
	return x.stopForPanic()
}

// notePanic reports whether the running coroutine has a panic that may park.
func (x *Execution) notePanic(v any) bool {
	if x.unwinding || x.readOnly || !x.onOwnGoroutine() {
		return false
	}
	p := &x.current.panic
	if v == nil && !isPanicking() {
		*p = runningPanic{}
		return false
	}
	if p.found == nil {
		p.found = &ParkedPanic{Failure: x.panicFailure(""), Site: x.guest.siteOr(panicSite)}
	}
	if v != nil && !p.found.hasValue {
		p.found.Failure, p.found.hasValue = x.panicFailure(v), true
		if first, ok := v.(*CoroutinePanic); ok {
			p.found.Site = cmp.Or(first.site, p.found.Site)
		}
	}
	return true
}

// stopForPanic is the second half of [Execution.parksPanic].
func (x *Execution) stopForPanic() bool {
	p := x.current.panic
	if p.goesOn || x.replay.active || x.letFail {
		return false
	}
	x.fail(p.found)
	return true
}

// parksFailure is [Execution.parksPanic] for what counts as a panic without being one.
func (x *Execution) parksFailure(f *history.Failure) bool {
	x.current.panic = runningPanic{found: &ParkedPanic{Failure: f, hasValue: true}}
	return x.stopForPanic()
}

// notePanicDecides is called for each decision of the code. On replay, the history has that decision.
func (x *Execution) notePanicDecides(decision history.Body) {
	if x.replay.active && !endsWork(decision) && x.notePanic(nil) && !x.current.panic.waits {
		p, undo := &x.current.panic, x.current.purpose.undoes
		p.goesOn, p.undoes = true, p.undoes || undo != nil && undo.AfterPanic
	}
}

// endsWork reports whether a decision cancels work or waits for its end. Code does that after an error, too, so it does
// not show that the history has a panic.
func endsWork(decision history.Body) bool {
	switch d := decision.(type) {
	case *history.TimerCreated:
		return d.Step != nil
	case *history.TimerCanceled, *history.TaskCanceled, *history.TaskCancelRequested,
		*history.SubOrchestrationInstanceCanceled, *history.EntityOperationCanceled:
		return true
	}
	return false
}

// panicForLimit panics in a way that never parks, because no deployment changes a limit.
func (x *Execution) panicForLimit(v any) {
	x.current.panic = runningPanic{goesOn: true, undoes: true, forLimit: true}
	panic(v)
}

// parkHandler does not return if the panic of an update handler parks the execution. Replay compares only which
// update a reply is for, so it would not notice that the handler has succeeded before.
func (x *Execution) parkHandler(v any, u *Update) {
	if x.parksPanic(v) {
		x.blockForever()
	}
	if r := x.replay; r.cursor < len(r.recorded) {
		if reply, ok := r.recorded[r.cursor].Body.(*history.UpdateCompleted); ok && reply.Request == u.Request && reply.Failure == nil {
			x.fail(x.current.panic.found.explain(&history.NondeterminismError{
				EventIndex: r.recordedAt + r.cursor, Recorded: history.Describe(r.recorded[r.cursor]),
				Decided: "a panic in the handler", Site: cmp.Or(x.guest.siteOr(panicSite), endOfProgram),
			}))
			x.blockForever()
		}
	}
}

// Panicked is called after a panic in the undo of a step. It does not return if the history goes on
// with that undo: the next one would take those decisions for its own.
func (u Undoing) Panicked(what string) {
	x, r := u.x, u.x.replay
	for i := r.cursor; i < len(r.recorded); i++ {
		if note, err := r.recorded[i].Note(); err == nil && note.Undo != nil && note.Undo.Since == u.since && note.Undo.Step == what {
			x.fail(x.current.panic.found.explain(&history.NondeterminismError{
				EventIndex: r.recordedAt + i, Recorded: history.Describe(r.recorded[i]),
				Decided: "a panic in the undo of " + what, Site: cmp.Or(x.guest.siteOr(callSite), endOfProgram),
			}))
			x.blockForever()
		}
	}
}

// checkUndoCause does not return if a panic repeats an undo that had an error as its cause. The panic
// is new then. It would replace that error, which the code may have handled.
func (x *Execution) checkUndoCause(undo *history.UndoNote, recorded history.Event) {
	if undo == nil || !undo.AfterPanic {
		return
	}
	if note, err := recorded.Note(); err == nil && note.Undo != nil && !note.Undo.AfterPanic {
		x.fail(x.current.panic.found.explain(&history.NondeterminismError{
			EventIndex: x.replay.recordedAt + x.replay.cursor, Recorded: history.Describe(recorded),
			Decided: "a panic before the undo of " + undo.Step, Site: cmp.Or(x.guest.siteOr(panicSite), endOfProgram),
		}))
		x.blockForever()
	}
	x.current.panic.recorded = true
}

// deferredByPanic is the address in the runtime to which each deferred function returns that a panic has called.
var deferredByPanic = func() (pc uintptr) {
	defer func() {
		var caller [1]uintptr
		runtime.Callers(2, caller[:])
		pc, _ = caller[0], recover()
	}()
	panic("find the address")
}()

// isPanicking reports whether a panic runs deferred functions on the calling goroutine. Unlike [Panics] it looks up
// no names, so it is quick enough for every wait.
func isPanicking() bool {
	var pcs [64]uintptr
	for skip := 2; ; skip += len(pcs) {
		n := runtime.Callers(skip, pcs[:])
		if found := slices.Contains(pcs[:n], deferredByPanic); found || n < len(pcs) {
			return found
		}
	}
}

// panicSite returns the source line of the user code that has caused the newest panic of the calling goroutine.
func panicSite() (site string) {
	panicking := false
	frames(func(f runtime.Frame) bool {
		if panicking && isUsers(f) {
			site = siteOf(f)
		}
		panicking = panicking || f.Function == "runtime.gopanic"
		return site == ""
	})
	return site
}

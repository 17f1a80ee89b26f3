package engine

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goroutine"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/patches"
)

// coroutine is code of an orchestrator with its own stack. Only one coroutine runs at a
// time, until it waits.
type coroutine struct {
	execution *Execution
	number    int // in the order of creation
	next      func() (struct{}, bool)
	stop      func()
	yield     func(struct{}) bool
	goroutine goroutine.ID
	// ready reports whether the coroutine can continue; nil until it has waited.
	ready func() bool
	// bells are set if it has waited in [Handle.WaitForBells] last.
	bells    [2]*Bell
	asleepAt int // its index in Execution.asleep, while it is there
	ended    bool
	// inCondition is set while it calls the ready function of a wait.
	inCondition bool

	purpose purpose
	panic   runningPanic
	source  Source // see [Guest.MoveTo]
	// unlisted is set from [Checklist.Unlist] until the decision.
	unlisted *history.TaskScheduled
}

// CoroutinePanic is the value with which the orchestrator panics, where it waits, after
// one of its coroutines has panicked.
type CoroutinePanic struct {
	Value string
	Stack string // of the coroutine

	site string
}

// String returns the value with which the coroutine panicked, as text.
func (p *CoroutinePanic) String() string { return p.Value }

// OnPanic sets a function that changes the failure of each panic before anything else sees it.
func (h *Handle) OnPanic(change func(*history.Failure) *history.Failure) { h.x.onPanic = change }

// panicFailure returns the failure of code that panicked with v. Call it in the deferred
// function that recovers.
func (x *Execution) panicFailure(v any) *history.Failure {
	stack := x.guest.panicStack()
	switch p := v.(type) {
	case *CoroutinePanic:
		stack = p.Stack
	case *foreignUse:
		return p.failure()
	case *tooLarge:
		return p.failure()
	}
	f := (&history.Failure{Type: history.FailurePanic, Message: guard.Text(v), Stack: stack}).Bounded()
	if x.onPanic != nil {
		return x.onPanic(f)
	}
	return f
}

// Go runs fn as a coroutine, starting at the next wait of the program. Coroutines run in
// the order in which they were created, each until it waits, so replay runs them in the
// same order. If one panics, the program panics where it waits, with a *[CoroutinePanic].
// When the program returns, coroutines that still run are unwound as by [Execution.Close],
// unless it has called [Handle.EndCoroutines].
func (h *Handle) Go(fn func()) {
	if h.checkUse("begin a coroutine"); h.x.unwinding {
		return
	}
	x := h.x
	x.created++
	c := &coroutine{execution: x, number: x.created, purpose: x.current.purpose}
	c.next, c.stop = iter.Pull(func(yield func(struct{}) bool) { x.runCoroutine(c, yield, fn) })
	x.coroutines = append(x.coroutines, c)
}

// EndCoroutines calls cancel if coroutines still run, and waits until they have ended. The
// program calls it last. A coroutine that panics ends alone, and panicked hears of it. Those
// that can never continue are left.
//
// From now on, updates are not handled: the output of the program would not show them.
func (h *Handle) EndCoroutines(cancel func(), panicked func(*CoroutinePanic)) {
	x := h.x
	if x.unwinding {
		return
	}
	x.coroutines = slices.DeleteFunc(x.coroutines, func(c *coroutine) bool {
		if c.yield == nil {
			c.stop() // it has not begun
			return true
		}
		return c.ended
	})
	x.current.panic.endCleanup() // their sagas would undo steps
	if !x.hasCoroutines() || x.parksPanic(nil) || !h.x.rules.Corrected(patches.CoroutinesEnd) {
		return
	}
	h.BeginEnd(panicked)
	cancel()
	h.WaitUnlessStuck(func() bool { return !x.hasCoroutines() })
}

// maxRefusedAtEnd is how many refusals in a row a coroutine may ignore after the program has
// returned. The limit is low, because each round may write a log line, and no result depends on
// the coroutine any more. Its deferred functions still clean up.
const maxRefusedAtEnd = 1000

// endLoop panics if a coroutine loops although the program has returned.
func (h *Handle) endLoop() {
	if x := h.x; x.endPanicked != nil && x.cancel.refused >= maxRefusedAtEnd && !x.unwinding {
		x.cancel.refused = 0
		x.panicForLimit(fmt.Sprintf("reprise: endless loop after the end of the orchestrator: a coroutine ignored %d errors in a row that say so, the last one at %s; return the error of the wait or of the step",
			maxRefusedAtEnd, x.guest.siteOr(callSite)))
	}
}

// runCoroutine is the body of a coroutine that the program created.
func (x *Execution) runCoroutine(c *coroutine, yield func(struct{}) bool, fn func()) {
	c.yield = yield
	c.goroutine = goroutine.Current()
	defer func() {
		if v := recover(); v != nil && !x.parksPanic(v) && !x.unwinding && x.err == nil {
			x.panicked = &CoroutinePanic{Value: guard.Text(v), Stack: x.guest.panicStack(), site: x.guest.siteOr(panicSite)}
		}
	}()
	CallUser(fn)
}

// runCoroutines resumes each coroutine that can continue, until it waits. It reports
// whether there was one. The program calls it while it waits.
func (x *Execution) runCoroutines() bool {
	progress := false
	for i := 0; i < len(x.coroutines); i++ { // also those that are created or woken meanwhile
		c := x.coroutines[i]
		if c.ready != nil && !x.isReady(c.ready) {
			continue
		}
		progress = true
		x.resumeCoroutine(c)
		if c.ended && len(x.place.back) > 0 {
			x.place.letGo(c)
		}
		i = x.placeOf(c) // it may have woken older ones
	}
	x.putAway()
	return progress
}

// resumeCoroutine runs a coroutine until it waits or ends.
func (x *Execution) resumeCoroutine(c *coroutine) {
	x.work++
	x.current = c
	if x.endPanicked != nil {
		x.cancel.refused = 0 // each coroutine counts alone
	}
	defer func() { x.current = &x.main }() // also if the coroutine calls Goexit
	_, waiting := c.next()
	for x.locals.pause.active { // the program pauses with it
		x.current = &x.main
		x.block()
		x.current = c
		_, waiting = c.next()
	}
	x.current = &x.main
	c.ended = !waiting
	if x.err != nil {
		x.blockForever()
	}
	if p := x.panicked; p != nil {
		x.panicked = nil
		if x.endPanicked == nil {
			x.main.panic = c.panic
			panic(p)
		}
		x.endPanicked(p)
	}
}

// unwindCoroutines unwinds the coroutines that have not ended, the newest first. If one of
// them was waiting, unwindCoroutines does not return, because unwinding spreads to the
// caller.
func (x *Execution) unwindCoroutines() {
	x.wakeAll()
	n := len(x.coroutines)
	if n == 0 {
		return
	}
	c := x.coroutines[n-1]
	x.coroutines = x.coroutines[:n-1]
	defer x.unwindCoroutines()
	c.stop()
}

// isDeadlocked reports whether the code can never continue: it waits, and no event that
// can arrive would wake it.
func (x *Execution) isDeadlocked() bool {
	updates := x.updates.names
	if x.endPanicked != nil { // updates are not handled any more
		updates = x.updates.arrivals.awaitedNames()
	}
	return len(x.pending) == 0 && len(x.settled) == 0 && len(x.inbox.events.awaitedNames()) == 0 && len(updates) == 0
}

// maxWaitSites limits how many coroutines the text of a deadlock lists.
const maxWaitSites = 10

// deadlockText says where the program and its coroutines wait. The program calls it while
// it waits.
func (x *Execution) deadlockText() string {
	const hint = "; to wait for a cancellation, use Orchestration.WaitUntilCanceled"
	text := "reprise: deadlock: nothing is pending that could wake the orchestrator, which waits at " + x.guest.siteOr(callSite)
	if x.wakeAll(); len(x.coroutines) == 0 {
		return text + hint
	}
	text += ", or its coroutines, which wait at "
	sites := make([]string, 0, maxWaitSites)
	for _, c := range x.coroutines[:min(len(x.coroutines), maxWaitSites)] {
		sites = append(sites, x.waitSite(c))
	}
	text += strings.Join(sites, ", ")
	if more := len(x.coroutines) - maxWaitSites; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text + hint
}

// waitSite returns the line of user code at which a coroutine waits.
func (x *Execution) waitSite(c *coroutine) string {
	x.current, x.locate = c, true
	defer func() { x.current, x.site = &x.main, "" }()
	c.next()
	return x.site
}

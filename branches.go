package reprise

import "sync/atomic"

// moment orders what an execution does. Only the order of two moments is the same on replay.
type moment uint64

// moments is shared by all executions, so that code without an execution at hand can take one.
var moments atomic.Uint64

func nextMoment() moment { return moment(moments.Add(1)) }

// branch is code that runs from top to bottom: the orchestrator's function, a coroutine, or one call of an update handler.
type branch struct {
	born    moment
	starter *branch // nil for the orchestrator's function and for a handler
	// home is the scope in which it began, and scope is the innermost one that it has entered.
	home, scope *scope

	accepted acceptedMessage
	// called is true if it has begun a call for that message.
	called bool
	// nextRound is when it last asked for another message of that kind.
	nextRound moment
	// watched is when it last asked a channel or a condition, and timerFired is the newest timer that it has heard of.
	watched, timerFired moment

	// awaits is the future in whose Await it is. queues is true while it waits for a lock or a semaphore.
	awaits *future
	queues bool
	// condition has the messages and the canceled futures for which the running condition of WaitUntil has asked; nil outside of one.
	condition *[]*future

	// stopped is the cancellation of its home, or the end of its block, once its code has got that.
	stopped *CanceledError
	// named is true if the status names the work that such a cancellation has ended.
	named bool
	// dropped is true if the status names that work as a loose end.
	dropped bool
	// actedLate is true if one of its calls has succeeded in a canceled scope, or was given up there.
	actedLate bool
	// stepOf is set while it starts a step of that saga.
	stepOf *Saga
	// undoes counts the failed sagas that it is undoing.
	undoes int
	// refusedStep is the error of the last step that a failed saga has refused.
	refusedStep error

	// The rest is for its loose ends. lastStep is the name of the last step that it has begun; empty: none.
	lastStep string
	// lastError is nil before its code has got the error of a future.
	lastError *seenError
	// heardOf is the newest cancellation that its code has got, and heardIn the first step that has returned it.
	heardOf *CanceledError
	heardIn string
	// refused has its cleanups that a cancellation has refused, by their names.
	refused map[string]*refusedCleanup
}

// branch returns the branch that runs.
func (r *running) branch() *branch {
	if b, ok := r.h.Branch().(*branch); ok {
		return b
	}
	return &r.main
}

// newBranch returns a branch in the scope of o. It has a part of that scope, so that a saga can cancel
// it alone.
func (o *Orchestration) newBranch(starter *branch) *branch {
	b := &branch{born: nextMoment(), starter: starter, home: o.scope}
	if !o.hasOldRules() {
		b.home = o.scope.newPart(starter)
		b.home.branch = b
	}
	if b.scope = b.home; starter != nil {
		if b.accepted, b.timerFired = starter.accepted, starter.timerFired; starter.stopped == b.home.whyNoMessage() {
			b.stopped = starter.stopped
		}
	}
	return b
}

// runBranch calls the function of a branch.
func (r *running) runBranch(b *branch, fn func()) {
	if b.home.branch == b {
		defer b.home.exit()
	}
	r.h.AsBranch(b, func() {
		r.proceed()
		fn()
	})
}

// queue notes that the branch waits for a lock or a semaphore, until done is called.
func (b *branch) queue() (done func()) {
	b.queues = true
	return func() { b.queues = false }
}

// stemsFrom reports whether b is the other branch, or was started by it, also indirectly.
func (b *branch) stemsFrom(other *branch) bool {
	for b != nil && b != other {
		b = b.starter
	}
	return b != nil
}

func (b *branch) isHandler() bool { return b.starter == nil && b.born > 0 }

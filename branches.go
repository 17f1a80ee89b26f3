package reprise

import (
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
)

// moment orders what an execution does. Only the order of two moments is the same on replay.
type moment uint64

// moments is shared by all executions, because [Saga.Add] does not know its own.
var moments atomic.Uint64

func nextMoment() moment { return moment(moments.Add(1)) }

// branch is code that runs from top to bottom: the orchestrator's function, a coroutine, or one call of an update handler.
type branch struct {
	born    moment
	starter *branch // nil for the orchestrator's function and for a handler
	// home is the scope in which it began, and scope is the innermost one that it has entered.
	home, scope *scope

	// message is when the newest message was accepted that the branch may work on: it has taken that itself, or was
	// started or woken after that. ownMessage is the same for one that it has taken itself, or got from its handler.
	message, ownMessage moment
	// update names the update whose handler it is, or stems from.
	update string

	// awaits is the future in whose Await it is. queues is true while it waits for a lock or a semaphore.
	awaits *future
	queues bool
	// condition has the messages and the canceled futures for which the running condition of WaitUntil has asked; nil outside of one.
	condition *[]*future

	// interrupted is true once its code has got the cancellation of its home, and named once a person is told so.
	interrupted, named bool
	// refusedStep is the error of the last step that a failed saga has refused.
	refusedStep error
}

// branch returns the branch that runs.
func (r *running) branch() *branch {
	if b, ok := r.h.Branch().(*branch); ok {
		return b
	}
	return &r.main
}

// newBranch returns a branch in the scope of o. From edition 2 on it has a part of that scope, so that a saga can cancel
// it alone.
func (o *Orchestration) newBranch(starter *branch) *branch {
	b := &branch{born: nextMoment(), starter: starter, home: o.scope}
	if o.edition2() {
		b.home = o.scope.newPart(starter)
		b.home.branch = b
	}
	if b.scope = b.home; starter != nil {
		b.message, b.update = starter.message, starter.update
		if b.update != "" {
			b.ownMessage = starter.ownMessage
		}
	}
	return b
}

// runBranch calls the function of a branch.
func (r *running) runBranch(b *branch, fn func()) {
	if b.home.branch == b {
		defer b.home.exit()
	}
	r.h.AsBranch(b, fn)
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

// accept notes that a branch has taken a message.
func (r *running) accept(b *branch) {
	r.lastMessage = nextMoment()
	b.message, b.ownMessage = r.lastMessage, r.lastMessage
}

// mayHaveGotMessage is called when the running branch has got work through a channel or a variable.
func (r *running) mayHaveGotMessage() { r.branch().message = r.lastMessage }

// interrupt notes that the running branch gets a cancellation.
func (r *running) interrupt() {
	if b := r.branch(); b.home.err != nil && r.h.MayDecide() {
		b.interrupted = true
	}
}

// nameUnfinished tells a person that a branch could not finish its work on a message. It stopped at the step what.
func (r *running) nameUnfinished(b *branch, what string) {
	if b.named || b.home.inBackground() {
		return
	}
	if b.named = true; b.update != "" {
		what = "the work of " + b.update
	}
	r.askForCheck(history.StepToCheck{Step: what, TaskID: history.NoID, Cause: history.Unfinished}, nil)
}

package reprise

import "github.com/reprise-run/reprise/history"

// duty is an accepted message that a branch may work on. A block that finishes lets that work go on, or names it for a
// person. A coroutine begins with the duty of its starter.
type duty struct {
	accepted moment // 0: there is no duty
	message  string
	// update is true if a caller gets a reply. received is true if the holder has the update from Receive.
	update, received bool
	// holder has taken the message, or was woken after it.
	holder *branch
}

// accept notes that a branch has taken a message.
func (r *running) accept(b *branch, d duty) {
	d.accepted, d.holder = nextMoment(), b
	if r.lastDuty = d; !b.wasGivenUpdate() {
		b.duty = d
	}
}

// mayHaveGotMessage is called when the running branch has got work through a channel or a variable.
func (r *running) mayHaveGotMessage() {
	if b := r.branch(); r.lastDuty.accepted > max(b.born, b.duty.accepted) && !b.wasGivenUpdate() {
		b.duty = r.lastDuty
		b.duty.holder, b.duty.received = b, false
	}
}

// wasGivenUpdate reports whether the branch was started for an update. All that it does belongs to that.
func (b *branch) wasGivenUpdate() bool {
	d := b.duty
	return d.update && d.holder != b && (d.received || d.holder.isHandler())
}

// serves reports whether the branch certainly works on a message that the block has accepted. What the block's own
// function has started after an event may as well be a reminder, or the loser of a race.
func (b *branch) serves(block *scope) bool {
	return b.duty.accepted > block.born && (b.duty.holder != block.opener || b.duty.received)
}

// mayGoOn reports whether the branch may start steps while the block finishes. At continue-as-new the run goes on, so in
// doubt the branch does, too.
func (b *branch) mayGoOn(block *scope) bool {
	return b.serves(block) || b.duty.accepted > block.born && block.finishing.continues
}

// worksFor reports whether the branch is between two steps of work that the finishing block waits for.
func (b *branch) worksFor(block *scope) bool {
	switch f := b.awaits; {
	case b.stopped != nil || !b.mayGoOn(block):
		return false
	case f == nil:
		return b.queues
	case f.due.IsZero():
		return f.call != nil
	default:
		return b.serves(block) && f.due.Before(block.finishing.until)
	}
}

// stage is what a branch does when a cancellation reaches it.
type stage uint8

const (
	seeksWork  stage = iota // it waits for a message, a channel or a condition
	waits                   // for anything else
	startsStep              // or sends something
)

// losesWork reports whether a cancellation from outside keeps the branch from its work on a message.
func (b *branch) losesWork(err *CanceledError, at stage) bool {
	switch {
	case min(b.born, b.duty.accepted) <= err.scopeBorn, at == seeksWork && b.duty.holder == b:
		return false
	case b.home.cutsShort(err):
		return at == startsStep || b.mayGoOn(b.home.finishingBlock())
	}
	return b.isHandler() || b.wasGivenUpdate()
}

// interrupt notes that the running code gets a cancellation.
func (r *running) interrupt(cancellation error, at stage) {
	err, ok := cancellation.(*CanceledError)
	if !ok || !r.edition2() || r.h.ReadOnly() {
		return
	}
	b := r.branch()
	if b.stopped != nil || err != b.home.whyNoMessage() {
		return
	}
	if b.stopped = err; b.losesWork(err, at) && !b.named && !b.home.inBackground() {
		r.askForCheck(history.StepToCheck{Step: "the work of " + b.duty.message, TaskID: history.NoID, Cause: history.Unfinished}, nil)
	}
}

package reprise

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// acceptedMessage is an event or an update that the code has taken, and that a branch may still work on. Its sender
// counts on that work. So a block that finishes lets the work go on, or names it for a person to check. A coroutine
// begins with the accepted message of its starter.
type acceptedMessage struct {
	at     moment // 0: there is none
	what   string
	update bool
	// holder has taken the message, or was woken after it.
	holder *branch
}

// accept notes that a branch has taken a message.
func (r *running) accept(b *branch, m acceptedMessage) {
	m.at, m.holder = nextMoment(), b
	r.lastAccepted = m
	b.takeOn(m)
}

func (b *branch) takeOn(m acceptedMessage) {
	if !b.stemsFromHandler() {
		m.holder = b
		b.accepted, b.called = m, false
	}
}

// woken is called when the running branch has passed a wait for a channel or a condition. The newest message may have
// been handed to it, unless a reminder has woken it.
func (r *running) woken() {
	b := r.branch()
	if r.passTimerOn() && b.scope.isTooLate(r.lastTimer.fired, r.lastTimer.by) {
		return
	}
	if m := r.lastAccepted; m.at > b.accepted.at && (m.at > b.born || m.holder.isHandler()) {
		b.takeOn(m)
	}
	r.proceed()
}

// proceed is called when the running branch begins or goes on, and knows whether it is stopped. If it works on a message,
// it may now change the input of the next execution.
func (r *running) proceed() {
	if r.continuedAt == 0 || r.h.ReadOnly() {
		return
	}
	b := r.branch()
	block := b.scope.find(func(s *scope) bool { return s == r.root || s.finishing != nil && s.finishing.continues })
	r.served = r.served || b != &r.main && b.stopped == nil && b.mayGoOnAfter(block, r.continuedAt, true)
}

// stemsFromHandler reports whether the branch runs for the handler of an update. All that it does belongs to that.
func (b *branch) stemsFromHandler() bool {
	return b.accepted.holder != nil && b.accepted.holder.isHandler()
}

// serves reports whether the branch works on a message that the block has accepted, without the block's own function.
// That function cannot know of the work, so its return must not change it.
func (b *branch) serves(block *scope) bool {
	return b.accepted.at > block.born && b.accepted.holder != block.opener
}

// mayGoOn reports whether the branch may start steps while the block finishes. What the block's own function has started
// after a message may as well be a reminder, or the loser of a race. A refused step is named.
func (b *branch) mayGoOn(block *scope) bool {
	return b.mayGoOnAfter(block, block.finishing.since, block.finishing.continues)
}

// mayGoOnAfter is [branch.mayGoOn] for a block whose function has decided on its end at that moment.
func (b *branch) mayGoOnAfter(block *scope, end moment, continues bool) bool {
	switch {
	case b.serves(block):
		return true
	case b.accepted.at < block.born || b.timerFired > end:
		return false
	case b.isWatchedBy(block.opener):
		return b.accepted.update && continues
	default:
		return b.accepted.update || continues
	}
}

// isWatchedBy reports whether a function has waited for a channel or a condition since it started the branch.
func (b *branch) isWatchedBy(function *branch) bool {
	for b != nil && b.starter != function {
		b = b.starter
	}
	return b != nil && b.born < function.watched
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

// isTooLate reports whether a timer has fired too late for a branch, because the block around the scope was finishing.
func (s *scope) isTooLate(fired moment, b *branch) bool {
	block := s.finishingBlock()
	return block != nil && fired > block.finishing.since && !b.serves(block) && !s.inBackgroundOf(block)
}

// firedTimer is a timer of the code that has fired.
type firedTimer struct {
	fired    moment
	position int
	by       *branch // which has set it
}

// fireTimer notes that a timer fires, and returns the moment.
func (r *running) fireTimer(by *branch) moment {
	r.lastTimer = firedTimer{nextMoment(), r.h.Position(), by}
	return r.lastTimer.fired
}

// passTimerOn is called when the running branch has waited for other ones. It reports whether a timer has woken them,
// which is so if that is the newest event.
func (r *running) passTimerOn() bool {
	if r.lastTimer.position != r.h.Position() {
		return false
	}
	r.branch().hearsOfTimer(r.lastTimer.fired)
	return true
}

// hearsOfTimer notes that the branch may know of a timer that has fired.
func (b *branch) hearsOfTimer(fired moment) { b.timerFired = max(b.timerFired, fired) }

// stage is what a branch does when a cancellation reaches it.
type stage uint8

const (
	seeksWork  stage = iota // it waits for its next message, a channel or a condition
	waits                   // for anything else
	startsStep              // or sends something
)

// stageAt returns the stage of a wait for messages. Only one for the same kind as before begins the next round.
func (b *branch) stageAt(messages ...*future) stage {
	if b.accepted.holder != b || slices.ContainsFunc(messages, func(f *future) bool { return f.what == b.accepted.what }) {
		return seeksWork
	}
	return waits
}

// isCutOff reports whether a cancellation from outside reaches the branch after a message, and before it seeks the next.
func (b *branch) isCutOff(err *CanceledError, at stage) bool {
	return min(b.born, b.accepted.at) > err.scopeBorn && (at != seeksWork || b.stemsFromHandler() || b.accepted.holder != b && b.called)
}

// dropsMessage reports whether a block that fails or is canceled keeps a coroutine from its work on a message. If the
// block's own function has taken that, it must have asked for the next one. Otherwise the coroutine is a part of its own
// course, whose end the block reports.
func (b *branch) dropsMessage(err *CanceledError, at stage) bool {
	m := b.accepted
	return b.isCutOff(err, at) && !b.home.cutsShort(err) && (m.holder.born > err.scopeBorn || m.holder.nextRound > m.at)
}

// nameDroppedMessage names that work as a [looseEnd], because the code of stored histories has not learned of it.
func (r *running) nameDroppedMessage(b *branch) {
	if !b.named && !b.dropped {
		b.dropped = true
		r.nameLooseEnd("the work of "+b.accepted.what, history.NoID, history.Unfinished)
	}
}

// losesWork reports whether a cancellation from outside keeps the branch from work that the end of its block or the
// handler of an update owes to a message.
func (b *branch) losesWork(err *CanceledError, at stage) bool {
	switch {
	case !b.isCutOff(err, at):
		return false
	case b.home.cutsShort(err):
		block := b.home.finishingBlock()
		return at == startsStep || b.called || b.serves(block) || block.finishing.continues
	}
	return b.stemsFromHandler()
}

// interrupt notes that the running code gets a cancellation.
func (r *running) interrupt(cancellation error, at stage) {
	if err, ok := cancellation.(*CanceledError); ok && !r.hasOldRules() && !r.h.ReadOnly() {
		r.branch().hearsOf(err, "")
		r.stop(err, at)
	}
	r.proceed()
}

// stop notes that a cancellation keeps the running code from going on.
func (r *running) stop(err *CanceledError, at stage) {
	b := r.branch()
	if r.hasOldRules() || r.h.ReadOnly() || err != b.home.whyNoMessage() {
		return
	}
	block := b.home.finishingBlock()
	counts := !b.home.inBackground() || block != nil && block.finishing.servesInBackground && b.serves(block)
	if b.stopped = err; b.losesWork(err, at) && !b.named && counts {
		b.named = true
		r.askForCheck(history.StepToCheck{Step: "the work of " + b.accepted.what, TaskID: history.NoID, Cause: history.Unfinished}, nil)
	} else if b.dropsMessage(err, at) {
		r.nameDroppedMessage(b)
	}
}

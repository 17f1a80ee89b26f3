package reprise

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/engine"
)

// A message is taken only by code that reads it. So the future of a message is in the engine's line
// only while code waits for it, and gives back what the code has not taken. Futures rank by their place in the history.

// messageWait is the state of such a future.
type messageWait struct {
	name string
	// register puts the future into the line.
	register func()
	// listeners counts the waits for it.
	listeners int
	// looksUntil is the [engine.Handle.Waits] up to which Done looks into the inbox.
	looksUntil int
}

// newMessage is [Orchestration.promise] for an event or an update.
func (o *Orchestration) newMessage(what string) *future {
	o = o.here()
	f := o.newFuture(what, o.scope.whyNoMessage())
	if f.isMessage = true; f.by.accepted.what == what && !o.h.ReadOnly() {
		f.by.nextRound = f.born
	}
	return f
}

// expect makes f the future of a message. register must set f.arrival.
func (f *future) expect(name string, register func()) {
	f.cancel = func(reason string) {
		if f.arrival != nil {
			f.o.h.Cancel(f.arrival, reason)
		}
	}
	if f.o.hasOldRules() {
		register()
		return
	}
	cancel := f.cancel
	f.message = &messageWait{name: name, register: func() { f.cancel = cancel; register() }, looksUntil: f.o.h.Waits()}
}

// listen begins a wait for the messages among the futures.
func listen(futures ...*future) {
	for _, f := range futures {
		if f.message == nil {
			continue
		}
		if !f.done && f.arrival == nil {
			f.message.register()
		}
		f.message.listeners++
	}
}

// stopListening ends that wait.
func stopListening(futures ...*future) {
	for _, f := range slices.Backward(futures) {
		if f.message == nil {
			continue
		}
		switch f.message.listeners--; {
		case f.message.listeners > 0 || f.arrival == nil:
		case !f.done:
			f.o.h.Cancel(f.arrival, "")
			f.arrival = nil
		case f.o.h.Inbox().Return(f.arrival, engine.LostRace):
			f.reopen()
		}
	}
}

func (f *future) reopen() { f.done, f.result, f.value, f.arrival = false, nil, nil, nil }

// take is called before the code learns that a future is done. It returns false if the future had an update which its
// check refuses now. The future then waits for the next one.
func (f *future) take() bool {
	switch {
	case f.message == nil || f.err != nil || f.seen:
	case f.o.h.Inbox().Take(f.arrival):
		f.seen = true
		f.o.scope.remove(f)
		f.o.accept(f.o.branch(), acceptedMessage{what: f.what, update: !f.data})
	default:
		f.reopen()
		f.message.register()
	}
	return f.done
}

// tryTake is [Future.Done].
func (f *future) tryTake() bool {
	h := f.o.h
	if h.ReadOnly() || !h.MayDecide() {
		return f.done || f.message != nil && h.ReadOnly() && h.Inbox().HasWaiting(f.message.name, !f.data)
	}
	if !f.aborted && (f.message == nil || f.seen) {
		f.o.branch().hearsOfTimer(f.fired)
		return f.done
	}
	asked := f.o.branch().condition
	if s := f.o.branch().scope; !f.aborted && s.whyNoMessage() == errReturned {
		if asked == nil {
			return false
		}
		f = f.o.in(s).newMessage(f.what) // a canceled one, which ends WaitUntil with its error
	}
	if asked == nil {
		listen(f)
		defer stopListening(f)
	} else if !slices.Contains(*asked, f) {
		listen(f)
		*asked = append(*asked, f)
	}
	for {
		switch {
		case f.done:
		case f.data && asked == nil && (f.message.looksUntil == h.Waits() || h.Inbox().IsOvertaken(f.arrival)):
			h.Inbox().Poll(f.arrival)
		default:
			h.Inbox().Deliver(f.arrival)
		}
		if f.done && f.o.branch().scope.expiredBefore(f) {
			return false
		}
		if !f.done || f.take() {
			return f.done
		}
	}
}

func byArrival(a, b *future) int {
	return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.order, b.order))
}

// first waits for the future that is first in the history, and takes it. If a cancellation comes before that, and no call
// has a real outcome after all, it returns -1 and the cancellation.
func (o *Orchestration) first(futures []*future) (winner int, err error) {
	messages, at := onePerName(futures), waits
	if messages != nil {
		if at = o.branch().stageAt(messages...); o.scope.whyNoMessage() == nil {
			listen(messages...)
			defer stopListening(messages...)
		}
	}
	for yieldedAt := 0; ; {
		o.h.Wait(func() bool {
			stop := o.scope.err
			if messages != nil {
				stop = o.scope.whyNoMessage()
			}
			if winner, err = rank(futures, messages != nil && stop != nil); winner < 0 && err == nil && stop != nil {
				err = stop
			}
			if stop == nil && (winner < 0 || futures[winner].message == nil) && o.missesOvertaken(messages) {
				return false
			}
			if winner >= 0 && stop == nil && o.scope.expiredBefore(futures[winner]) {
				winner = -1 // the timer of that scope is about to cancel it
			}
			return winner >= 0 || err != nil && !slices.ContainsFunc(futures, o.expectsOutcome)
		})
		if winner < 0 {
			return winner, o.refuse(err, at)
		}
		if f := futures[winner]; f.message != nil && !f.seen && f.arrival.Position() != yieldedAt {
			yieldedAt = f.arrival.Position()
			o.h.Inbox().YieldToOlder(f.arrival)
		} else if f.take() {
			f.see()
			for _, other := range futures {
				other.unwanted = !other.seen
			}
			return winner, nil
		}
	}
}

// missesOvertaken reports whether one of the futures is about to get an event that has come before an outcome. A wait that
// compares them must not end before that.
func (o *Orchestration) missesOvertaken(futures []*future) bool {
	return o.h.MayWait() && slices.ContainsFunc(futures, func(f *future) bool { return !f.done && o.h.Inbox().IsOvertaken(f.arrival) })
}

// onePerName returns the first future for each message. Only that can win.
func onePerName(futures []*future) (messages []*future) {
	names := map[string]bool{}
	for _, f := range futures {
		if f.isMessage && !names[f.what] {
			names[f.what], messages = !f.done, append(messages, f)
		}
	}
	return messages
}

// expectsOutcome reports whether a call is about to end: it is canceled, or its block finishes.
func (o *Orchestration) expectsOutcome(f *future) bool {
	return f.call != nil && (f.ending || o.scope.err == nil && o.scope.whyNoMessage() != nil)
}

// rank returns the winner among the futures that are done, or else -1 and the first cancellation, if there is one.
// If the scope is deaf to its messages, no timer wins: one of them may have come before it.
func rank(futures []*future, deaf bool) (winner int, canceled error) {
	var aborted *future
	for _, f := range futures {
		if f.aborted && (aborted == nil || byArrival(f, aborted) < 0) {
			aborted = f
		}
	}
	winner = -1
	for i, f := range futures {
		counts := f.done && !f.aborted && (!deaf || f.due.IsZero() && (f.message == nil || f.seen)) && (aborted == nil || f.begun || byArrival(f, aborted) < 0)
		if counts && (winner < 0 || byArrival(f, futures[winner]) < 0) {
			winner = i
		}
	}
	if winner < 0 && aborted != nil {
		return winner, aborted.amongOthers(aborted.err)
	}
	if winner >= 0 {
		winner = overdueBefore(futures, winner)
	}
	return winner, nil
}

// overdueBefore returns the winner, unless it is a message or a timer, and an overdue timer has an earlier time. The
// history has that timer too late, so it wins instead. Until it has fired, the result is -1.
func overdueBefore(futures []*future, winner int) int {
	var at time.Time
	switch f := futures[winner]; {
	case f.hasUntakenMessage():
		at = f.arrival.ArrivedAt()
	case !f.due.IsZero():
		at = f.due
	default:
		return winner
	}
	for i, f := range futures {
		if f.overdue && !f.aborted && f.due.Before(at) {
			winner, at = i, f.due
		}
	}
	if !futures[winner].done {
		return -1
	}
	return winner
}

// expiredBefore reports whether a future has a message that arrived after the deadline of an overdue scope.
func (s *scope) expiredBefore(f *future) bool {
	deadline := s.passedDeadline()
	return !deadline.IsZero() && f.hasUntakenMessage() && deadline.Before(f.arrival.ArrivedAt())
}

// passedDeadline returns the earliest deadline of the overdue scopes whose timers are about to cancel s, or the zero time.
func (s *scope) passedDeadline() (earliest time.Time) {
	for ; s != nil && !s.isExempt(); s = s.parent {
		if s.expired != nil && (earliest.IsZero() || s.expired.Before(earliest)) {
			earliest = *s.expired
		}
	}
	return earliest
}

func (f *future) hasUntakenMessage() bool { return f.message != nil && f.err == nil && !f.seen }

package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Code that looks for an event without waiting must find each one that was acknowledged, and some of these are still in
// the inbox. So before it finds none, the execution pauses. The next episode gets only the events of that name, and the
// leader acknowledges no further one until the code waits, ends, or pauses for the name again.

// Poll runs the callback of the promise of an event, if there is an event for it. No other code runs meanwhile.
func (ib *Inbox) Poll(p *Promise) {
	if ib.x.current.inCondition && !ib.x.unwinding { // no event would wake it, and a second call would take a second event
		ib.cancelReceive(p)
		panic("reprise: the condition of WaitUntil must not call TryReceive; call Receive before, and ask whether its future is Done")
	}
	for !ib.x.unwinding && !ib.deliverTo(p) && ib.look(p.queue.key) {
	}
}

// isReady calls the condition of a wait.
func (x *Execution) isReady(ready func() bool) bool {
	c := x.current
	c.inCondition = true
	defer func() { c.inCondition = false }()
	return ready()
}

// Refresh is called when the code asks whether the promise of an event or an update has received something. For an event,
// it is [Inbox.Poll] until the code has had to wait. From then on, the promise gets it in the order of the inbox.
func (ib *Inbox) Refresh(p *Promise) {
	polls := p.kind == eventPromise && p.waitsBefore == ib.x.waits && !ib.x.current.inCondition
	switch {
	case !polls && p.got == nil, ib.x.readOnly, !ib.x.handle.MayDecide(), !ib.x.rules.Corrected(patches.DoneSeesArrival):
	case polls:
		ib.Poll(p)
	default:
		ib.deliverTo(p)
	}
}

// deliverTo runs the callback of a promise that has received something, after those of the older ones in its queue.
func (ib *Inbox) deliverTo(p *Promise) bool {
	for slices.Contains(ib.x.settled, p) {
		i := slices.IndexFunc(ib.x.settled, func(other *Promise) bool { return other.queue == p.queue })
		oldest := ib.x.settled[i]
		copy(ib.x.settled[1:i+1], ib.x.settled[:i])
		ib.x.settled[0] = oldest
		if ib.x.handle.runSettled() && oldest == p {
			return true
		}
	}
	return false
}

// look pauses to get the events of a name from the inbox. It returns false if there is no need.
func (ib *Inbox) look(name string) bool {
	x, patch := ib.x, history.LooksFor(name)
	if x.replay.active && !x.rules.nextIsPatch(patch) || !x.replay.active && x.locals.pause.fetched[patch] {
		return false
	}
	if !x.onOwnGoroutine() {
		x.refuseForeign("reprise: an orchestrator looked for an event on a goroutine made with the go statement; use Orchestration.Go instead")
	}
	if x.parksPanic(nil) || x.err != nil {
		x.blockForever()
	}
	x.locals.pause.look = patch
	ib.x.locals.pauseWith(patch)
	x.locals.pause.look = ""
	return true
}

// endLook lets the code go on if the episode answers its look. One that begins with a rewind does not, for example.
func (ib *Inbox) endLook(arrived []history.Event) bool {
	if ib.x.locals.pause.look == "" || slices.ContainsFunc(arrived[1:], func(e history.Event) bool { return !history.Finds(ib.x.locals.pause.look, e) }) {
		return false
	}
	note, err := arrived[0].Note()
	if err != nil {
		ib.x.fail(err)
		return true
	}
	for _, e := range arrived {
		ib.x.apply(e)
	}
	if ib.x.locals.pause.fetched == nil {
		ib.x.locals.pause.fetched = make(map[string]bool)
	}
	ib.x.locals.pause.fetched[ib.x.locals.pause.look] = !ib.x.replay.active && !note.MoreEvents // the history lacks the note
	ib.x.applied, ib.x.locals.pause.active = len(arrived), false
	ib.x.resume()
	return true
}

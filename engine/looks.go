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
func (h *Handle) Poll(p *Promise) {
	if h.x.current.inCondition && !h.x.unwinding { // no event would wake it, and a second call would take a second event
		h.x.cancelReceive(p)
		panic("reprise: the condition of WaitUntil must not call TryReceive; call Receive before, and ask whether its future is Done")
	}
	for !h.x.unwinding && !h.deliverTo(p) && h.look(p.queue.key) {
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
// it is [Handle.Poll] until the code has had to wait. From then on, the promise gets it in the order of the inbox.
func (h *Handle) Refresh(p *Promise) {
	polls := p.kind == eventPromise && p.waitsBefore == h.x.waits && !h.x.current.inCondition
	switch {
	case !polls && p.got == nil, h.x.readOnly, !h.MayDecide(), !h.Corrected(patches.DoneSeesArrival):
	case polls:
		h.Poll(p)
	default:
		h.deliverTo(p)
	}
}

// deliverTo runs the callback of a promise that has received something, after those of the older ones in its queue.
func (h *Handle) deliverTo(p *Promise) bool {
	x := h.x
	for slices.Contains(x.settled, p) {
		i := slices.IndexFunc(x.settled, func(other *Promise) bool { return other.queue == p.queue })
		oldest := x.settled[i]
		copy(x.settled[1:i+1], x.settled[:i])
		x.settled[0] = oldest
		if h.runSettled() && oldest == p {
			return true
		}
	}
	return false
}

// look pauses to get the events of a name from the inbox. It returns false if there is no need.
func (h *Handle) look(name string) bool {
	x, patch := h.x, history.LooksFor(name)
	if x.replay.active && !x.nextIsPatch(patch) || !x.replay.active && x.pause.fetched[patch] {
		return false
	}
	if !x.onOwnGoroutine() {
		x.refuseForeign("reprise: an orchestrator looked for an event on a goroutine made with the go statement; use Orchestration.Go instead")
	}
	if x.parksPanic(nil) || x.err != nil {
		x.blockForever()
	}
	x.pause.look = patch
	h.pauseWith(patch)
	x.pause.look = ""
	return true
}

// endLook lets the code go on if the episode answers its look. One that begins with a rewind does not, for example.
func (x *Execution) endLook(arrived []history.Event) bool {
	if x.pause.look == "" || slices.ContainsFunc(arrived[1:], func(e history.Event) bool { return !history.Finds(x.pause.look, e) }) {
		return false
	}
	note, err := arrived[0].Note()
	if err != nil {
		x.fail(err)
		return true
	}
	for _, e := range arrived {
		x.apply(e)
	}
	if x.pause.fetched == nil {
		x.pause.fetched = make(map[string]bool)
	}
	x.pause.fetched[x.pause.look] = !x.replay.active && !note.MoreEvents // the history lacks the note
	x.applied, x.pause.active = len(arrived), false
	x.resume()
	return true
}

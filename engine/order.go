package engine

import (
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Position grows with each event that arrives. Only the order of two positions is the same on replay.
func (h *Handle) Position() int { return h.x.position }

// Position returns the [Handle.Position] of the event or update that the promise has received.
func (p *Promise) Position() int { return p.got.position() }

// Waits counts how often the code has had to wait.
func (h *Handle) Waits() int { return h.x.waits }

// Deliver runs the callback of a promise that has received an event or an update. No other code runs meanwhile.
func (h *Handle) Deliver(p *Promise) { h.deliverTo(p) }

// Take is [Handle.Read], but first checks an update again. It returns false if that is refused now; the promise is then
// used up.
func (h *Handle) Take(p *Promise) bool {
	if !h.Read(p) {
		return true
	}
	if u, ok := p.got.(*Update); ok {
		return h.passesAgain(u)
	}
	h.x.noteTraced(p)
	return true
}

// passesAgain repeats the check of an update that has waited, because the state may have changed. If that refuses it,
// the history says so, and the caller gets the reason.
func (h *Handle) passesAgain(u *Update) bool {
	x, marker := h.x, patches.RefusedUpdate+strconv.Itoa(u.number+1)
	var refusal *history.Failure
	switch check := x.updateQueue(u.Name).check; {
	case x.nextIsPatch(marker):
		refusal = &history.Failure{} // replay does not compare it
	case !x.replay.active && check != nil && u.waited:
		refusal = x.checkUpdate(check, u.UpdateRequested)
	}
	if refusal != nil {
		h.decide(&history.PatchApplied{Patch: marker})
		h.reply(u, nil, refusal)
	}
	return refusal == nil
}

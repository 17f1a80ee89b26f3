package gateway

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// unseen is the last worker that was given up with a function of a slot. It may only be cut off.
type unseen struct {
	worker *history.Worker // only what names its connection; nil: that is forgotten
	at     time.Time
	// earlier is when the worker before it was given up, or zero.
	earlier time.Time
}

// noteUnseen notes the functions of a worker that has not come back. Call with mu held.
func (g *Gateway) noteUnseen(l *link) {
	w := l.identity()
	for id, le := range l.leases {
		if slot := history.SlotOf(id.Hub, id.Instance); (!le.ended || le.returned != nil) && g.lost[slot].worker != w {
			g.lost[slot] = unseen{w, time.Now(), g.lost[slot].at}
		}
	}
}

// forgetUnseen forgets the workers that are back: they have claimed what they still run. Call with mu held.
func (g *Gateway) forgetUnseen() {
	for slot, u := range g.lost {
		if u.worker != nil && g.isSuperseded(u.worker) {
			g.lost[slot] = unseen{at: u.earlier}
		}
	}
}

// LastSilence returns when a worker was last given up that may still run a function of a slot, or zero. The instances
// of a slot share the answer, which bounds the memory.
func (g *Gateway) LastSilence(slot history.Slot) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lost[slot].at
}

package partition

import (
	"cmp"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Two kinds of runs cannot learn their declared place from a first turn. A rewind or a fork goes on in the middle of a
// history. And a start that names a queue has its first turn only after it has waited there, with the wrong priority.
// For these, the code computes the place while they wait. That check records nothing.

// NeedsCheck reports whether the run waits for a place that the code must compute first.
func (r *Record) NeedsCheck() bool {
	return r.Place != nil && r.Place.Unchecked && r.Place.State == PlaceAsked
}

// MayRunCode reports whether a turn or a check may begin.
func MayRunCode(r *Record) bool {
	return !r.IsHeld() || r.NeedsCheck() && !r.IsParked() && !r.IsSuspended()
}

// awaitCheck lets a run wait for a check, and reports whether it does. It has no ticket meanwhile. A run needs none if
// its history has begun in the declared queue. Before the first turn, its place may be that of the previous input.
func (w *rewinding) awaitCheck() bool {
	r, old := w.r, cmp.Or(w.r.Place, &Place{Ticket: history.Ticket{Run: w.r.StartedAs()}})
	inQueue := old.Entry.Queue == w.declaredQueue && !old.LacksKey()
	if w.declaredQueue == "" || inQueue && r.Episodes > 0 || isBeforeFirstTurn(r) || r.Worker != nil {
		return false
	}
	if state, _ := placeAtCut(w.Plan); state != PlaceHeld || old.Has(old.Ticket) && !old.LacksKey() { // its code or an owner counts on the old queue
		return false
	}
	r.Place = &Place{
		Entry: history.QueueEntry{Queue: w.declaredQueue, Key: history.UnknownKey}, Ticket: old.Ticket, State: PlaceAsked,
		Since: w.now, Rewound: !w.forked, Reason: w.reason, Unchecked: true,
	}
	if inQueue {
		r.Place.Age = old.Age
	}
	return true
}

// ApplyCheck gives a run the place and the tags that its check has computed, and writes the record. It asks under a ticket
// above lastTicket. If to is nil, a start stays in the queue that it has named, and another run goes on without one.
func ApplyCheck(s Store, a Address, r *Record, to *history.QueueEntry, tags map[string]string, lastTicket uint64, now time.Time) (fx Effects, err error) {
	p, pending := r.Place, r.Status == history.Pending
	if p.Unchecked = false; !pending { // otherwise its first turn sets them
		setTags(s, a, r, tags)
	}
	switch same := to != nil && p.Entry.SameKey(to); {
	case to == nil && p.LacksKey():
		if fx, _, err = TakePlace(s, a, r, now); err != nil {
			return fx, err
		}
		r.Place = nil
	case to != nil && (!same || to.Priority != p.Entry.Priority):
		if !p.LacksKey() {
			fx.Sent = append(fx.Sent, MessageToQueue(a, &history.QueueMessage{Op: history.QueueRelease, Entry: *p.Queue(), Ticket: p.Ticket}, now))
		}
		p.Entry, p.Ticket.Number, p.Age = *to, max(lastTicket, p.Ticket.Number), r.QueueAge()
		m := ask(a, r, PlaceAsked, now, &fx)
		m.MayRefuse, m.Again = pending && !same, !pending
	}
	return fx, SaveRecord(s, a, r)
}

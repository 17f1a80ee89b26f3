package engine

import (
	"math"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Position grows with each event that arrives. Only the order of two positions is the same on replay.
func (h *Handle) Position() int { return h.x.position }

// Position returns the [Handle.Position] of the event or update that the promise has received.
func (p *Promise) Position() int { return p.got.position() }

// ArrivedAt returns when that event or update has arrived, perhaps in an earlier execution.
func (p *Promise) ArrivedAt() time.Time { return p.got.arrivedAt() }

// CreateTimerAfter is [Handle.CreateNamedTimer] with a duration. If that is negative, the timer fires at once. The
// history then says by how much it was overdue, because a later release may change the duration.
func (h *Handle) CreateTimerAfter(name string, d time.Duration, settled func(*Promise)) (p *Promise, overdue time.Duration) {
	h.checkUse("start something")
	x := h.x
	if d < 0 && !x.rules.hasOldRules() {
		overdue = d.Abs()
	}
	if x.notes.overdue = overdue; !x.keys.steps.ids.IsZero() {
		x.notes.clockRead = x.notes.lastRead // d may be what is left until a fixed time
	}
	defer func() { x.notes.overdue, x.notes.clockRead = 0, 0 }()
	p = h.CreateNamedTimer(name, h.Now().Add(max(d, 0)), settled)
	if r := x.replay; r.active && !x.unwinding {
		overdue = x.noteOf(r.recorded[r.cursor-1]).Overdue
	}
	return p, overdue
}

// ArrivedAt returns when the newest event has arrived. After a stall, that is long before [Handle.Now].
func (h *Handle) ArrivedAt() time.Time { return h.x.arrivedAt }

// Waits counts how often the code has had to wait.
func (h *Handle) Waits() int { return h.x.waits }

// Deliver runs the callback of a promise that has received an event or an update. No other code runs meanwhile.
func (ib *Inbox) Deliver(p *Promise) { ib.deliverTo(p) }

// HasWaiting reports whether an event or an update of the name has arrived, and no promise has it.
func (ib *Inbox) HasWaiting(name string, update bool) bool {
	q := ib.events.queues[history.EventName(name)]
	if update {
		q = ib.x.updates.arrivals.queues[name]
	}
	return q != nil && len(q.arrived) > 0 || !update && len(ib.overtaken[history.EventName(name)]) > 0
}

// YieldToOlder lets other coroutines take the messages that have arrived before that of the promise.
func (ib *Inbox) YieldToOlder(p *Promise) {
	at := p.Position()
	if ib.x.hasCoroutines() && ib.x.handle.MayWait() && (ib.events.hasOlder(at) || ib.x.updates.arrivals.hasOlder(at)) {
		ib.x.handle.Yield(math.MaxUint64 - uint64(at))
	}
}

func (all *arrivals) hasOlder(position int) bool {
	return len(all.kept) > 0 && all.kept[0].position() < position || len(all.unread) > 0 && all.unread[0].Position() < position
}

// Take is [Inbox.Read], but first checks an update again. It returns false if that is refused now; the promise is then
// used up.
func (ib *Inbox) Take(p *Promise) bool {
	if ib.x.keys.steps.endFresh(); !ib.Read(p) {
		return true
	}
	if u, ok := p.got.(*Update); ok {
		return ib.x.updates.checkAgain(u)
	}
	ib.noteTraced(p)
	return true
}

// checkAgain repeats the check of an update that has waited, because the state may have changed. If that refuses it,
// the history says so, and the caller gets the reason.
func (us *Updates) checkAgain(u *Update) bool {
	if u.dropped {
		return false
	}
	var refusal *history.Failure
	switch q := us.updateQueue(u.Name); {
	case us.x.rules.nextIsPatch(refusalOf(u)):
		refusal = &history.Failure{} // replay does not compare it
	case !us.x.replay.active && u.waited && q.check != nil: // no screen: a recorded refusal uses up the message ID
		refusal = us.checkUpdate(q.check, u.UpdateRequested)
	}
	if u.taken = refusal == nil; !u.taken {
		us.RefuseUpdate(u, refusal)
	}
	return u.taken
}

// RefuseUpdate refuses a recorded update. A handler may call it before it does anything else; a replay then does not
// call the handler. The old rules do not allow that.
func (us *Updates) RefuseUpdate(u *Update, refusal *history.Failure) {
	u.taken = false
	us.x.handle.decide(&history.PatchApplied{Patch: refusalOf(u)})
	us.reply(u, nil, refusal)
}

func refusalOf(u *Update) string { return patches.RefusedUpdate + strconv.Itoa(u.number+1) }

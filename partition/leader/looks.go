package leader

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Code that has found no event may be about to end. The leader must not acknowledge such an event until it knows. So
// the request waits here, and is then handled anew. See engine/looks.go for the other side.

const (
	// maxEventHold is how long a request waits. Then its caller must send it again.
	maxEventHold = 3 * time.Second
	// maxHeldEventBytes bounds the requests that wait. Each counts with heldEventBytes besides its data.
	maxHeldEventBytes = 16 << 20
	heldEventBytes    = 2 << 10
)

// heldEvents are the requests that wait in this way. Nothing of them is written.
type heldEvents struct {
	*base
	all   []heldEvent
	bytes int
	// turned has their instances, and says whether these have had a turn since.
	turned map[api.InstanceRef]bool
	next   time.Duration // when the first one is due
}

type heldEvent struct {
	*request
	bytes int
}

// hold takes over a request with an event for an open instance, unless the instance can get the event now.
func (he *heldEvents) hold(q *request, in *loadedInstance, name string, bytes int) bool {
	must := in.hasLookedFor(name)
	if !must && !in.mayTimeOut(name) && !in.mayStarve(name) {
		return false
	}
	if in.record.IsHeld() { // no turn comes soon
		if must {
			reason := fmt.Sprintf("orchestration %q is suspended or parked just after it has looked for event %q, and accepts none until it goes on", in.ref.ID, name)
			q.done <- outcome{err: overloaded(reason, maxEventHold)}
		}
		return must
	}
	if q.orStart != nil {
		bytes += len(q.orStart.start.Input)
	}
	q.heldUntil = cmp.Or(q.heldUntil, he.uptime+maxEventHold)
	if he.uptime < q.heldUntil && he.bytes < maxHeldEventBytes {
		he.keep(heldEvent{q, bytes + heldEventBytes})
		return true
	}
	if must {
		reason := fmt.Sprintf("orchestration %q has found no event %q, and has neither waited nor ended since", in.ref.ID, name)
		q.done <- outcome{err: overloaded(reason, 0)}
	}
	return must
}

func (he *heldEvents) keep(e heldEvent) {
	if he.all == nil {
		he.turned, he.next = make(map[api.InstanceRef]bool), never
	}
	he.all, he.bytes, he.next = append(he.all, e), he.bytes+e.bytes, min(he.next, e.heldUntil)
	if !he.turned[e.instance] {
		he.turned[e.instance] = false
	}
}

// release has the requests for an instance handled before its next turn.
func (he *heldEvents) release(ref api.InstanceRef) {
	if _, waits := he.turned[ref]; waits {
		he.turned[ref], he.next = true, atOnce
	}
}

func (he *heldEvents) due() time.Duration {
	if he.all == nil {
		return never
	}
	return he.next
}

// retryHeldEvents handles the requests that are released, or have waited for too long.
func (l *loop) retryHeldEvents() error {
	old := l.heldEvents
	l.heldEvents = heldEvents{base: l.base}
	for _, e := range old.all {
		switch {
		case !old.turned[e.instance] && l.uptime < e.heldUntil:
			l.heldEvents.keep(e)
		case l.logBusy():
			l.heldEvents.keep(e)
			l.heldEvents.release(e.instance)
		default:
			if err := e.handle(l); err != nil {
				return err
			}
			if err := l.proposeIfFull(); err != nil {
				return err
			}
		}
	}
	return nil
}

// hasLookedFor reports whether the code relies on having all events of a name.
func (in *loadedInstance) hasLookedFor(name string) bool {
	r := in.record
	if r.Looks.Last == "" && len(r.Looks.Earlier) == 0 {
		return false
	}
	look := history.LooksFor(name)
	if look == r.Looks.Last {
		return in.job != nil && in.job.queries == nil
	}
	return r.Looks.HasLooked(look)
}

// mayTimeOut reports whether a timer is about to end a wait for the event. Code often ends then, without another look.
func (in *loadedInstance) mayTimeOut(name string) bool {
	same := func(awaited string) bool { return history.EventName(awaited) == history.EventName(name) }
	return slices.ContainsFunc(in.timingOut, same) && in.record.Looks.Last != history.LooksFor(name)
}

// mayStarve reports whether the code looks for the event again and again, while other messages or queries wait. They
// reach it only when it waits. So it gets no new events until a whole round of its looks has found none.
func (in *loadedInstance) mayStarve(name string) bool {
	r := in.record
	if in.emptyLooks >= len(r.Looks.Earlier) || !r.Looks.HasLooked(history.LooksFor(name)) {
		return false
	}
	return len(in.queries) > 0 || slices.ContainsFunc(in.messages, func(m *message) bool {
		return !m.EndsPause() && !history.Finds(r.Looks.Last, m.Event)
	})
}

// starves reports whether looks keep a timer or a cancellation from the code for too long. A lane cannot be held, so its
// new events yield instead: the looks treat them as still on their way. The code may end without them, so
// nothing less urgent has this effect.
func (in *loadedInstance) starves(now time.Time) bool {
	return len(in.record.Looks.Earlier) > 0 && !in.record.IsHeld() && slices.ContainsFunc(in.messages, func(m *message) bool {
		return (m.isTimer() || m.Event.Body.Kind() == history.KindExecutionCancelRequested) && now.Sub(m.Event.Time) >= maxEventHold
	})
}

// reachOfLook returns how many messages a look searches. An event yields until a whole round of looks has found
// nothing, unless one behind it must be found.
func (in *loadedInstance) reachOfLook(now time.Time) int {
	n, r := len(in.messages), in.record
	if in.emptyLooks < len(r.Looks.Earlier) && r.Looks.HasLooked(r.Looks.Last) && in.starves(now) {
		for n > 0 && (in.messages[n-1].yields || !history.Finds(r.Looks.Last, in.messages[n-1].Event)) {
			n--
		}
	}
	return n
}

// noteTimers updates timingOut after a turn in which the code has begun to wait, or has ended.
func (in *loadedInstance) noteTimers() {
	if in.timingOut = nil; len(in.record.Awaits) > 0 && slices.ContainsFunc(in.messages, (*message).isTimer) {
		in.timingOut = in.record.Awaits
	}
}

func (m *message) isTimer() bool { return m.Event.Body.Kind() == history.KindTimerFired }

// nextMessages returns how many messages the next episode takes, and the note of its first event. If the code looks for
// events, it first moves these to the front.
func (in *loadedInstance) nextMessages(now time.Time) (n int, note history.Note) {
	if in.record.Looks.Last == "" || !in.paused() {
		if note.Overtaken = in.overtakeDeferred(); note.Overtaken != nil {
			return 1, note
		}
		n = in.limitMessages(portion(in.withinReach(in.messages)))
		if i := slices.IndexFunc(in.messages[:n], (*message).EndsPause); i >= 0 {
			n = max(i, 1)
		}
		// Code that is rewound to behind its last look may complete at once. Only events that still wait start the next run.
		if len(in.record.Looks.Earlier) > 0 {
			if i := slices.IndexFunc(in.messages[:n], (*message).HasStart); i > 0 {
				n = i
			}
		}
		return n, note
	}
	var found []*message
	reach, more := in.reachOfLook(now), false
	if in.record.TracksMessages() {
		reach, more = in.reachInOrder(reach)
	}
	rest := slices.DeleteFunc(in.messages, func(m *message) bool {
		reach--
		finds := reach >= 0 && history.Finds(in.record.Looks.Last, m.Event)
		if finds {
			found = append(found, m)
		}
		return finds
	})
	if in.messages = slices.Insert(rest, 1, found...); len(found) == 0 {
		in.emptyLooks++
		return 1, note
	}
	in.emptyLooks = 0
	n = in.limitMessages(portion(in.withinReach(found)))
	return 1 + n, history.Note{MoreEvents: n < len(found) || more}
}

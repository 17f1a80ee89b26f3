package engine

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Inbox matches the external events that arrive with the waits of the code, in their order. It also knows which
// messages the code has skipped or has not seen, and what of them goes to the next execution.
type Inbox struct {
	x *Execution
	// events has the external events and the waits for them.
	events    arrivals
	overtaken overtaken
	// skips has the events and updates that waits have skipped.
	skips skips
	// traced are the events with a trace that the code has seen in this episode.
	traced []history.TakenEvent
}

// Inbox returns the part of the execution that has its events.
func (h *Handle) Inbox() *Inbox { return &h.x.inbox }

// arrivedEvent is an external event with its arrival time and its number in arrival order.
type arrivedEvent struct {
	*history.EventRaised
	at     time.Time
	number int
	place  int
	rank   int // see [Promise.Rank]
	start  int
}

func (e arrivedEvent) order() int              { return e.number }
func (e arrivedEvent) position() int           { return e.place }
func (e arrivedEvent) startBytes() int         { return e.start }
func (e arrivedEvent) arrivedAt() time.Time    { return e.at }
func (e arrivedEvent) input() history.Payload  { return e.Input }
func (e arrivedEvent) tags() map[string]string { return e.Tags }
func (e arrivedEvent) untaken() history.Untaken {
	return history.Untaken{Name: e.Name, Arrived: e.at, Bytes: len(e.Input)}
}

// SendEvent decides to send an event to another instance.
func (h *Handle) SendEvent(event *history.EventSent) {
	if h.checkUse("send an event"); !h.x.unwinding {
		h.makeRoom(event)
		h.decide(event)
	}
}

// StartAndSend is [Handle.SendEvent] with a start for the case that the receiver has no open run.
func (h *Handle) StartAndSend(child *history.SubOrchestrationInstanceCreated, event *history.EventSent) {
	if h.checkUse("send an event"); h.x.unwinding {
		return
	}
	h.x.rules.Patched(patches.StartsAndSends) // stored histories have this marker
	child.Detached = true
	h.x.prepare(child)
	event.Instance = child.Instance
	h.x.notes.with = child
	defer func() { h.x.notes.with = nil }()
	h.makeRoom(event)
	h.decide(event)
}

// Receive waits for the next external event of a name. This is not a decision: the order
// of events and waits determines which wait gets which event. The callback runs as in
// [Handle.Schedule], even if the event has arrived before.
func (ib *Inbox) Receive(name string, settled func(*Promise)) *Promise {
	ib.x.handle.checkUse("wait for an event")
	p := &Promise{kind: eventPromise, settled: settled, waitsBefore: ib.x.waits}
	if !ib.x.unwinding {
		q := ib.events.queue(history.EventName(name))
		q.name = name
		ib.receive(q, p)
	}
	return p
}

// raise handles an external event that arrived.
func (ib *Inbox) raise(b *history.EventRaised, at time.Time, startBytes int) {
	name := history.EventName(b.Name)
	e := arrivedEvent{b, at, ib.events.total, ib.x.position, ib.overtaken.rank(name, ib.x.position), startBytes}
	ib.events.total++
	ib.deliver(ib.events.queue(name), e)
}

// noteTraced records that the code is about to see the event of a promise, if the event
// has a trace.
func (ib *Inbox) noteTraced(p *Promise) {
	if e := p.got.(arrivedEvent); e.Trace.Parent != "" {
		ib.traced = append(ib.traced, history.TakenEvent{Number: e.number, Name: e.Name, Arrived: e.at, Trace: e.Trace})
	}
}

// unreadEvents returns [history.Episode].Unread, OldestUnread and Left.
func (ib *Inbox) unreadEvents() (int, []history.Untaken, *history.LeftEvents) {
	if ib.x.ended {
		return 0, nil, nil
	}
	listed := min(len(ib.events.unread), history.MaxUntaken)
	var got []arrival
	for _, promises := range [][]*Promise{ib.events.unread[:listed], ib.x.settled} {
		for _, p := range promises {
			if p.kind == eventPromise {
				got = append(got, p.got)
			}
		}
	}
	slices.SortFunc(got, byOrder)
	unread, kept := len(got)+len(ib.events.unread)-listed, ib.events.kept
	if unread+len(kept) == 0 {
		return 0, nil, nil
	}
	var oldest []history.EventNumber
	for _, a := range slices.Concat(got, kept[:min(len(kept), history.MaxUntaken)]) {
		oldest = append(oldest, history.EventNumber(a.order()))
	}
	slices.Sort(oldest)
	return unread, untaken(got), &history.LeftEvents{Count: unread + len(kept), Oldest: oldest[:min(len(oldest), history.MaxUntaken)]}
}

// unseenEvents returns the events that the code has not seen at its end. arrived are those of the last episode.
func (ib *Inbox) unseenEvents(arrived []history.Event) []arrival {
	return append(ib.unseen(&ib.events), ib.eventsBehindEnd(arrived)...)
}

// eventsBehindEnd returns the events that the last episode records, but has not applied.
func (ib *Inbox) eventsBehindEnd(arrived []history.Event) (left []arrival) {
	for _, e := range arrived[ib.x.applied:ib.eventsStayFrom(arrived)] {
		if b, ok := e.Body.(*history.EventRaised); ok {
			left = append(left, arrivedEvent{EventRaised: b, at: e.Time, start: ib.startBytes(e)})
		}
	}
	return left
}

// carriedEvents returns the events that the next execution gets.
func (ib *Inbox) carriedEvents(arrived []history.Event) []*history.EventRaised {
	out := []*history.EventRaised{}
	for _, a := range ib.unseenEvents(arrived) {
		out = append(out, a.(arrivedEvent).EventRaised)
	}
	return out
}

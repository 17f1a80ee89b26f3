package leader

import (
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// tentativeStarts holds the starts of clients until the owner of their queue has answered. So a start that is
// acknowledged stands in line. Only the ask is committed meanwhile. With the answer, the request is carried out anew,
// so all rules of a start apply at that moment. A new leader finds no request for the answer, and releases the ticket.
type tentativeStarts struct {
	waiting map[api.InstanceRef]*tentativeStart
	bytes   int
	byLane  map[*outLane]int // the bytes by the partition whose answer they wait for
}

// tentativeStart is a start that has asked. Later starts of the instance wait behind it: if it succeeds, they find an
// instance, and need no place.
type tentativeStart struct {
	loop     *loop
	lane     *outLane
	ticket   history.Ticket
	queue    *history.QueueEntry
	requests []*request // the first one has asked
	bytes    int
}

const (
	// maxTentativeBytes bounds the starts that wait for one partition, so that its outage holds up no others.
	// maxAllTentativeBytes bounds all. The last start may exceed them.
	maxTentativeBytes    = 4 << 20
	maxAllTentativeBytes = 4 * maxTentativeBytes
	// tentativeOverhead is what such a start takes besides its input and its tags.
	tentativeOverhead = 1 << 10
)

// ask lets a start wait for the answer of its queue.
func (ts *tentativeStarts) ask(l *loop, q *request, r *startCommand, in *loadedInstance) error {
	t, lane := ts.waiting[in.ref], l.lanes.laneToOwner(in.ref.Hub, r.Queue.Queue)
	if t != nil {
		lane = t.lane
	}
	if ts.byLane[lane] >= maxTentativeBytes || ts.bytes >= maxAllTentativeBytes {
		q.done <- outcome{err: overloaded("too many starts wait for the answers of their queues", 0)}
		return nil
	}
	if t == nil {
		t = &tentativeStart{loop: l, lane: lane, queue: r.Queue, ticket: history.Ticket{Run: ticketRun(q, r), Number: l.lanes.lastTicket(in.ref.Hub, r.Queue.Queue) + 1}}
		ask := &history.QueueMessage{Op: history.QueueAsk, Entry: *r.Queue, Ticket: t.ticket, MayRefuse: !r.replacesQueued(in), Tentative: true, Prepared: r.Prepared,
			Orchestrator: history.QueueGroup(r.Name)}
		if r.ScheduledStart.After(l.now) {
			t.ticket.Run = r.Execution
			ask.Op, ask.Ticket, ask.Age = history.QueueBook, t.ticket, partition.StartAge(r.ScheduledStart)
		}
		if err := l.lanes.send([]partition.OutboxMessage{partition.MessageToQueue(in.addr, ask, l.now)}); err != nil {
			return err
		}
		if ts.waiting == nil {
			ts.waiting, ts.byLane = make(map[api.InstanceRef]*tentativeStart), make(map[*outLane]int)
		}
		ts.waiting[in.ref] = t
	}
	bytes := tentativeOverhead + len(r.Input) + history.TagBytes(r.Tags)
	t.requests, t.bytes = append(t.requests, q), t.bytes+bytes
	ts.bytes += bytes
	ts.byLane[lane] += bytes
	return nil
}

// answer carries out the starts that wait for a message of an owner, if there are any.
func (ts *tentativeStarts) answer(ref api.InstanceRef, m *history.QueueMessage) error {
	t := ts.waiting[ref]
	if t == nil || t.ticket != m.Ticket || t.queue.Queue != m.Entry.Queue {
		return nil
	}
	delete(ts.waiting, ref)
	ts.bytes -= t.bytes
	ts.byLane[t.lane] -= t.bytes
	for i, q := range t.requests {
		r := q.command.(*startCommand)
		if i == 0 || m.Op == history.QueueRefuse && !r.ScheduledStart.After(t.loop.now) && r.Queue.Queue == t.queue.Queue && r.Queue.Key == t.queue.Key && r.Queue.Limits == nil == (t.queue.Limits == nil) {
			answered := *r // the answer is only for this leader, also if the request is sent again
			answered.answer, q.command = m, &answered
		}
		if err := q.handle(t.loop); err != nil {
			return err
		}
	}
	return nil
}

// admit reports whether a start into a queue can create its instance now. If not, it answers the request, or lets it
// wait.
func (r *startCommand) admit(l *loop, q *request, in *loadedInstance) (bool, error) {
	switch {
	case r.answer != nil && r.answer.Op == history.QueueRefuse:
		l.answers.conclude(q, api.StartAnswer{}, refusalOf(r.answer.Failure))
		return false, nil
	case r.answer != nil:
		return true, nil
	case r.ScheduledStart.After(l.now) && partition.StartAge(r.ScheduledStart) == 0:
		return true, nil
	case l.lanes.outstanding(l.lanes.laneToOwner(in.ref.Hub, r.Queue.Queue)) >= int64(l.cfg.Limits.LaneMessages):
		q.done <- outcome{err: overloaded(fmt.Sprintf("too many messages have not reached the owner of queue %q yet", r.Queue.Queue), 0)}
		return false, nil
	}
	return false, l.instances.tentative.ask(l, q, r, in)
}

// replacesQueued reports whether the start replaces a run that its key counts. It adds no run, so it is not refused.
// It must displace nobody before the other one is released.
func (r *startCommand) replacesQueued(in *loadedInstance) bool {
	if r.Queue == nil || in.record == nil {
		return false
	}
	p := in.record.Place
	return p != nil && p.State != partition.PlaceNone && p.Entry.Queue == r.Queue.Queue && p.Entry.Key == r.Queue.Key
}

// ticketRun names a start for the owner. The repetitions of a request have different execution IDs, and the same name.
// So after a failover, a repetition takes over the ticket of the first try, and is not refused because of it.
func ticketRun(q *request, r *startCommand) history.ExecutionID {
	if q.identity.ID == "" {
		return r.Execution
	}
	return history.ChildExecution(history.ExecutionID(fmt.Sprint(q.identity.ID, ":", q.identity.Sent.UnixNano())), 0)
}

// refusalOf returns the error for the failure with which an owner has refused a start.
func refusalOf(f *history.Failure) error {
	if f.Type == history.FailureNoQueue {
		return fmt.Errorf("%w: %s", api.ErrNoQueue, f.Message)
	}
	return fmt.Errorf("%w: %s", api.ErrQueueFull, f.Message)
}

package leader

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// entityInbox holds the messages of an entity in memory, except those of a run. They are in two
// queues, so that the leader need not look at messages that wait for the end of a critical
// section. A nil entityInbox belongs to an orchestration and has no messages.
type entityInbox struct {
	// queue holds operations and lock requests in the order in which they came.
	queue []*message
	// section holds the operations of the critical section that holds the entity, or of the
	// last one. They run before anything in queue.
	section []*message
	// requests holds the lock requests in queue.
	requests map[holder]*message
	waiting  int // messages in both queues
	bytes    int // their payload
	// unstored holds the messages that are not stored, in the order in which they came. Those
	// that are done are skipped.
	unstored []*message
	// previous is the record of the last execution, if the entry that ended it is not applied yet.
	previous *partition.Record
	// waitedSince is when the wait began of the last operation that has failed for lack of code. It is zero
	// if the queues have been empty since then.
	waitedSince time.Time
}

// holder names a critical section that holds an entity or asks for it.
type holder struct {
	instance  history.InstanceID
	execution history.ExecutionID
	taskID    int32
}

func holderOf(p *history.ParentInstance) holder { return holder{p.Instance, p.Execution, p.TaskID} }

// load fills the queues with the stored messages, and behind them those that are not stored.
func (e *entityInbox) load(r *partition.Record, stored []*message) {
	e.queue, e.section, e.requests, e.waiting, e.bytes = nil, nil, nil, 0, 0
	for _, m := range stored {
		e.add(r, m)
	}
	for _, m := range e.unstored {
		if !m.done {
			e.add(r, m)
		}
	}
}

// unload drops all messages. They must be stored.
func (e *entityInbox) unload() {
	if e != nil {
		*e = entityInbox{previous: e.previous}
	}
}

// add puts a message at the end of its queue.
func (e *entityInbox) add(r *partition.Record, m *message) {
	e.waiting++
	e.bytes += m.PayloadBytes()
	if ofSection(r, m.Event.Body) {
		e.section = append(e.section, m)
		return
	}
	if request, ok := m.Event.Body.(*history.EntityLockRequested); ok {
		if e.requests == nil {
			e.requests = make(map[holder]*message)
		}
		e.requests[holderOf(request.Holder)] = m
	}
	e.queue = append(e.queue, m)
}

// ofSection reports whether a message comes from the critical section that holds the entity, or
// from the last one. Operations of a section arrive only while it holds the entity. So if the
// entity is not locked, those that are left are from the last section.
func ofSection(r *partition.Record, body history.Body) bool {
	by := r.Entity.LockedBy
	switch b := body.(type) {
	case *history.EntityOperationCalled:
		if by == nil {
			return b.Section != history.NoID
		}
		return b.Caller != nil && b.Caller.Instance == by.Instance && b.Caller.Execution == by.Execution && b.Section == by.TaskID
	case *history.EntityUnlockSent:
		return r.Entity.IsHolder(b.Holder)
	}
	return false
}

// addUnstored notes a message that is stored if no run takes it soon.
func (e *entityInbox) addUnstored(m *message, now time.Duration) {
	m.since = now
	e.unstored = append(e.unstored, m)
}

// ready reports whether the entity can take a message now.
func (e *entityInbox) ready(r *partition.Record) bool { return len(*e.activeQueue(r)) > 0 }

// activeQueue returns the queue from which the entity takes messages now. The first message in
// it is not done.
func (e *entityInbox) activeQueue(r *partition.Record) *[]*message {
	e.dropDone(&e.section)
	if r.Entity.LockedBy != nil || len(e.section) > 0 {
		return &e.section
	}
	e.dropDone(&e.queue)
	return &e.queue
}

// dropDone removes messages that are done from the front of a queue.
func (e *entityInbox) dropDone(q *[]*message) {
	for len(*q) > 0 && (*q)[0].done {
		popFront(q)
	}
}

// popFront removes the first message from a queue.
func popFront(q *[]*message) {
	(*q)[0] = nil
	*q = (*q)[1:]
	if len(*q) == 0 {
		*q = nil
	}
}

// take removes the first message from a queue.
func (e *entityInbox) take(q *[]*message) *message {
	m := (*q)[0]
	popFront(q)
	e.waiting--
	e.bytes -= m.PayloadBytes()
	if request, ok := m.Event.Body.(*history.EntityLockRequested); ok {
		delete(e.requests, holderOf(request.Holder))
	}
	return m
}

// maxRunOperations and messageBytes bound the operations in one run of an entity.
const maxRunOperations = 64

// takeOperations takes the operations of the next run: at least one, and at most the given
// number.
func (e *entityInbox) takeOperations(r *partition.Record, atMost int) (all []*message) {
	q := e.activeQueue(r)
	for sum := 0; len(*q) > 0 && len(all) < atMost; {
		m := (*q)[0]
		if !m.done && !isOperation(m) {
			break
		}
		if sum += m.PayloadBytes(); len(all) > 0 && sum > messageBytes {
			break
		}
		if m.done {
			popFront(q)
			continue
		}
		if len(all) > 0 && (isDelete(m) || isDelete(all[0])) {
			break
		}
		all = append(all, e.take(q))
	}
	return all
}

// isDelete reports whether an operation has the name that deletes an entity in all SDKs. It runs alone, because a worker
// of these only tells the state after its last operation.
func isDelete(m *message) bool {
	switch b := m.Event.Body.(type) {
	case *history.EntityOperationSignaled:
		return strings.EqualFold(b.Operation, "delete")
	case *history.EntityOperationCalled:
		return strings.EqualFold(b.Operation, "delete")
	}
	return false
}

// takeOwnTimers removes the timers of the entity that are due, and wait behind other operations.
func (e *entityInbox) takeOwnTimers() (due []*partition.InboxMessage) {
	for _, m := range e.queue {
		if !m.done && partition.IsOwnTimer(m.Event.Body) {
			m.done, due = true, append(due, &m.InboxMessage)
			e.waiting--
			e.bytes -= m.PayloadBytes()
		}
	}
	return due
}

func isOperation(m *message) bool {
	switch m.Event.Body.(type) {
	case *history.EntityOperationSignaled, *history.EntityOperationCalled:
		return true
	}
	return false
}

// putBack puts operations that did not run back to the front of their queue.
func (e *entityInbox) putBack(r *partition.Record, all []*message) {
	if len(all) == 0 {
		return
	}
	q := e.activeQueue(r)
	*q = append(all[:len(all):len(all)], *q...)
	e.waiting += len(all)
	omitPayloads(all)
	for _, m := range all {
		e.bytes += m.PayloadBytes()
	}
}

// unstoredMessages returns the messages that are not stored.
func (e *entityInbox) unstoredMessages() (all []*message) {
	for _, m := range e.unstored {
		if !m.done {
			all = append(all, m)
		}
	}
	return all
}

// markStored notes that all messages are stored now.
func (e *entityInbox) markStored(in *loadedInstance) {
	if e == nil {
		return
	}
	for _, m := range e.unstored {
		if !m.done && (in.job == nil || !slices.Contains(in.job.messages, m)) {
			m.OmitPayload()
		}
	}
	e.unstored = nil
	if !in.inboxLoaded {
		e.unload()
	}
}

// busy reports whether the entity has to stay in memory, because some of its messages are not
// stored.
func (e *entityInbox) busy(r *partition.Record) bool {
	return e != nil && r != nil && e.hasUnstored()
}

// hasUnstored reports whether there are messages that are not stored. Then the first in
// unstored is the oldest of them.
func (e *entityInbox) hasUnstored() bool {
	e.dropDone(&e.unstored)
	return len(e.unstored) > 0
}

// backlog is what waits for an entity: messages that no run has taken, and scheduled operations.
type backlog struct {
	operations int64 // and lock requests
	bytes      int64 // their payload
}

func (b backlog) String() string {
	return fmt.Sprintf("%d operations of %d bytes", b.operations, b.bytes)
}

// backlogOf returns the backlog of an entity, including the operations that run now.
func backlogOf(in *loadedInstance) (b backlog) {
	if in.record == nil {
		return b
	}
	b.operations, b.bytes = int64(in.entity.waiting)+in.record.Entity.Scheduled, int64(in.entity.bytes)+in.record.ScheduledBytes
	if !in.inboxLoaded {
		b.operations += in.record.Stored
		b.bytes += in.record.StoredBytes
	}
	if in.job != nil {
		b.operations += int64(len(in.job.messages))
		for _, m := range in.job.messages {
			b.bytes += int64(m.PayloadBytes())
		}
	}
	return b
}

package workers

import (
	"cmp"
	"slices"
	"time"
)

// Python and Java run steps and activities in one queue, so an item that was sent may not have begun. The protocol
// does not tell. But they begin their items in order, so the order of the answers shows which ones may still wait.

// backlog is what a worker has got, and what its answers say about that. The pool's mutex guards it.
type backlog struct {
	sent, newestAnswered uint64    // numbers of items; they count from 1
	moved                time.Time // when it last answered anything, also too late
	activities           []*lease  // those without an answer, in the order in which they were sent
	operations           []*lease  // likewise
	// width is the most items that it has been seen to run at a time; 0 while it has answered in order.
	width int
	// queues is set if activities have waited in it, or if its SDK is known for that.
	queues bool
}

// add notes that an item is sent.
func (b *backlog) add(le *lease) {
	b.sent++
	le.number = b.sent
	if le.activity != nil {
		b.activities = append(b.activities, le)
	} else if le.mayAct() {
		b.operations = append(b.operations, le)
	}
}

// remove notes that nothing waits behind an item any more.
func (b *backlog) remove(le *lease) {
	if le.activity != nil {
		b.activities = without(b.activities, le)
	} else if le.mayAct() {
		b.operations = without(b.operations, le)
	}
}

// answered notes the answer to an item.
func (b *backlog) answered(le *lease, now time.Time) {
	if ahead := b.ahead(le); ahead > 0 {
		b.width = max(b.width, ahead+1)
	}
	b.newestAnswered, b.moved = max(b.newestAnswered, le.number), now
}

// ahead counts the activities without an answer that the worker has got before an item.
func (b *backlog) ahead(le *lease) int { return sentBefore(le, b.activities) }

func sentBefore(le *lease, sent []*lease) int {
	if !le.sent {
		return len(sent)
	}
	n, _ := slices.BinarySearchFunc(sent, le.number, func(a *lease, number uint64) int { return cmp.Compare(a.number, number) })
	return n
}

// overtaken reports whether the worker has answered a later item. Then it has begun this one.
func (b *backlog) overtaken(le *lease) bool { return le.sent && le.number < b.newestAnswered }

// mayWait reports whether an item may still wait behind activities.
func (b *backlog) mayWait(le *lease) bool { return !b.overtaken(le) && b.ahead(le) >= max(b.width, 1) }

// hasBegun reports whether a worker has shown that an attempt does not wait in its queue. Each activity and operation
// holds a thread until it is answered, also after its timeout. Until the first answer or heartbeat, the items of an
// earlier stream may hold all threads. Call with the pool's mutex held.
func (l *link) hasBegun(le *lease) bool {
	b := &l.backlog
	return le.sent && (l.window.pace == concurrentPace || le.number <= b.newestAnswered ||
		b.newestAnswered > 0 && b.ahead(le)+sentBefore(le, b.operations) < max(b.width, 1))
}

// heldStep returns the first step or run of operations that has been behind activities for longer than such items
// take; nil if there is none. It shows that the worker has one queue. Call with the pool's mutex held.
func (l *link) heldStep(now time.Time) (first *lease) {
	for le := range l.leases {
		if le.activity == nil && le.sent && now.Sub(le.began) > stallTime && l.backlog.mayWait(le) && (first == nil || le.number < first.number) {
			first = le
		}
	}
	return first
}

// waits reports whether an item may wait, and the worker has shown a queue. held is [link.heldStep].
// Call with the pool's mutex held.
func (l *link) waits(le, held *lease) bool {
	b := &l.backlog
	return b.mayWait(le) && (b.queues && b.width == 0 || held != nil && (!le.sent || le.number >= held.number))
}

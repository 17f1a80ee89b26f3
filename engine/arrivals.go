package engine

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// arrivals has what arrives by name and is received by the code: either the external events
// or the updates.
type arrivals struct {
	queues    map[string]*queue
	total     int       // how many arrived so far
	kept      []arrival // those that wait to be received, in arrival order
	keptBytes int64     // their payload, with their starts
	piles     piles
	// unread has the promises whose callbacks have run, while the code has not looked at what
	// they received; see [Inbox.Read]. They are in arrival order.
	unread      []*Promise
	unreadBytes int64 // like keptBytes
	// awaited are the queues that have waits. There may be many queues without one.
	awaited      map[*queue]struct{}
	cachedNames  []string // the last result of awaitedNames
	namesChanged bool     // whether cachedNames is outdated
}

// queue has what arrived under one name, or the waits for it. It never has both.
type queue struct {
	arrivals    *arrivals
	key         string
	name        string // as the newest wait spelled it
	arrived     []arrival
	weight      int64 // of arrived; see [messageWeight]
	waiting     []*Promise
	undelivered int // how many were given to waits whose callbacks have not run yet
	// check and handle are for updates. Without check, all are accepted. Without handle,
	// they wait to be received.
	check    ReadOnlyHandler
	handle   func(*Update)
	closed   bool      // see [Updates.RemoveHandler]
	deadline time.Time // see [Updates.HandleUpdatesUntil]
}

// arrival is an event or an update that has arrived.
type arrival interface {
	order() int      // its number in arrival order
	position() int   // see [Handle.Position]
	startBytes() int // see [Inbox.startBytes]
	arrivedAt() time.Time
	input() history.Payload
	tags() map[string]string
	untaken() history.Untaken
}

// queue returns the queue with the key, and creates it if there is none.
func (all *arrivals) queue(key string) *queue {
	q := all.queues[key]
	if q == nil {
		if all.queues == nil {
			all.queues = make(map[string]*queue)
		}
		q = &queue{arrivals: all, key: key}
		all.queues[key] = q
	}
	return q
}

// awaitedNames returns the names that have waits, sorted.
func (all *arrivals) awaitedNames() []string {
	if all.namesChanged {
		all.namesChanged = false
		all.cachedNames = nil
		for q := range all.awaited {
			all.cachedNames = append(all.cachedNames, q.name)
		}
		slices.Sort(all.cachedNames)
	}
	return all.cachedNames
}

// setWaiting replaces the waits of the queue.
func (q *queue) setWaiting(all []*Promise) {
	q.waiting = all
	q.arrivals.namesChanged = true
	if len(all) == 0 {
		delete(q.arrivals.awaited, q)
		return
	}
	if q.arrivals.awaited == nil {
		q.arrivals.awaited = make(map[*queue]struct{})
	}
	q.arrivals.awaited[q] = struct{}{}
}

// deliver gives what arrived to the handler or to the oldest wait, or keeps it for the
// next wait.
func (ib *Inbox) deliver(q *queue, a arrival) {
	if !ib.handOver(q, a) {
		q.keep(a)
	}
}

// handOver gives what arrived to the handler or to the oldest wait. It returns false if
// there is neither.
func (ib *Inbox) handOver(q *queue, a arrival) bool {
	switch {
	case ib.x.updates.goesToHandler(q, a.arrivedAt()):
		ib.settleWith(ib.x.updates.handlerPromise(q), a)
	case len(q.waiting) > 0:
		p := q.waiting[0]
		q.waiting[0] = nil
		q.setWaiting(q.waiting[1:])
		ib.settleWith(p, a)
	default:
		return false
	}
	return true
}

// settleWith settles a promise with what arrived.
func (ib *Inbox) settleWith(p *Promise, a arrival) {
	p.got, p.Result = a, a.input()
	p.queue.undelivered++
	ib.x.settled = append(ib.x.settled, p)
}

// dropIfEmpty deletes an empty queue of events, because code may use each name only once.
// Queues of updates stay: they are the names that the code accepts.
func (ib *Inbox) dropIfEmpty(q *queue) {
	if q.arrivals == &ib.events && len(q.arrived) == 0 && len(q.waiting) == 0 && q.undelivered == 0 {
		delete(q.arrivals.queues, q.key)
	}
}

// receive gives a wait the oldest arrival of the queue, or lets it wait.
func (ib *Inbox) receive(q *queue, p *Promise) {
	p.queue = q
	if len(q.arrived) == 0 {
		q.setWaiting(append(q.waiting, p))
		return
	}
	ib.settleWith(p, q.takeOldest())
}

// takeOldest removes and returns the oldest arrival of the queue.
func (q *queue) takeOldest() arrival {
	a := q.arrived[0]
	q.arrived[0], q.arrived = nil, q.arrived[1:]
	q.arrivals.drop(a)
	q.count(a, -1)
	return a
}

// remove removes an arrival if the queue has it.
func (q *queue) remove(a arrival) {
	if at, found := slices.BinarySearchFunc(q.arrived, a, byOrder); found {
		q.arrived = slices.Delete(q.arrived, at, at+1)
		q.arrivals.drop(a)
		q.count(a, -1)
	}
}

// cancelReceive ends a wait. If the wait has received something that the code has not
// seen, the next wait of the queue gets that, and hands its own arrival to the one after
// it, and so on. What remains at the end waits in front of the queue.
func (ib *Inbox) cancelReceive(p *Promise) {
	q := p.queue
	if q == nil {
		return // it was never queued
	}
	i := slices.Index(ib.x.settled, p)
	if i < 0 {
		if at := slices.Index(q.waiting, p); at >= 0 {
			q.setWaiting(slices.Delete(q.waiting, at, at+1))
			ib.dropIfEmpty(q)
		}
		return
	}
	ib.x.settled = slices.Delete(ib.x.settled, i, i+1)
	q.undelivered--
	a := p.got
	for _, behind := range ib.x.settled[i:] {
		if behind.queue == q {
			behind.got, a = a, behind.got
			behind.Result = behind.got.input()
		}
	}
	if !ib.handOver(q, a) {
		q.keep(a)
	}
}

// received notes that the callback of a promise runs. Handlers of updates look at once.
func (ib *Inbox) received(p *Promise) {
	q := p.queue
	q.undelivered--
	ib.dropIfEmpty(q)
	if p.forHandler(ib.x) {
		return
	}
	p.unread, q.arrivals.unread = true, slices.Insert(q.arrivals.unread, p.unreadIndex(), p)
	q.arrivals.unreadBytes += int64(len(p.got.input()) + p.got.startBytes())
}

// unreadIndex returns the place of the promise among the unread ones.
func (p *Promise) unreadIndex() int {
	at, _ := slices.BinarySearchFunc(p.queue.arrivals.unread, p, func(a, b *Promise) int { return byOrder(a.got, b.got) })
	return at
}

// dropUnread removes the promise from the unread ones.
func (p *Promise) dropUnread() {
	all, at := p.queue.arrivals, p.unreadIndex()
	p.unread, all.unread = false, slices.Delete(all.unread, at, at+1)
	all.unreadBytes -= int64(len(p.got.input()) + p.got.startBytes())
}

// Read notes that the code looks at what the promise of an event or an update has received.
// What it never looks at goes to the next execution if the instance continues as new. Read
// returns false if the code has looked at it before, or if a query looks.
func (ib *Inbox) Read(p *Promise) bool {
	if ib.x.readOnly || !p.unread { // replay does not repeat queries
		return false
	}
	p.dropUnread()
	if u, ok := p.got.(*Update); ok {
		u.taken = true
	}
	return true
}

// These patches say why an arrival is returned. An execution records each when that happens
// for the first time. Earlier versions lost the arrival.
const (
	LostRace     = patches.LostRace
	CanceledWait = patches.CanceledWait
)

// Return gives back what the promise of an event or an update has received, so that the next
// wait gets it. It returns false, and does nothing, if the code has looked at it. patch is
// [LostRace] or [CanceledWait].
func (ib *Inbox) Return(p *Promise, patch string) bool {
	if !p.unread || !ib.x.rules.Corrected(patch) || ib.x.unwinding {
		return false
	}
	p.dropUnread()
	if u, ok := p.got.(*Update); ok {
		ib.x.updates.open = slices.DeleteFunc(ib.x.updates.open, func(other *Update) bool { return other == u })
	}
	q := p.queue.arrivals.queue(p.queue.key) // the old one may have been dropped
	if !ib.handOver(q, p.got) {
		q.keep(p.got)
	}
	return true
}

// keep keeps an arrival for the next wait, in arrival order.
func (q *queue) keep(a arrival) {
	if isDropped(a) {
		return
	}
	at, _ := slices.BinarySearchFunc(q.arrived, a, byOrder)
	q.arrived = slices.Insert(q.arrived, at, a)
	all := q.arrivals
	at, _ = slices.BinarySearchFunc(all.kept, a, byOrder)
	all.kept = slices.Insert(all.kept, at, a)
	q.count(a, 1)
}

// drop removes an arrival from those that wait. It is usually the oldest one, or nearly.
func (all *arrivals) drop(a arrival) {
	at, _ := slices.BinarySearchFunc(all.kept, a, byOrder)
	copy(all.kept[1:at+1], all.kept[:at])
	all.kept[0] = nil
	all.kept = all.kept[1:]
}

// untaken describes the oldest events and updates that the code has not taken.
func untaken(lists ...[]arrival) []history.Untaken {
	var oldest []history.Untaken
	for _, kept := range lists {
		for _, a := range kept {
			if len(oldest) == history.MaxUntaken {
				return oldest
			}
			oldest = append(oldest, a.untaken())
		}
	}
	return oldest
}

func byOrder(a, b arrival) int { return cmp.Compare(a.order(), b.order()) }

package workers

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// candidate is a worker, with what the leaders on this node have given to it.
type candidate struct {
	history.Worker
	node     context.Context // ends if its node is declared dead
	loseNode context.CancelFunc

	loads    [history.WorkKinds]load
	chosen   uint64    // the directory's choices when it was last chosen
	answered bool      // it has answered an item
	failed   time.Time // when it last left an item without an answer; zero if it has answered one since
	missed   bool      // an item went past it because it had no room
}

// load counts the items of one kind that wait for a worker's answer.
type load struct {
	items, bytes int
	overdue      int       // of the items
	moved        time.Time // when the first one began to wait, or the last one was answered
}

const (
	// A worker is stalled if it has answered nothing for stallTime. Then it gets at most stalledItems, so that
	// it cannot hold up the episodes of others. Up to overdueItems do not count, because only their code may hang.
	stallTime    = time.Second
	stalledItems = 8
	overdueItems = 128
	// maxLoadBytes is the size of the items at which a worker gets no more from this node.
	maxLoadBytes = 128 << 20
	// nearItems is how many more items a worker on this node gets than others, because it saves a call.
	nearItems = 32
	// failurePause is how long others are preferred to a worker that has left an item without an answer.
	failurePause = time.Minute
	// retryPause is how long an instance stays parked that no worker has taken.
	retryPause = 5 * time.Second
)

func newCandidate(w history.Worker) *candidate {
	c := &candidate{Worker: w}
	c.node, c.loseNode = context.WithCancel(context.Background())
	return c
}

func (l load) stalled(now time.Time) bool { return l.items > 0 && now.Sub(l.moved) > stallTime }

func (l load) isFull(now time.Time) bool {
	return l.bytes >= maxLoadBytes || l.stalled(now) && l.items >= stalledItems+min(l.overdue, overdueItems)
}

func (c *candidate) isSlow(kind history.WorkKind, now time.Time) bool {
	return c.loads[kind].stalled(now) || now.Sub(c.failed) < failurePause
}

// choose returns the best worker for an item, among those that were not asked; the caller then calls ended.
// If there is none, busy says whether one wants the item and has no room. A second copy of an item goes only to a
// worker that is answering.
func (d *Directory) choose(it *item, asked []*candidate, isCopy bool) (best *candidate, busy bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, least := time.Now(), 0
	for _, c := range d.byHub[it.Work.Hub] {
		if c.Go != nil || slices.Contains(asked, c) || d.isDrained(c) || !d.cfg.wants(&c.Worker, it.Work) || isCopy && c.isSlow(it.Work.Kind, now) {
			continue
		}
		if c.loads[it.Work.Kind].isFull(now) {
			c.missed, busy = true, true
			continue
		}
		if cost := d.cost(c, it.Work.Kind, now); best == nil || cost < least || cost == least && c.chosen < best.chosen {
			best, least = c, cost
		}
	}
	if best == nil {
		return nil, busy
	}
	d.choices++
	best.chosen = d.choices
	l := &best.loads[it.Work.Kind]
	if l.items == 0 {
		l.moved = now
	}
	l.items, l.bytes = l.items+1, l.bytes+it.bytes()
	return best, false
}

// HasRoom reports whether a leader may start another step of some work. It runs so many, of which some are slow. A
// leader gets as many as the workers take, and the rest waits in its queues. Slow steps do not count while a worker has
// a free place, because their worker may be gone. If no worker would get the step, it may start and find that out.
func (d *Directory) HasRoom(work history.Work, running, slow int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	now, places, takes, free := time.Now(), 0, false, false
	for _, c := range d.byHub[work.Hub] {
		if c.Go != nil || d.isDrained(c) || !d.cfg.wants(&c.Worker, work) {
			continue
		}
		places += c.Limits[work.Kind]
		if l := c.loads[work.Kind]; !l.isFull(now) {
			takes, free = true, free || l.items < c.Limits[work.Kind]
		}
	}
	return places == 0 || takes && running < places || free && running-slow < places || d.cfg.BoundInGo(work)
}

// cost is the load of a worker, in items, with a surcharge for everything that speaks against it.
func (d *Directory) cost(c *candidate, kind history.WorkKind, now time.Time) int {
	l := c.loads[kind]
	switch {
	case c.isSlow(kind, now):
		return l.items + 4*maxItems
	case l.items >= c.Limits[kind]:
		return l.items + 2*maxItems
	case c.Node == string(d.cfg.Self) && (c.answered || l.items == 0):
		return l.items
	}
	return l.items + nearItems
}

// noteOverdue notes that a worker has not answered an item in time.
func (d *Directory) noteOverdue(c *candidate, it *item) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c.loads[it.Work.Kind].overdue++
}

// ended notes that an item does not wait for its worker any more.
func (d *Directory) ended(c *candidate, it *item, r reply, overdue bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := &c.loads[it.Work.Kind]
	l.items, l.bytes = l.items-1, l.bytes-it.bytes()
	if overdue {
		l.overdue--
	}
	switch {
	case r.answer != nil:
		c.answered, c.failed, l.moved = true, time.Time{}, time.Now()
	case r.Refusal != "" || overdue:
		c.failed = time.Now()
	}
	if c.missed && r.answer != nil {
		c.missed = false
		chans.Signal(d.recovered)
	}
}

// retryPostponed has the leaders try instances again that no worker has taken.
func (d *Directory) retryPostponed() {
	for {
		select {
		case <-d.cfg.Ctx.Done():
			return
		case <-d.postponed:
		}
		select {
		case <-d.cfg.Ctx.Done():
			return
		case <-d.recovered:
		case <-time.After(retryPause):
		}
		d.cfg.Retry()
	}
}

package leader

import (
	"container/heap"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The table of timers has one order for all. If a queue has more due timers than its pace allows, the leader
// sets them aside and reads on, so that the timers of others fire in time.

// lateTimers are the timers of a queue that are due, and wait for their turn in the order of their keys.
type lateTimers struct {
	first []loadedTimer
	// rest is the key from which on the others are only in the state, up to [timers].lastFired. Empty:
	// there are no others.
	rest  string
	since time.Duration // there have been some since then, by the loop's uptime
}

func (l *lateTimers) exist() bool { return len(l.first) > 0 || l.rest != "" }

// queueOf returns the queue of a timer's instance. It does not load the instance, whose turn may be far off.
func (ts *timers) queueOf(t partition.Timer) (q *turnQueue, err error) {
	var r *partition.Record
	if in := ts.instances.loaded[api.InstanceRef{Hub: t.Address.Hub, ID: t.Address.ID}]; in != nil {
		r = in.record
	} else if r, err = partition.ReadRecord(&ts.state, t.Address); err != nil {
		return nil, err
	}
	name := ""
	if r != nil {
		name = r.Name
	}
	return ts.instances.runnable.queueOf(t.Address.Hub, name), nil
}

// mayFire reports whether a queue takes another timer now.
func (ts *timers) mayFire(q *turnQueue) bool {
	return !ts.hasEnoughWoken(q) && ts.instances.runnable.pace.allows(q, timerWork)
}

// hasEnoughWoken reports whether earlier timers have given a queue enough to do. Other instances in the queue
// do not count: they could keep its timers waiting for ever.
func (ts *timers) hasEnoughWoken(q *turnQueue) bool {
	return q.woken >= min(ts.cfg.Limits.Episodes+ts.instances.runnable.pace.allowance, ts.cfg.Limits.Runnable)
}

// setAside adds a timer to the late ones of its queue. overdue is set if timers with greater keys were popped
// before it. Then the rest cannot begin with it, because these would be read again.
func (ts *timers) setAside(q *turnQueue, t loadedTimer, overdue bool) {
	l := &q.late
	if !l.exist() {
		l.since = ts.uptime
		ts.behind = append(ts.behind, q)
	}
	switch {
	case l.rest != "" && t.key >= l.rest:
	case overdue || len(l.first) < ts.mostLate():
		l.first = append(l.first, t)
	default:
		l.rest = t.key
	}
}

// mostLate returns how many late timers of a queue are in memory.
func (ts *timers) mostLate() int { return max(min(2*rowsPerPage, ts.limit/len(ts.behind)), 1) }

func (ts *timers) mayFireLate(q *turnQueue) bool { return len(q.late.first) > 0 && ts.mayFire(q) }

// fireLate fires up to a page of late timers. The queues take turns.
func (ts *timers) fireLate() error {
	for fired, passed := 0, 0; passed < len(ts.behind) && fired < rowsPerPage && !ts.logBusy(); {
		q := ts.behind[0]
		ts.behind[0], ts.behind = nil, ts.behind[1:]
		if passed++; ts.mayFireLate(q) {
			next := q.late.first[0]
			q.late.first[0], q.late.first = loadedTimer{}, q.late.first[1:]
			if err := ts.fireIfArmed(q, next); err != nil {
				return err
			}
			fired, passed = fired+1, 0
		}
		if q.late.exist() {
			ts.behind = append(ts.behind, q)
		}
	}
	return nil
}

// nextToRefill returns the queue that should read more of its late timers, or nil. That has to wait while the heap
// has a timer that the reading could find, too.
func (ts *timers) nextToRefill() *turnQueue {
	if ts.nextIsOverdue() {
		return nil
	}
	var next *turnQueue
	for _, q := range ts.behind {
		if q.late.rest != "" && len(q.late.first) <= ts.mostLate()/2 && (next == nil || q.refilled < next.refilled) {
			next = q
		}
	}
	return next
}

// refill reads a page of timers for one queue. All queues whose rest begins within the page take theirs.
func (ts *timers) refill() error {
	first := ts.nextToRefill()
	if first == nil {
		return nil
	}
	ts.refills++
	first.refilled = ts.refills
	from := first.late.rest
	takers, hubs := make(map[*turnQueue]bool), make(map[history.TaskHub]bool)
	for _, q := range ts.behind {
		if q.late.rest >= from {
			takers[q], hubs[q.queueName.hub] = true, true
		}
	}
	next, err := ts.state.Page([]byte(from), []byte(ts.lastFired+"\x00"), func(key, _ []byte) (bool, error) {
		t, err := partition.ParseTimer(key)
		if err != nil || !hubs[t.Address.Hub] {
			return true, err
		}
		q, err := ts.queueOf(t)
		switch {
		case err != nil || !takers[q] || string(key) < q.late.rest:
		case len(q.late.first) < ts.mostLate():
			q.late.first = append(q.late.first, loadedTimer{string(key), t})
		default:
			q.late.rest = string(key)
			delete(takers, q)
		}
		return len(takers) > 0, err
	})
	if err != nil {
		return err
	}
	for q := range takers {
		if next == nil || q.late.rest < string(next) {
			q.late.rest = string(next)
		}
	}
	ts.behind = slices.DeleteFunc(ts.behind, func(q *turnQueue) bool { return !q.late.exist() })
	return nil
}

// shortTimer is the longest timer that can overtake others.
const shortTimer = 10 * time.Second

// noteShort remembers a short timer that was armed while there are many others. If hundreds of thousands become
// due before it, even setting them aside takes seconds.
func (ts *timers) noteShort(t partition.Timer) {
	few := ts.allLoaded && len(ts.heap) < ts.limit
	if few || len(ts.short) >= ts.limit || t.Due.Sub(ts.now) > shortTimer {
		return
	}
	in := ts.instances.loaded[api.InstanceRef{Hub: t.Address.Hub, ID: t.Address.ID}]
	if in != nil && in.record != nil && !ts.instances.runnable.queueOf(in.ref.Hub, in.record.Name).late.exist() {
		heap.Push(&ts.short, loadedTimer{string(t.Key()), t})
	}
}

// shortWaits reports whether the first short timer waits for the next round.
func (ts *timers) shortWaits() bool {
	return ts.shortWaitsIn != nil && !ts.instances.runnable.pace.allows(ts.shortWaitsIn, timerWork)
}

// fireShort fires the short timers that are due, if the heap has not come that far. The heap gets them
// later in any case.
func (ts *timers) fireShort() error {
	if ts.shortWaits() {
		return nil
	}
	ts.shortWaitsIn = nil
	for n := 0; n < rowsPerPage && len(ts.short) > 0 && !ts.short[0].timer.Due.After(ts.now) && !ts.logBusy(); n++ {
		if next := ts.short[0]; next.key > ts.lastFired {
			q, err := ts.queueOf(next.timer)
			switch {
			case err != nil:
				return err
			case q.late.exist() || ts.hasEnoughWoken(q):
			case !ts.mayFire(q):
				ts.shortWaitsIn = q
				return nil
			default:
				if err := ts.overtake(q, next); err != nil {
					return err
				}
			}
		}
		heap.Pop(&ts.short)
	}
	return nil
}

// overtake fires a timer before the heap does, unless its instance has an earlier one.
func (ts *timers) overtake(q *turnQueue, t loadedTimer) error {
	in, err := ts.instances.load(api.InstanceRef{Hub: t.timer.Address.Hub, ID: t.timer.Address.ID})
	if err != nil || in.record == nil || in.entity != nil || in.record.Limited > 0 || in.record.Timers > maxCauses {
		return err
	}
	first := true
	err = partition.ReadTimers(&ts.state, in.addr, func(id int32, due time.Time) bool {
		first = string(partition.Timer{Due: due, Address: in.addr, Kind: partition.UserTimer, ID: id}.Key()) >= t.key
		return first
	})
	if err != nil || !first {
		return err
	}
	if err := ts.fireIfArmed(q, t); err != nil || t.timer.Kind != partition.UserTimer || in.record.Status.Ended() {
		return err
	}
	// That deletes the row, so the timer does not fire again. For the other kinds, a second time does no harm.
	if err := ts.instances.store(in); err != nil {
		return err
	}
	return ts.proposeIfFull()
}

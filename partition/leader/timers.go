package leader

import (
	"container/heap"
	"slices"
	"sort"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// timers holds the next timers of the partition in memory; the others are only in the state.
// Keys of timers are in the order in which the timers are due.
type timers struct {
	*base
	instances  *instances
	entities   *entities
	activities *activities

	graces graces

	heap timerHeap
	// The heap has every timer whose key is at most loadedThrough and that was not fired. If
	// allLoaded is set, it has every timer.
	loadedThrough string
	allLoaded     bool
	// lastFired is the greatest key that was fired or set aside. loadedThrough never falls below it: the
	// row of a fired timer stays until its effects are written, and would be read again.
	lastFired string
	limit     int // timers to read at a time
	shrinkAt  int // size at which the heap shrinks; 0: four times limit

	// These belong to latetimers.go.
	behind       []*turnQueue // have late timers; the next one first
	refills      uint64       // how many pages of late timers were read
	short        timerHeap    // copies of timers that may overtake
	shortWaitsIn *turnQueue   // the queue of the first short timer, if its pace has held that back
}

type loadedTimer struct {
	key   string
	timer partition.Timer
}

type timerHeap []loadedTimer

func (h timerHeap) Len() int { return len(h) }

func (h timerHeap) Less(i, j int) bool { return h[i].key < h[j].key }

func (h timerHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *timerHeap) Push(x any) { *h = append(*h, x.(loadedTimer)) }

func (h *timerHeap) Pop() any {
	old := *h
	last := old[len(old)-1]
	old[len(old)-1] = loadedTimer{}
	*h = old[:len(old)-1]
	return last
}

// addAll takes timers that were armed.
func (ts *timers) addAll(armed []partition.Timer) {
	for _, t := range armed {
		ts.add(t)
	}
}

// add takes a timer that was armed.
func (ts *timers) add(t partition.Timer) {
	ts.noteShort(t)
	ts.noteArmed(t)
	ts.watch(t)
	ts.push(t)
}

// push puts a timer into the heap. If it is due later than those in memory, it is read from
// the state later.
func (ts *timers) push(t partition.Timer) {
	key := string(t.Key())
	if !ts.allLoaded && key > ts.loadedThrough {
		return
	}
	heap.Push(&ts.heap, loadedTimer{key, t})
	if len(ts.heap) > max(4*ts.limit, ts.shrinkAt) {
		ts.shrink()
	}
}

// shrink drops the timers that are due last. It keeps every timer that is due before one that
// was fired.
func (ts *timers) shrink() {
	sort.Sort(ts.heap) // a sorted slice is a heap
	keep := ts.limit
	for keep < len(ts.heap) && ts.heap[keep].key <= ts.lastFired {
		keep++
	}
	if keep > 2*ts.limit {
		ts.shrinkAt = 2 * keep // many are due, and will soon be gone
	} else {
		ts.shrinkAt = 0
	}
	if keep == len(ts.heap) {
		return
	}
	clear(ts.heap[keep:])
	ts.heap = ts.heap[:keep]
	ts.allLoaded, ts.loadedThrough = false, max(ts.heap[keep-1].key, ts.lastFired)
}

// due returns when the next timer fires. The wall clock may jump in the meantime, so the
// loop looks at it once a second.
func (ts *timers) due() time.Duration {
	if slices.ContainsFunc(ts.behind, ts.mayFireLate) || ts.nextToRefill() != nil {
		return atOnce
	}
	at := never
	if len(ts.short) > 0 && !ts.shortWaits() {
		at = ts.dueOf(ts.short[0])
	}
	switch {
	case !ts.mayPop():
		return at
	case len(ts.heap) == 0:
		return min(at, dueIf(!ts.allLoaded))
	}
	return min(at, ts.dueOf(ts.heap[0]))
}

func (ts *timers) dueOf(t loadedTimer) time.Duration {
	return ts.uptime + min(t.timer.Due.Sub(ts.now), ts.sleeper.Stretch(time.Second))
}

// mayPop reports whether there is room to set another timer aside.
func (ts *timers) mayPop() bool { return len(ts.behind) < ts.limit || ts.nextIsOverdue() }

// nextIsOverdue reports whether the first timer of the heap was armed after a later one had been popped.
func (ts *timers) nextIsOverdue() bool { return len(ts.heap) > 0 && ts.heap[0].key <= ts.lastFired }

// fireDue fires timers that are due. Each of its parts handles one page at most, so the loop takes inputs in between.
func (ts *timers) fireDue() error {
	for _, part := range [...]func() error{ts.refill, ts.fireLate, ts.popDue, ts.fireShort} {
		if err := part(); err != nil {
			return err
		}
	}
	return nil
}

// popDue fires the next timers of the heap, or sets them aside.
func (ts *timers) popDue() error {
	for n := 0; n < rowsPerPage && ts.mayPop() && !ts.logBusy(); n++ {
		if err := ts.fill(&ts.state, ts.cfg.Partition); err != nil {
			return err
		}
		if len(ts.heap) == 0 || ts.heap[0].timer.Due.After(ts.now) {
			return nil
		}
		overdue := ts.nextIsOverdue()
		next := ts.pop()
		q, err := ts.queueOf(next.timer)
		if err != nil {
			return err
		}
		if q.late.exist() || !ts.mayFire(q) {
			ts.setAside(q, next, overdue)
		} else if err := ts.fireIfArmed(q, next); err != nil {
			return err
		}
	}
	return nil
}

// fireIfArmed fires a timer of a queue, unless it was canceled.
func (ts *timers) fireIfArmed(q *turnQueue, t loadedTimer) error {
	value, err := ts.state.Get([]byte(t.key))
	if err != nil || value == nil {
		return err
	}
	if m := ts.cfg.Meter; m != nil {
		m.Fired(max(ts.now.Sub(t.timer.Due), 0))
	}
	in, err := ts.instances.load(api.InstanceRef{Hub: t.timer.Address.Hub, ID: t.timer.Address.ID})
	if err != nil {
		return err
	}
	if err := ts.fire(in, t.timer); err != nil {
		return err
	}
	ts.instances.runnable.pace.spend(q, timerWork)
	ts.instances.noteWoken(in, q)
	return ts.proposeIfFull()
}

// fill reads the next timers from the state if there are none in memory.
func (ts *timers) fill(r partition.Reader, id uint32) error {
	if ts.allLoaded || len(ts.heap) > 0 {
		return nil
	}
	from, to := partition.TableRange(id, partition.TableTimers)
	if ts.loadedThrough != "" {
		from = append([]byte(ts.loadedThrough), 0)
	}
	err := partition.Scan(r, from, to, func(key, value []byte) (bool, error) {
		t, err := partition.ParseTimer(key)
		if err == nil && (t.Kind == partition.UserTimer || t.Kind == partition.QueueTimer) {
			// A queue's grace from an earlier leader takes its full time: all nodes that knew its functions may be gone.
			if t.Step, err = partition.DecodeAwaited(value); t.Kind == partition.UserTimer {
				ts.watch(t)
			}
		}
		ts.heap = append(ts.heap, loadedTimer{string(key), t}) // sorted, so it is a heap
		return len(ts.heap) < ts.limit, err
	})
	if err != nil {
		return err
	}
	if len(ts.heap) < ts.limit {
		ts.allLoaded = true
	} else {
		ts.loadedThrough = ts.heap[len(ts.heap)-1].key
	}
	return nil
}

// pop removes the timer that is due first. A canceled timer stays in the heap, and a later one may get its key. Their
// one row must fire once.
func (ts *timers) pop() loadedTimer {
	next := heap.Pop(&ts.heap).(loadedTimer)
	for len(ts.heap) > 0 && ts.heap[0].key == next.key {
		heap.Pop(&ts.heap)
	}
	ts.lastFired = max(ts.lastFired, next.key)
	return next
}

// fire acts on a timer. Its row stays until the turn, the message or the result that follows
// is written.
func (ts *timers) fire(in *loadedInstance, t partition.Timer) error {
	switch t.Kind {
	case partition.UserTimer:
		return ts.instances.post(in, newMessage(ts.now, &history.TimerFired{TimerID: t.ID, FireAt: t.Due}))
	case partition.RetryTimer:
		return ts.fireRetry(in, t)
	case partition.OutsideTimer, partition.StartByTimer, partition.CloseByTimer:
		return ts.activities.fireLimit(in, t)
	case partition.StartTimer:
		if in.record == nil || !in.record.StartArmed {
			return nil
		}
		if in.record.Place != nil {
			return ts.instances.delivery.episodes.askForPlace(in, true, true)
		}
		ts.instances.requestTurn(in)
	case partition.PlaceTimer:
		return ts.instances.delivery.episodes.timeOutInQueue(in)
	case partition.QueueTimer:
		return ts.instances.delivery.queueOwners.endGrace(t)
	case partition.SignalTimer:
		return ts.entities.fireSignal(in, t)
	}
	return nil
}

// fireRetry begins the next attempt of an activity.
func (ts *timers) fireRetry(in *loadedInstance, t partition.Timer) error {
	if in.attempts[t.ID] != nil || !ts.activities.recovery.surveyed {
		return nil // before the end of the survey, a node may run it; if none does, it is found then
	}
	row, err := ts.activities.pendingRow(in, t.ID)
	if err != nil || row == nil {
		return err
	}
	return ts.activities.recovery.recover(in.addr, t.ID, row)
}

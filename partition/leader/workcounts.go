package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The loop keeps the counts for [Leader.Workload] that it cannot find in a bounded time. Each change costs one
// look-up, and nothing is stored.

// maxCountedNames is how many keys have a count of their own. As many task hubs get one for their other names.
const maxCountedNames = 1024

// workCount is a number of instances or attempts.
type workCount struct {
	work        history.Work
	options     *history.TaskOptions // of a queue of activities
	usesLimiter bool                 // its activities have limiters
	n           int64
	// since is when the oldest of those that wait began to, as far as it is known. For work that runs, it is when
	// the last one ended.
	since time.Time
}

// workCounts is a bounded map of counts. A task hub's sum is right, even if there are too many names.
type workCounts[K comparable] map[K]*workCount

// find returns the count for a key, or else that of all other names of the task hub, or else that of all other
// task hubs. Only with add does it make a new one; otherwise it may return nil.
func (counts workCounts[K]) find(key K, work history.Work, add bool, keyOf func(history.Work) K) (K, *workCount) {
	for _, limit := range []int{maxCountedNames, 2 * maxCountedNames, -1} {
		if counts[key] == nil && add && (limit < 0 || len(counts) < limit) {
			counts[key] = &workCount{work: work}
		}
		if c := counts[key]; c != nil {
			return key, c
		}
		if limit > maxCountedNames {
			work.Hub = ""
		}
		work.Name, work.Version = "", ""
		key = keyOf(work)
	}
	return key, nil
}

// add counts one more that has waited since a time.
func (counts workCounts[K]) add(key K, work history.Work, since time.Time, keyOf func(history.Work) K) *workCount {
	_, c := counts.find(key, work, true, keyOf)
	if c.n++; c.n == 1 || since.Before(c.since) {
		c.since = since
	}
	return c
}

// remove counts one less.
func (counts workCounts[K]) remove(key K, work history.Work, keyOf func(history.Work) K) {
	if key, c := counts.find(key, work, false, keyOf); c != nil {
		if c.n--; c.n == 0 {
			delete(counts, key)
		}
	}
}

func itself(work history.Work) history.Work { return work }

// countRunning counts a job or an attempt until [base.countEnded].
func (b *base) countRunning(work history.Work) *workCount {
	if b.runningWork == nil {
		b.runningWork = make(workCounts[history.Work])
	}
	_, c := b.runningWork.find(work, work, true, itself)
	c.n++
	return c
}

func (b *base) countEnded(c *workCount) {
	c.n--
	c.since = b.now
}

// unboundCounts counts the instances that are parked without code. A new leader reads their keys once, a page at a
// time.
type unboundCounts struct {
	byWork workCounts[history.Work]
	next   []byte // the keys from here on are not counted yet; nil: all are
	end    []byte
	now    *time.Time
}

func (u *unboundCounts) recover(p uint32, now *time.Time) {
	u.byWork, u.now = make(workCounts[history.Work]), now
	u.next, u.end = partition.ParkedRange(p, partition.Unbound)
}

// wrote counts a row that was written (1) or deleted (-1).
func (u *unboundCounts) wrote(key []byte, rows int) {
	if partition.TableOf(key) == partition.TableParked && u.byWork != nil && (u.next == nil || string(key) < string(u.next)) {
		u.count(key, rows)
	}
}

func (u *unboundCounts) count(key []byte, rows int) {
	addr, p, err := partition.ParseParkedKey(key)
	if err != nil || p.Cause != partition.Unbound { // the scans that try parked instances again report a bad key
		return
	}
	if work := history.WorkOf(addr.Hub, p.Name, p.Version); rows > 0 {
		u.byWork.add(work, work, *u.now, itself)
	} else {
		u.byWork.remove(work, work, itself)
	}
}

func (v *view) unboundDue() time.Duration { return dueIf(v.unbound.next != nil) }

func (v *view) countUnboundPage() (err error) {
	u := &v.unbound
	u.next, err = v.Page(u.next, u.end, func(key, _ []byte) (bool, error) {
		u.count(key, 1)
		return true, nil
	})
	return err
}

// countAdded counts an attempt that has joined a queue on the disk.
func (d *diskQueues) countAdded(q *activityQueue, a diskAttempt) {
	if d.counts == nil {
		d.counts = make(workCounts[queueID])
	}
	c := d.counts.add(q.disk.id, q.work, a.ticket.time(), otherQueues)
	if c.work == q.work {
		c.options = q.options
	}
	c.usesLimiter = (c.n == 1 || c.usesLimiter) && q.key.limiter != ""
}

func (d *diskQueues) countRemoved(id queueID, a diskAttempt) {
	if c := d.counts[id]; c != nil {
		d.counts.remove(id, c.work, otherQueues)
	} else if addr, _, err := partition.ParseActivityKey(a.activity); err == nil { // the loop has made the key
		d.counts.remove(id, history.Work{Hub: addr.Hub, Kind: history.ActivityWork}, otherQueues)
	}
}

func otherQueues(work history.Work) queueID { return queueKey{hub: work.Hub}.id() }

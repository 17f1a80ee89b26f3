package leader

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Workload says how much work of one name and version needs a node or a worker. It counts the attempts of an
// activity, and the instances of an orchestrator or entity that have something to do.
type Workload struct {
	// Waiting lacks a node or a worker with room. Limited only waits for the limits of its activity or task hub.
	Waiting, Limited, Running int64
	// Waited is about how long the oldest of Waiting has waited.
	Waited time.Duration
}

// Plus returns the workload of both.
func (w Workload) Plus(v Workload) Workload {
	return Workload{w.Waiting + v.Waiting, w.Limited + v.Limited, w.Running + v.Running, max(w.Waited, v.Waited)}
}

const (
	// recentWork is how long a name stays in the workload after its last work. So short work shows, too.
	recentWork = time.Minute
	// All groups of parked instances share workloadRecords, and each gets at most groupRecords of them.
	workloadRecords, groupRecords = 1024, 32
)

// Workload returns the work of the partition. Its cost does not depend on how much waits. If there are too many
// names, the rest of a task hub has the empty name. If ctx ends while the loop is busy, it uses what the loop said
// last. Error: [api.ErrNotLeading].
func (l *Leader) Workload(ctx context.Context) (map[history.Work]Workload, error) {
	rd := &l.loop.readers
	rd.workload.mu.Lock()
	defer rd.workload.mu.Unlock()
	if err := rd.workload.refresh(ctx, rd); err != nil {
		return nil, err
	}
	r, all := rd.workload.last, make(map[history.Work]Workload)
	maps.Copy(all, r.known)
	limited := make(map[queueKey]bool)
	for _, q := range r.queues {
		w := Workload{Waiting: q.n, Waited: r.now.Sub(q.since)}
		key := queueKey{name: q.work.Name, version: q.work.Version, hub: q.work.Hub}
		if q.options != nil {
			key.labels, key.caller, key.home = history.DescribeLabels(q.options.Nodes), q.options.Caller, q.options.Home
		}
		// Whenever a limit lets an attempt pass, there is no obstacle for a moment.
		err := rd.cfg.Dispatcher.Obstacle(q.work, q.options)
		if limited[key] = errors.Is(err, ErrLimited) || err == nil && rd.workload.limited[key]; limited[key] || err == nil && q.usesLimiter {
			w = Workload{Limited: q.n}
		}
		all[q.work] = all[q.work].Plus(w)
	}
	rd.workload.limited = limited
	return all, rd.state.readSnapshot(func(s partition.Reader) error {
		records := min(max(workloadRecords/max(len(r.unbound), 1), 1), groupRecords)
		for _, group := range r.unbound {
			n, since, err := sampleUnbound(s, rd.cfg.Partition, group, records)
			if err != nil {
				return err
			}
			if n > 0 {
				all[group.work] = all[group.work].Plus(Workload{Waiting: n, Waited: r.now.Sub(since)})
			}
		}
		return nil
	})
}

// workloadReader is what callers of [Leader.Workload] keep for the next one.
type workloadReader struct {
	mu      sync.Mutex       // protects the fields below
	asked   workloadQuestion // nil: the loop has answered
	last    workloadReport
	limited map[queueKey]bool
}

func (wr *workloadReader) refresh(ctx context.Context, rd *readers) error {
	if len(wr.asked) > 0 { // it came too late for the last caller
		wr.last, wr.asked = <-wr.asked, nil
	}
	if wr.asked == nil {
		wr.asked = make(workloadQuestion, 1)
		if err := rd.inputs.push(wr.asked, internalInputs); err != nil {
			return err
		}
	}
	select {
	case wr.last = <-wr.asked:
		wr.asked = nil
	case <-ctx.Done():
	case <-rd.ended:
		return api.ErrNotLeading
	}
	return nil
}

// workloadReport is what the loop knows. The caller judges queues and parked instances, because that takes the
// dispatcher's lock, and reads.
type workloadReport struct {
	now             time.Time
	known           map[history.Work]Workload
	queues, unbound []workCount
	atLimiters      map[partition.Address]int64 // attempts that wait, of all partitions
}

// workloadQuestion is an input. It has room for its answer.
type workloadQuestion chan workloadReport

func (workloadQuestion) fail() {}

func (q workloadQuestion) handle(l *loop) (err error) {
	r := workloadReport{now: l.now, known: make(map[history.Work]Workload), atLimiters: make(map[partition.Address]int64)}
	for _, k := range l.limiters.next {
		r.atLimiters[k.addr] += k.waiting()
	}
	maps.DeleteFunc(l.runningWork, func(_ history.Work, c *workCount) bool { return c.n == 0 && l.now.Sub(c.since) > recentWork })
	for work, c := range l.runningWork {
		r.known[work] = Workload{Running: c.n}
	}
	if !l.paused && !l.holdsAttempts() {
		l.episodes.addWaiting(r.known)
		r.queues, err = l.activities.waiting.queueCounts()
		for _, c := range l.state.unbound.byWork {
			r.unbound = append(r.unbound, *c)
		}
	}
	q <- r
	return err
}

// addWaiting adds the instances that wait for a turn in memory, or in the ready list.
func (ep *episodes) addWaiting(all map[history.Work]Workload) {
	add := func(in *loadedInstance, since time.Duration) {
		if r := in.record; r != nil && r.Parked.Cause != partition.Unbound { // those are counted by their rows
			work := history.WorkOf(in.ref.Hub, r.Name, r.Version)
			all[work] = all[work].Plus(Workload{Waiting: 1, Waited: ep.uptime - since})
		}
	}
	addQueue := func(work history.Work, q *turnQueue) {
		for _, line := range q.lines() {
			for _, w := range line.waiting {
				add(w.instance, w.since)
			}
			if line.overflow.count > 0 {
				all[work] = all[work].Plus(Workload{Waiting: int64(line.overflow.count)})
			}
		}
	}
	for name, q := range ep.instances.runnable.queues {
		addQueue(history.WorkOf(name.hub, name.name, ""), q)
	}
	for _, line := range ep.workerLines.lines {
		for _, q := range line.waiting.queues {
			addQueue(q.work, q)
		}
	}
	for _, w := range ep.instances.resting {
		add(w.instance, w.since)
	}
}

// queueCounts returns the queues that have attempts. For one on the disk, since is that of its next attempt.
func (wa *waitingAttempts) queueCounts() (all []workCount, err error) {
	queues := slices.Clone(wa.queues.awake)
	for _, g := range wa.permits.queues.byDue {
		queues = append(queues, g.queues...)
	}
	for _, q := range queues { // the others are on the disk
		c := workCount{work: q.work, options: q.options, usesLimiter: q.key.limiter != "", since: wa.now}
		for _, k := range q.memory.keys {
			for _, a := range k.waiting {
				if a.state != attemptQueued {
					continue
				}
				if c.n++; a.ticket.time().Before(c.since) {
					c.since = a.ticket.time()
				}
			}
		}
		if c.n > 0 {
			all = append(all, c)
		}
	}
	for _, line := range wa.activities.suspects.lines { // as behind a limiter, they lack a worker only if none has room
		for _, a := range line.waiting {
			if a.state == attemptQueued {
				all = append(all, workCount{work: activityWork(a.id.Hub, a.row), options: a.row.Options, usesLimiter: true, since: a.ticket.time(), n: 1})
			}
		}
	}
	disk := &wa.queues.disk
	for id, c := range disk.counts {
		if q := disk.open[id]; q != nil && len(q.turns) > 0 {
			k, _, err := disk.readKey(id, q.turns[0].rank)
			if err != nil {
				return nil, err
			}
			c.since = k.first.time()
		}
		all = append(all, *c)
	}
	return all, nil
}

// sampleUnbound returns how many of a group of parked instances are not suspended, and since when the oldest of these
// waits. It reads up to so many records, so both are estimates for a larger group.
func sampleUnbound(s partition.Reader, p uint32, group workCount, records int) (n int64, since time.Time, err error) {
	const keysPerRecord = 16 // all task hubs share the index
	name, since := group.work.Name, group.since
	if group.work.Kind == history.EntityWork {
		name = "@" + name
	}
	var read, keys int
	from, to := partition.ParkedNameRange(p, partition.Parked{Cause: partition.Unbound, Name: name, Version: group.work.Version})
	err = partition.Scan(s, from, to, func(key, _ []byte) (bool, error) {
		keys++
		addr, _, err := partition.ParseParkedKey(key)
		if err != nil || addr.Hub != group.work.Hub {
			return keys < records*keysPerRecord, err
		}
		rec, err := partition.ReadRecord(s, addr)
		if read++; rec != nil && !rec.IsStopped() {
			if n++; n == 1 || rec.Updated.Before(since) {
				since = rec.Updated
			}
		}
		return read < records, err
	})
	if err != nil || int64(read) >= group.n {
		return n, since, err
	}
	unsuspended := group.n
	for _, stands := range []bool{false, true} {
		list, _ := partition.ListRange(p, partition.List{Hub: group.work.Hub, Name: name, Listing: partition.ListingOf(history.Suspended, stands)}, history.ListPosition{})
		value, err := s.Get(partition.TallyKey(list))
		if err != nil {
			return 0, since, err
		}
		suspended, err := partition.DecodeTally(value)
		if err != nil {
			return 0, since, err
		}
		unsuspended -= suspended.Rows
	}
	return max(n, unsuspended), since, nil
}

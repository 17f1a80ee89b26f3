package leader

import (
	"errors"
	"slices"
	"sort"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// workerLines gives each task hub places of its own for the jobs that its workers run. So slow workers hold up
// neither Go code nor other task hubs, and their backlog does not stop the timers and starts of the partition.
type workerLines struct {
	*base
	instances *instances
	episodes  *episodes

	lines    []*workerLine   // of the task hubs whose workers have work
	advanced time.Duration   // by the loop's uptime
	released *loadedInstance // is just getting the place for which it has waited
}

// workerQueue is what a [turnQueue] of a [workerLine] has besides. Each version has a queue, because it may have
// other workers.
type workerQueue struct {
	workers     *workerLine
	work        history.Work
	slow        int           // of its jobs
	pausedUntil time.Duration // by the loop's uptime
	scan        *workerScan   // fetches its parked instances; nil: none are left
	// answered is set if a worker has done one of its jobs since it last lacked workers. Only that shows that the code
	// is there: a worker may ask for all names, or hang. reviewed is set once [workerLines.review] has begun.
	answered, reviewed bool
	toReview           int // so many at the front of its turns
}

// roomPause is how often a leader looks whether full workers have room, unless one of its own jobs ends.
const roomPause = 100 * time.Millisecond

// workerLine has the jobs of the workers of one task hub.
type workerLine struct {
	hub           history.TaskHub
	running, slow int          // jobs; slow ones count in both
	waiting       turnQueues   // for a place
	fetching      []*turnQueue // have a scan; the next one first
}

// lineFor returns the line for the next job of an instance; nil if no worker would get that job.
func (wl *workerLines) lineFor(in *loadedInstance) *workerLine {
	r := in.record
	if r == nil || wl.cfg.Workers == nil {
		return nil
	}
	begunInGo := in.entity == nil && r.Worker == nil && r.Episodes > 0
	work := workOf(in.addr, r.Name, r.Version)
	if begunInGo || !wl.cfg.Workers.Wants(work) {
		return nil
	}
	if r.Worker == nil && wl.cfg.Workers.WantsInGo(work) {
		return nil
	}
	line := wl.find(in.ref.Hub)
	if line == nil {
		line = &workerLine{hub: in.ref.Hub, waiting: newTurnQueues(wl.base)}
		wl.lines = append(wl.lines, line)
	}
	return line
}

func (wl *workerLines) find(hub history.TaskHub) *workerLine {
	if i := slices.IndexFunc(wl.lines, func(line *workerLine) bool { return line.hub == hub }); i >= 0 {
		return wl.lines[i]
	}
	return nil
}

func (line *workerLine) queueOf(in *loadedInstance) *turnQueue {
	return line.queueFor(in.addr, in.record.Name, in.record.Version)
}

func (line *workerLine) queueFor(addr partition.Address, name, version string) *turnQueue {
	key := name
	if version != "" {
		key += "\x00" + version
	}
	q := line.waiting.queueOf(line.hub, key)
	q.workers, q.work = line, workOf(addr, name, version)
	return q
}

func (wl *workerLines) hasPlace(q *turnQueue) bool {
	line := q.workers
	if line.running-line.slow >= line.waiting.placesFor(q) || line.running >= wl.episodes.maxJobs() || wl.uptime < q.pausedUntil {
		return false
	}
	return wl.cfg.Workers.HasRoom(q.work, q.running, q.slow)
}

// mustWait reports whether an instance has no place, or would overtake others.
func (wl *workerLines) mustWait(line *workerLine, in *loadedInstance) bool {
	if line == nil || in == wl.released {
		return false
	}
	q := line.queueOf(in)
	return q.length() > 0 || !wl.hasPlace(q)
}

// wait lets an instance wait for a place: in memory, or in the ready list if too many do. That list has no parked
// instances, so these stay parked if they have no room.
func (wl *workerLines) wait(line *workerLine, in *loadedInstance) error {
	is, q := wl.instances, line.queueOf(in)
	returns := q.answered && !in.queued && lackedWorker(in.record)
	if returns {
		wl.episodes.parking.resumed(in)
		if err := is.store(in); err != nil {
			return err
		}
		if err := partition.Unpark(&wl.state, in.addr, in.record); err != nil {
			return err
		}
	}
	turns := q.lineOf(in)
	switch {
	case in.queued:
		in.wantsTurn = true
		return nil
	case in.record.IsParked() && line.waiting.parkedRoom(turns.queue) <= 0:
		wl.planFetch(turns.queue, in.record.Name, in.record.Version)
		is.checkIdle(in)
		return wl.episodes.parking.parkAs(in, parkedBy(in, partition.Unbound, contract.ErrWorkersFull), nil)
	case !in.record.IsParked() && line.waiting.room(turns) <= 0 && len(in.queries) == 0:
		if err := is.store(in); err != nil {
			return err
		}
		if in.record.Ready {
			is.leaveToOverflow(turns, in)
			return nil
		}
	}
	if line.add(turns, in); returns {
		turns.sortLast()
	}
	return nil
}

// lackedWorker reports whether an instance is only parked because no worker was there, or had room.
func lackedWorker(r *partition.Record) bool {
	return r.Parked.Cause == partition.Unbound && r.Parked.WithCode().Why.Code.EndsWithWorker()
}

// review lines up again the instances that came into a queue before its workers had answered. That unparks them.
// It stops while the log is busy, and the next call goes on.
func (wl *workerLines) review(q *turnQueue) error {
	if q.toReview == 0 {
		if q.reviewed = true; q.turns.parked > 0 {
			q.toReview = len(q.turns.waiting)
		}
	}
	for ; q.toReview > 0 && !wl.logBusy(); q.toReview-- {
		in := q.workers.waiting.take(&q.turns)
		if wl.instances.loaded[in.ref] != in || in.record == nil || in.record.IsStopped() || !lackedWorker(in.record) {
			q.workers.waiting.add(&q.turns, in)
			continue
		}
		in.queued, in.inLine = false, false
		if err := wl.wait(q.workers, in); err != nil {
			return err
		}
		if err := wl.proposeIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// sortLast moves the last of a line of starts before the younger ones, after it has come from a list without an
// order. In the other line, age says nothing about who has waited longer.
func (line *turnLine) sortLast() {
	if line.kind != startWork {
		return
	}
	n := len(line.waiting) - 1
	last := line.waiting[n]
	at := sort.Search(n, func(i int) bool {
		r := line.waiting[i].instance.record
		return r != nil && r.Created.After(last.instance.record.Created)
	})
	line.waiting = slices.Insert(line.waiting[:n], at, last)
}

func (line *workerLine) add(turns *turnLine, in *loadedInstance) {
	in.queued, in.inLine, in.wantsTurn = true, true, true
	line.waiting.add(turns, in)
}

// putBack puts an instance first in its line, after its job has found all workers full.
func (wl *workerLines) putBack(in *loadedInstance) error {
	line := wl.lineFor(in)
	if line == nil || in.queued {
		return wl.instances.retryLater(in)
	}
	turns := line.queueOf(in).lineOf(in)
	line.add(turns, in)
	last := len(turns.waiting) - 1
	turns.waiting = slices.Insert(turns.waiting[:last], 0, turns.waiting[last])
	turns.queue.pausedUntil = wl.uptime + restAfterFailure
	return wl.instances.store(in)
}

// postpone reports whether instances of a task hub wait for a place. Then its line fetches a parked one later.
func (wl *workerLines) postpone(addr partition.Address, p partition.Parked) bool {
	line := wl.find(addr.Hub)
	if line == nil || !line.waits() {
		return false
	}
	wl.planFetch(line.queueFor(addr, p.Name, p.Version), p.Name, p.Version)
	return true
}

// planFetch plans to fetch the parked instances of a queue. Each has its own scan, so that a full one stops no other.
func (wl *workerLines) planFetch(q *turnQueue, name, version string) {
	if line := q.workers; q.scan == nil {
		only := partition.Parked{Cause: partition.Unbound, Name: name, Version: version}
		q.scan = &workerScan{base: wl.base, instances: wl.instances, hub: line.hub, only: only}
		q.scan.next, _ = q.scan.keys()
		line.fetching = append(line.fetching, q)
	} else {
		q.scan.again = true
	}
}

func (line *workerLine) waits() bool { return line.waiting.length > 0 }

// next returns the line whose first instance has a place now, or nil. The names take turns.
func (wl *workerLines) next(line *workerLine) *turnLine {
	for _, h := range line.waiting.waiting {
		for _, q := range h.waiting {
			switch {
			case !wl.hasPlace(q):
			case q.startsNext():
				return &q.starts
			default:
				return &q.turns
			}
		}
	}
	return nil
}

func (line *workerLine) mayFetch(q *turnQueue) bool {
	return line.waiting.parkedRoom(q) > 0 && q.scan.due() == atOnce
}

// fetch tries parked instances of the next queue that has room for them.
func (wl *workerLines) fetch(line *workerLine) error {
	i := slices.IndexFunc(line.fetching, line.mayFetch)
	if i < 0 {
		return nil
	}
	q := line.fetching[i]
	fit := (line.waiting.parkedRoom(q) + 1) / 2 // each one counts twice
	if err := q.scan.retryUpTo(min(fit, wl.cfg.Limits.Episodes)); err != nil {
		return err
	}
	if q.scan.next == nil {
		q.scan = nil
	}
	line.fetching = requeue(line.fetching, q, q.scan != nil)
	return nil
}

func (wl *workerLines) idle(line *workerLine) bool {
	if line.running > 0 || line.waits() || len(line.fetching) > 0 {
		return false
	}
	return !slices.ContainsFunc(wl.instances.overflows.lines, func(l *turnLine) bool { return l.queue.workers == line })
}

func (wl *workerLines) due() time.Duration {
	due := never
	for _, line := range wl.lines {
		if wl.next(line) != nil || slices.ContainsFunc(line.fetching, line.mayFetch) || line.waiting.sweepDue() == atOnce {
			return atOnce
		}
		if line.waits() {
			due = wl.advanced + roomPause
		}
	}
	return due
}

// advance gives free places to the instances that wait. It runs before other instances can take them.
func (wl *workerLines) advance() error {
	wl.advanced = wl.uptime
	for _, line := range wl.lines {
		if line.waiting.sweepDue() == atOnce {
			if err := line.waiting.sweep(); err != nil {
				return err
			}
		}
		for turns := wl.next(line); turns != nil; turns = wl.next(line) {
			var err error
			q := turns.queue
			if q.answered && !q.reviewed || q.toReview > 0 {
				err = wl.review(q)
			} else {
				err = wl.release(line.waiting.take(turns))
			}
			if err != nil || q.toReview > 0 {
				return err
			}
		}
		if err := wl.fetch(line); err != nil {
			return err
		}
	}
	wl.dropIdle()
	return nil
}

// release starts the turn of an instance that has waited. If its workers have gone, it needs a common place.
func (wl *workerLines) release(in *loadedInstance) error {
	in.queued, in.inLine = false, false
	line := wl.lineFor(in)
	if line == nil || len(in.queries) > 0 {
		wl.instances.queue(in)
		return nil
	}
	wl.released = in
	defer func() { wl.released = nil }()
	return wl.episodes.startTurn(in, line)
}

// ended frees the place of a job.
func (wl *workerLines) ended(j *job) {
	if q := j.queue; j.err == nil {
		q.answered = true
	} else if errors.Is(j.err, contract.ErrUnbound) && contract.ReasonOf(j.err).Code.EndsWithWorker() {
		q.answered, q.reviewed = false, false
	}
	j.line.running--
	if j.slow {
		j.line.slow--
		j.queue.slow--
	}
	wl.dropIdle()
}

func (wl *workerLines) dropIdle() { wl.lines = slices.DeleteFunc(wl.lines, wl.idle) }

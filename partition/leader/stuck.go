package leader

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/fairclock"
	"github.com/reprise-run/reprise/partition"
)

// Go cannot stop code that does not yield. A job that runs for long is slow: then another one may
// run in its place, and people are told. After [Limits].Stuck it hangs: its instance is parked, and
// it is not counted any more. An orchestrator or entity with [Limits].Episodes slow jobs gets no
// more of them, so that it cannot take the places of all others. Its other instances wait, and are
// parked without running if the jobs do not yield. Queries are counted apart from the rest, and refused.
//
// Real time makes a job slow. But only time in which it had a processor parks anything.

// slowEpisode is how long a job may run before it counts as slow.
const slowEpisode = time.Second

// slowButAlive is for how long after the end of a slow job the others of its name count as only slow. The
// processor that they wait for may be that of another node.
const slowButAlive = 10 * time.Second

// jobClock measures for how long jobs have had a processor.
type jobClock struct {
	fair     *fairclock.Clock // nil: jobs have no goroutines, and all their time counts
	nextRead time.Duration    // by the loop's uptime
}

func (c *jobClock) begin() { c.fair = new(fairclock.Clock) }

// jobTime is the time of one job.
type jobTime struct {
	watch    fairclock.Stopwatch
	hangsAt  time.Duration // at the earliest, by the loop's uptime; set when the job becomes slow
	asideAt  time.Duration // when its run stops holding later starts back, by the loop's uptime; 0: it holds none
	waited   time.Duration // when it was last seen waiting, by the loop's uptime
	endless  bool          // it never hangs; see [Config].Dev
	returned atomic.Bool   // the job has ended, and waits for the loop
	reserves atomic.Bool   // its code waits for memory
}

// waits reports whether the job waits for the node, so that its code is not to blame.
func (t *jobTime) waits() bool { return t.returned.Load() || t.reserves.Load() }

// age returns for how long a job has run since it began, or since it last waited for the node.
func (ep *episodes) age(j *job) time.Duration { return ep.uptime - max(j.since, j.time.waited) }

// timeLeft returns the shortest time after which a job may have had a processor for as long as limit.
func (ep *episodes) timeLeft(j *job, limit time.Duration) time.Duration {
	age := ep.age(j)
	switch {
	case j.time.waits():
		j.time.waited = ep.uptime
		return limit
	case ep.jobClock.fair == nil:
		return max(limit-age, 0)
	}
	return max(limit-ep.jobClock.fair.Read(&j.time.watch, age), 0)
}

// didNotYield stands in the row of an instance whose code did not yield, in place of the program. So
// each leader tries it again; see [trials].
const didNotYield = "did not yield"

// slowJobs are the slow jobs of one orchestrator or entity, including those that hang.
type slowJobs struct {
	running    int
	aliveUntil time.Duration      // by the loop's uptime; see [slowButAlive]
	behind     []partition.Parked // under these names instances are parked that did not run
}

// queriesOf returns the name under which the slow queries of an orchestrator are counted.
func queriesOf(name string) string { return name + " queries" }

// codeOf returns the name under which the slow jobs of an instance are counted. Each task hub has Go workers of its
// own, so their code must not stop other code with the same name.
func (ep *episodes) codeOf(in *loadedInstance, name string) string {
	if w := ep.cfg.Workers; w != nil && w.WantsInGo(workOf(in.addr, name, "")) {
		return name + "\x00" + string(in.ref.Hub)
	}
	return name
}

// mayStart reports whether another turn of an instance may begin.
func (ep *episodes) mayStart(in *loadedInstance) bool {
	return len(ep.slowNames) == 0 || ep.mayRun(ep.codeOf(in, in.record.Name))
}

// mayRun reports whether another job of an orchestrator or entity may begin.
func (ep *episodes) mayRun(name string) bool {
	s := ep.slowNames[name]
	return s == nil || s.running < ep.cfg.Limits.Episodes
}

// doNotYield reports whether the slow jobs of a name are to blame themselves.
func (ep *episodes) doNotYield(name string) bool {
	if ep.cfg.Dev || ep.uptime < ep.slowNames[name].aliveUntil {
		return false
	}
	n := 0
	for _, j := range ep.slow {
		if j.countedAs != name {
			continue
		}
		if !j.hangs && ep.timeLeft(j, slowEpisode) > 0 {
			return false
		}
		if n++; n >= ep.cfg.Limits.Episodes {
			break
		}
	}
	return true
}

// parkBehind parks an instance without running it, because too many jobs of its name do not yield. If
// they may only be slow, the instance rests.
func (ep *episodes) parkBehind(in *loadedInstance) error {
	code := ep.codeOf(in, in.record.Name)
	if ep.mayRun(code) || !ep.doNotYield(code) { // a worker may have come or gone just now
		return ep.instances.retryLater(in)
	}
	p := partition.Parked{Cause: partition.Stuck, Name: in.record.Name, Version: in.record.Version}
	ep.waitBehind(code, p)
	p.Reason = fmt.Sprintf("it did not run, because too many other episodes of %q do not yield; it continues when they do, or with other code; for Go code, the log of the node or worker that runs them has the stacks", p.Name)
	return ep.parking.parkAs(in, p, nil)
}

// waitBehind notes that there are instances that did not run.
func (ep *episodes) waitBehind(code string, p partition.Parked) {
	if s := ep.slowNames[code]; !slices.Contains(s.behind, p) {
		s.behind = append(s.behind, p)
	}
}

// yielded is called when a slow job has ended. If there is room again, the instances
// continue that were parked without running.
func (ep *episodes) yielded(j *job) {
	if j.hangs {
		ep.hanging--
	}
	if j.instance.job == j && j.instance.stuck() {
		ep.parking.trials.yielded(j.request.Name)
	}
	name := j.countedAs
	s := ep.slowNames[name]
	s.aliveUntil = ep.uptime + slowButAlive
	if s.running--; ep.mayRun(name) {
		for _, p := range s.behind {
			ep.parking.scanBehind(p)
		}
		s.behind = nil
	}
	if s.running == 0 {
		delete(ep.slowNames, name)
	}
}

// slowDue returns when a job becomes slow or may hang, or when the clock must be read.
func (ep *episodes) slowDue() time.Duration {
	at, oldest := never, never
	if len(ep.jobs) > 0 {
		if ep.jobs[0].done {
			return atOnce
		}
		at, oldest = ep.jobs[0].since+slowEpisode, ep.jobs[0].since
	}
	for _, j := range ep.slow {
		if j.time.asideAt != 0 {
			at = min(at, j.time.asideAt)
		}
		if j.mayHang() {
			at, oldest = min(at, j.time.hangsAt), min(oldest, j.since)
		}
	}
	if oldest != never && ep.jobClock.fair != nil {
		at = min(at, max(oldest+fairclock.Interval, ep.jobClock.nextRead))
	}
	return at
}

// mayHang reports whether a slow job may have to be counted as hanging. The executor limits the
// time of queries.
func (j *job) mayHang() bool { return j.queries == nil && !j.hangs && !j.time.endless }

// handleSlow makes room for other jobs while slow ones run. If a job does not yield at all, it
// parks the instance, so that later leaders are careful with it; see [trials].
func (ep *episodes) handleSlow() error {
	for len(ep.jobs) > 0 && (ep.jobs[0].done || ep.uptime-ep.jobs[0].since >= slowEpisode) {
		j := ep.jobs[0]
		ep.jobs[0] = nil
		ep.jobs = ep.jobs[1:]
		if !j.done && !j.time.returned.Load() {
			ep.noteSlow(j)
		}
	}
	ep.readClock()
	for _, j := range ep.slow {
		if err := ep.stepAsideIfSlow(j); err != nil {
			return err
		}
		if !j.mayHang() || ep.uptime < j.time.hangsAt {
			continue
		}
		left := ep.timeLeft(j, ep.cfg.Limits.Stuck)
		if left > 0 && !fairclock.Overdue(ep.age(j), ep.cfg.Limits.Stuck) {
			j.time.hangsAt = ep.uptime + left
			continue
		}
		if err := ep.noteHanging(j); err != nil {
			return err
		}
	}
	return nil
}

// readClock reads the stopwatches of the jobs, as often as they need that.
func (ep *episodes) readClock() {
	if ep.uptime < ep.jobClock.nextRead {
		return
	}
	ep.jobClock.nextRead = ep.uptime + fairclock.Interval
	for _, jobs := range [][]*job{ep.jobs, ep.slow} {
		for _, j := range jobs {
			if !j.done && j.line == nil && j.mayHang() {
				ep.timeLeft(j, 0)
			}
		}
	}
}

func (ep *episodes) noteSlow(j *job) {
	j.slow, j.time.hangsAt, j.time.endless = true, j.since+ep.cfg.Limits.Stuck, ep.cfg.Dev
	ep.readers.slowRuns.Store(api.InstanceRef{Hub: j.request.Key.Hub, ID: j.request.Key.Instance}, j.began)
	if j.awaited {
		ep.gathering.workers.runningJobs--
	}
	if j.line != nil { // the executor limits the time of workers
		j.line.slow++
		j.queue.slow++
		return
	}
	ep.slow = append(ep.slow, j)
	if j.request.NeedsSetup && j.instance.job == j && j.instance.record.Place.LacksKey() {
		j.time.asideAt = j.since + history.KeyPatience
	}
	text, name := "episode did not yield within a second", ep.codeOf(j.instance, j.request.Name)
	if j.queries != nil {
		text, name = "query got no answer within a second", queriesOf(name)
	}
	j.countedAs = name
	if ep.slowNames[name] == nil {
		ep.slowNames[name] = &slowJobs{}
	}
	ep.slowNames[name].running++
	if !ep.cfg.Dev && !j.time.reserves.Load() {
		ep.logger.Warn(text, "instance", j.instance.addr.String(), "name", j.request.Name)
	}
}

// noteHanging frees the place of a job and parks its instance, unless that went on without the job.
func (ep *episodes) noteHanging(j *job) error {
	j.hangs = true
	ep.hanging++
	in := j.instance
	if in.job != j {
		return nil
	}
	if name, asked := j.asked.Get(); asked {
		ep.noteRanBy(in, name)
	}
	reason := fmt.Sprintf("an episode did not yield within %s; the code loops, or waits for something outside Reprise; for Go code, the log of the node or worker that ran it has the stack", ep.cfg.Limits.Stuck)
	if err := ep.parking.park(in, partition.Stuck, reason, []string{didNotYield}); err != nil {
		return err
	}
	in.refuseQueries(errStuck)
	return nil
}

// stuck reports whether the instance has an episode that does not yield. Then it can answer no
// queries.
func (in *loadedInstance) stuck() bool {
	return in.job != nil && in.record.Parked.Cause == partition.Stuck
}

var errStuck = fmt.Errorf("%w now: one of its episodes does not yield", contract.ErrNoHandler)

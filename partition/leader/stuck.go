package leader

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/partition"
)

// Go cannot stop code that does not yield. A job that runs for long is slow: then another one may
// run in its place, and people are told. After [Limits].Stuck it hangs: its instance is parked, and
// it is not counted any more. An orchestrator or entity with [Limits].Episodes slow jobs gets no
// more of them, so that it cannot take the places of all others. Its other instances are parked
// without running, until a job yields. Queries are counted apart from the rest, and refused.

// slowEpisode is how long a job may run before it counts as slow.
const slowEpisode = time.Second

// didNotYield stands in the row of an instance whose code did not yield, in place of the program. So
// each leader tries it again; see [trials].
const didNotYield = "did not yield"

// slowJobs are the slow jobs of one orchestrator or entity, including those that hang.
type slowJobs struct {
	running int
	behind  []partition.Parked // under these names instances are parked that did not run
}

// queriesOf returns the name under which the slow queries of an orchestrator are counted.
func queriesOf(name string) string { return name + " queries" }

// countedAs returns the name under which a job is counted while it is slow.
func (j *job) countedAs() string {
	if j.queries != nil {
		return queriesOf(j.request.Name)
	}
	return j.request.Name
}

// mayRun reports whether another job of an orchestrator or entity may begin.
func (ep *episodes) mayRun(name string) bool {
	s := ep.slowNames[name]
	return s == nil || s.running < ep.cfg.Limits.Episodes
}

// parkBehind parks an instance without running it, because too many jobs of its name do not yield.
func (ep *episodes) parkBehind(in *loadedInstance) error {
	p := partition.Parked{Cause: partition.Stuck, Name: in.record.Name, Version: in.record.Version}
	ep.waitBehind(p)
	p.Reason = fmt.Sprintf("it did not run, because too many other episodes of %q do not yield; it continues when they do, or with other code; the log of the node that runs them has the stacks", p.Name)
	return ep.parking.parkAs(in, p, nil)
}

// waitBehind notes that there are instances that did not run.
func (ep *episodes) waitBehind(p partition.Parked) {
	if s := ep.slowNames[p.Name]; !slices.Contains(s.behind, p) {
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
	name := j.countedAs()
	s := ep.slowNames[name]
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

// slowDue returns when a job becomes slow or hangs.
func (ep *episodes) slowDue() time.Duration {
	at := never
	if len(ep.jobs) > 0 {
		if ep.jobs[0].done {
			return atOnce
		}
		at = ep.jobs[0].since + slowEpisode
	}
	for _, j := range ep.slow {
		if j.mayHang() {
			at = min(at, j.since+ep.cfg.Limits.Stuck)
		}
	}
	return at
}

// mayHang reports whether a slow job may have to be counted as hanging. The executor limits the
// time of queries.
func (j *job) mayHang() bool { return j.queries == nil && !j.hangs }

// handleSlow makes room for other jobs while slow ones run. If a job does not yield at all, it
// parks the instance, so that later leaders are careful with it; see [trials].
func (ep *episodes) handleSlow() error {
	for len(ep.jobs) > 0 && (ep.jobs[0].done || ep.uptime-ep.jobs[0].since >= slowEpisode) {
		j := ep.jobs[0]
		ep.jobs[0] = nil
		ep.jobs = ep.jobs[1:]
		if !j.done {
			ep.noteSlow(j)
		}
	}
	for _, j := range ep.slow {
		if !j.mayHang() || ep.uptime-j.since < ep.cfg.Limits.Stuck {
			continue
		}
		if err := ep.noteHanging(j); err != nil {
			return err
		}
	}
	return nil
}

func (ep *episodes) noteSlow(j *job) {
	j.slow = true
	ep.readers.slowRuns.Store(InstanceRef{j.request.Key.Hub, j.request.Key.Instance}, j.began)
	if j.line != nil { // the executor limits the time of workers
		j.line.slow++
		ep.gathering.workers.runningJobs--
		return
	}
	ep.slow = append(ep.slow, j)
	text := "episode did not yield within a second"
	if j.queries != nil {
		text = "query got no answer within a second"
	}
	name := j.countedAs()
	if ep.slowNames[name] == nil {
		ep.slowNames[name] = &slowJobs{}
	}
	ep.slowNames[name].running++
	ep.logger.Warn(text, "instance", j.instance.addr.String(), "name", j.request.Name)
}

// noteHanging frees the place of a job and parks its instance, unless that went on without the job.
func (ep *episodes) noteHanging(j *job) error {
	j.hangs = true
	ep.hanging++
	in := j.instance
	if in.job != j {
		return nil
	}
	reason := fmt.Sprintf("an episode did not yield within %s; the code loops, or waits for something outside Reprise; the log of the node that ran it has the stack", ep.cfg.Limits.Stuck)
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

var errStuck = fmt.Errorf("%w now: one of its episodes does not yield", ErrNoHandler)

package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// trials tries instances again that are parked because of their code. There may be many, and each
// may replay a long history in vain. So the leader tries one at a time, and rests after a failure,
// so that other instances do not notice.
//
// The row of a parked instance says which programs have tried it. The same program would fail
// again, so after a failover there is nothing to do. One instance of each name is an exception: it
// is tried always, because something else may have changed, such as a setting that the code reads.
// If it continues, the others follow, even if its trial has ended by then.
//
// Code that did not yield may have waited for something that is back now. So its row does not name
// the program, and each leader tries it again. If it does not yield again, that costs a goroutine for
// good. So the next one of its name waits, each time twice as long, or until the first one yields.
type trials struct {
	*base
	instances *instances
	episodes  *episodes
	parking   *parking

	ranges []*trialRange // still to be tried, the next one first
	trial  *trial        // runs now; nil: none
	next   time.Duration // when the next one may begin, by the loop's uptime
	stuck  map[string]stuckTrials
	codec  codecRounds
}

// stuckTrials are the latest trials of an orchestrator or entity whose code did not yield.
type stuckTrials struct {
	inVain int
	next   time.Duration // when the next one may begin, by the loop's uptime
}

// trialRange holds the instances that are parked for the same cause, name and version.
type trialRange struct {
	partition.Parked
	from, to []byte
	all      bool // try the next one whatever program has tried it; see mayRepeat

	ofCodecRound bool // see [codecRounds]
}

// mayRepeat reports whether a program may try an instance again. A turn that was too large for the log
// would end the leadership.
func (r *trialRange) mayRepeat() bool { return r.Cause != partition.Stuck }

// trial is an instance that is tried.
type trial struct {
	instance *loadedInstance
	of       *trialRange
	began    time.Duration
}

// restFactor is how long the leader rests after a trial in vain, as a multiple of its duration.
const restFactor = 9

// maxDoublings is how often the pause between trials of code that does not yield doubles.
const maxDoublings = 10

// codeCauses are the causes that other code may end.
var codeCauses = []partition.ParkCause{
	partition.Nondeterministic, partition.Stuck, partition.Unrecordable, partition.LocalActivityUnbound, partition.Panicked, partition.CodecFailed,
	partition.NeedsDecision,
}

// restart plans to try all instances that are parked because of their code.
func (tr *trials) restart() error {
	tr.ranges = nil
	for _, cause := range codeCauses {
		ranges, err := tr.rangesIn(partition.ParkedRange(tr.cfg.Partition, cause))
		if err != nil {
			return err
		}
		tr.ranges = append(tr.ranges, ranges...)
	}
	return nil
}

// add plans to try the instances of some ranges, unless that is under way.
func (tr *trials) add(ranges []*trialRange) {
	for _, r := range ranges {
		if !slices.ContainsFunc(tr.ranges, func(planned *trialRange) bool { return planned.Parked == r.Parked }) {
			tr.ranges = append(tr.ranges, r)
		}
	}
}

// rangesIn returns the ranges of the parked instances between two keys.
func (tr *trials) rangesIn(from, to []byte) (all []*trialRange, err error) {
	for {
		r, err := tr.firstRange(from, to)
		if err != nil || r == nil {
			return all, err
		}
		all, from = append(all, r), r.to
	}
}

// firstRange returns the range of the first parked instance between two keys, or nil.
func (tr *trials) firstRange(from, to []byte) (r *trialRange, err error) {
	err = partition.Scan(&tr.state, from, to, func(key, _ []byte) (bool, error) {
		_, p, err := partition.ParseParkedKey(key)
		if err != nil {
			return false, err
		}
		r = tr.rangeOf(p)
		return false, nil
	})
	return r, err
}

func (tr *trials) rangeOf(p partition.Parked) *trialRange {
	r := &trialRange{Parked: partition.Parked{Cause: p.Cause, Name: p.Name, Version: p.Version}}
	r.all = r.mayRepeat()
	r.from, r.to = partition.ParkedNameRange(tr.cfg.Partition, p)
	return r
}

// due: the next trial begins when the last one has ended and the leader has rested.
func (tr *trials) due() time.Duration {
	switch {
	case tr.trial != nil && tr.trial.runs():
		return never
	case tr.trial != nil:
		return atOnce
	case len(tr.ranges) == 0, tr.instances.manyRest():
		return never
	}
	return tr.next
}

// runs reports whether it is not known yet whether the code fits. A slow episode is not waited for.
func (t *trial) runs() bool {
	in := t.instance
	return in.queued && !in.inLine || in.losesNote || in.job != nil && !in.job.slow
}

// step ends a trial, or begins the next one.
func (tr *trials) step() error {
	if tr.trial != nil {
		tr.end()
		return nil
	}
	i := slices.IndexFunc(tr.ranges, tr.mayTry)
	if i < 0 {
		tr.next = tr.uptime + slowEpisode // all wait until other episodes yield, or longer
		return nil
	}
	r := tr.ranges[i]
	in, err := tr.nextOf(r)
	if err != nil {
		return err
	}
	if r.from == nil {
		tr.ranges = slices.Delete(tr.ranges, i, i+1)
	}
	if in == nil || in.record == nil || in.record.Parked.Cause != r.Cause || in.record.IsSuspended() || in.job != nil && in.job.queries == nil {
		return nil
	}
	if r.ofCodecRound && in.record.Parked.Why.Code.IsOfType() {
		return nil
	}
	tr.trial = &trial{instance: in, of: r, began: tr.uptime}
	in.probe = r.all && slices.Contains(codeCauses, r.Cause)
	tr.instances.requestTurn(in)
	return nil
}

// continued is called when code has run an instance, before that is recorded. A trial does not wait for an episode
// that is slow, has to wait, or must be repeated. If the instance was tried for all of its range, they follow now.
func (tr *trials) continued(in *loadedInstance) {
	if !in.probe || !slices.Contains(codeCauses, in.record.Parked.Cause) || tr.trial != nil && tr.trial.instance == in {
		return
	}
	r := tr.rangeOf(in.record.Parked)
	tr.ranges = append(slices.DeleteFunc(tr.ranges, func(planned *trialRange) bool { return planned.Parked == r.Parked }), r)
}

// mayTry reports whether the next instance of a range may be tried now.
func (tr *trials) mayTry(r *trialRange) bool {
	return tr.episodes.mayRun(r.Name) && (r.Cause != partition.Stuck || tr.uptime >= tr.stuck[r.Name].next)
}

// yielded is called when the code of a parked instance has yielded after all: others of its name may
// yield now, too.
func (tr *trials) yielded(name string) {
	if _, ok := tr.stuck[name]; ok {
		delete(tr.stuck, name)
		tr.next = tr.uptime
	}
}

// end notes the outcome of a trial. After a failure, other names have their turn.
func (tr *trials) end() {
	t := tr.trial
	tr.trial = nil
	if r := t.instance.record; r == nil || r.Parked.Cause != t.of.Cause {
		t.of.all = t.of.mayRepeat()
		return
	}
	t.of.all = false
	if t.of.Cause == partition.Stuck && t.instance.job != nil {
		s := tr.stuck[t.of.Name]
		s.next = tr.uptime + tr.cfg.Limits.Stuck<<min(s.inVain, maxDoublings)
		s.inVain++
		tr.stuck[t.of.Name] = s
	}
	tr.next = tr.uptime + restFactor*(tr.uptime-t.began)
	if i := slices.Index(tr.ranges, t.of); i >= 0 {
		tr.ranges = append(slices.Delete(tr.ranges, i, i+1), t.of)
	}
}

// nextOf returns the next instance of a range that is to be tried, or nil if there is none on the
// next page. At the end, it sets the beginning of the range to nil.
func (tr *trials) nextOf(r *trialRange) (*loadedInstance, error) {
	programs := tr.parking.programsFor(r.Cause, r.Name)
	keys, next, err := tr.parking.nextParked(r.from, r.to, 1, func(tried []string) bool {
		return r.all || isNewTo(programs, tried) || slices.Contains(tried, anyProgram)
	})
	r.from = next
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	addr, _, err := partition.ParseParkedKey(keys[0])
	if err != nil {
		return nil, err
	}
	return tr.instances.load(api.InstanceRef{Hub: addr.Hub, ID: addr.ID})
}

// isNewTo reports whether one of the programs has not tried an instance.
func isNewTo(programs, tried []string) bool {
	return slices.ContainsFunc(programs, func(p string) bool { return !slices.Contains(tried, p) })
}

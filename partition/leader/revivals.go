package leader

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// revivals gives each run with [partition.Record].Quiet an extra turn when the workers of its task hub have changed. A
// new leader cannot know whether they have, so it does the same. These runs got stuck under an older release, which did
// not park code that does not fit. They get their turns one at a time, and nothing is written unless the code fits.
type revivals struct {
	*base
	instances *instances
	lister    *lister

	workers map[history.TaskHub][]string // their IDs, as last seen
	sweeps  []*quietSweep                // the next one first
	current *loadedInstance              // has been offered its turn; nil: none
	// By the loop's uptime: when that was, and when the next one may follow.
	began, next time.Duration
}

// quietSweep is a pass over the quiet runs of a task hub.
type quietSweep struct {
	hub     history.TaskHub
	changed time.Time     // later turns have had the new workers
	begins  time.Duration // by the loop's uptime
	from    []byte        // nil: it has not begun
}

const (
	// revivalDelay lets the [lister] find the runs whose turn came just before the change.
	revivalDelay = 2 * partition.SettledAfter
	// revivalPause is the shortest time between two extra turns, and longestRevivalPause the longest.
	revivalPause, longestRevivalPause = 100 * time.Millisecond, 10 * time.Second
)

// plan plans a sweep of each task hub whose workers have changed. A task hub has at most two sweeps. The
// older one goes on, so that frequent changes do not keep it from its end. The other one begins again with the newest runs.
func (rv *revivals) plan() {
	if rv.cfg.Workers == nil {
		return
	}
	before := rv.workers
	rv.workers = rv.cfg.Workers.OfSDKs()
	rv.sweeps = slices.DeleteFunc(rv.sweeps, func(s *quietSweep) bool { return rv.workers[s.hub] == nil })
	for _, hub := range slices.Sorted(maps.Keys(rv.workers)) {
		if slices.Equal(before[hub], rv.workers[hub]) {
			continue
		}
		var oldest *quietSweep
		for _, s := range rv.sweeps {
			if s.hub == hub && (oldest == nil || s.begins < oldest.begins) {
				oldest = s
			}
		}
		rv.sweeps = slices.DeleteFunc(rv.sweeps, func(s *quietSweep) bool { return s.hub == hub && s != oldest })
		rv.sweeps = append(rv.sweeps, &quietSweep{hub: hub, changed: rv.now, begins: rv.uptime + revivalDelay})
	}
}

func (rv *revivals) due() time.Duration {
	if in := rv.current; in != nil {
		if in.extraTurn && (in.queued || in.resting || in.job != nil) {
			return rv.began + longestRevivalPause // workers that hang must not stop the sweeps of others
		}
		return atOnce
	}
	due := never
	for _, s := range rv.sweeps {
		due = min(due, rv.dueOf(s))
	}
	return due
}

func (rv *revivals) dueOf(s *quietSweep) time.Duration {
	if s.from == nil && rv.lister.looks() {
		return never
	}
	return max(s.begins, rv.next)
}

// step rests after a turn, or offers the next one. The sweeps take turns.
func (rv *revivals) step() error {
	if rv.current != nil {
		rv.current, rv.next = nil, max(rv.next, rv.began+min((1+restFactor)*(rv.uptime-rv.began), longestRevivalPause))
		return nil
	}
	s := rv.sweeps[slices.IndexFunc(rv.sweeps, func(s *quietSweep) bool { return rv.dueOf(s) <= rv.uptime })]
	rv.began, rv.next = rv.uptime, rv.uptime+revivalPause
	in, err := rv.nextOf(s)
	rv.sweeps = requeue(rv.sweeps, s, s.from != nil)
	if err != nil || in == nil {
		return err
	}
	if r := in.record; r != nil && r.Quiet && !r.Updated.After(s.changed) && rv.cfg.Workers.Wants(workOf(in.addr, r.Name, r.Version)) {
		rv.current, in.extraTurn = in, true
		rv.instances.requestTurn(in)
	}
	return nil
}

// nextOf returns the next run of a sweep, or nil. At the end, it sets s.from to nil.
func (rv *revivals) nextOf(s *quietSweep) (_ *loadedInstance, err error) {
	from, to := partition.QuietRange(rv.cfg.Partition, s.hub)
	if s.from != nil {
		from = s.from
	}
	var found history.ListPosition
	s.from, err = rv.state.Page(from, to, func(key, _ []byte) (_ bool, err error) {
		_, _, found, err = partition.ParseWaitKey(key)
		return false, err
	})
	if err != nil || found.ID == "" {
		return nil, err
	}
	return rv.instances.load(api.InstanceRef{Hub: s.hub, ID: found.ID})
}

// repeatIfUnanswered plans another sweep if no code has answered an extra turn. The workers may never change again.
func (rv *revivals) repeatIfUnanswered(in *loadedInstance, j *job) {
	if j.err != nil && !errors.Is(j.err, contract.ErrMismatch) {
		delete(rv.workers, in.ref.Hub)
		rv.plan()
	}
}

// finishExtra ends a turn that has taken no message. It is discarded if the code fails, because the new workers may be
// wrong, too. An empty answer of code that fits is recorded: the run rightly waits, and must get no further extra turn.
func (ep *episodes) finishExtra(in *loadedInstance, j *job) error {
	if _, lacksMemory := j.claim.lacks(); lacksMemory || errors.Is(j.err, contract.ErrWorkersFull) {
		return ep.finish(in, j) // it waits for room
	}
	in.extraTurn = false
	if end := j.episode.Completion(); end != nil && end.Status == history.Failed {
		j.err = fmt.Errorf("its code failed: %+v", end.Failure)
	} else if j.err == nil {
		var err error
		if j.err, err = ep.whyInvalid(in, j); err != nil {
			return err
		}
	}
	_, lacksRoom := errors.AsType[*noRoomError](j.err)
	fits := j.err == nil && !j.lostEnd
	if fits && !in.record.IsClaiming() && whyTooLarge(in.addr, in.record, j.episode, ep.cfg.payloadLimit()) == "" {
		return ep.record(in, j, "")
	}
	ep.cfg.Executor.Forget(j.request.Key)
	if lacksRoom || fits && in.record.IsClaiming() { // it may have to park, which needs a stored message
		return ep.ensureTurn(in)
	}
	if j.err != nil {
		ep.logger.Debug("discarded an extra turn", "instance", in.addr.String(), "error", j.err)
	}
	ep.instances.continueWithRest(in)
	return nil
}

package schedule

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A time that has come runs, waits or is skipped. The policies of the spec decide that.

// missedAfter is how late a time may be without being missed.
const missedAfter = time.Minute

// decision says how times are decided.
type decision struct {
	paused bool // they have come in a pause
	last   bool // the spec ends now: no time waits for its jitter
}

// decide decides the times that have come.
func (st *step) decide(d decision) {
	if st.hadAllRuns() {
		return
	}
	latest := st.due(st.Now, d.last)
	if latest.IsZero() {
		return
	}
	before, missed := st.Decided, latest
	switch {
	case d.paused:
	case st.onTime():
		missed = time.Time{}
	default:
		missed = st.due(st.Now.Add(-missedAfter-1), false)
	}
	policy := st.Spec.AfterOutage()
	if d.paused {
		policy = st.Spec.AfterPause()
	}
	runsAll := policy == RunAll
	if runsAll && missed.IsZero() && !st.mayOverlap() && st.Spec.Overlap != Cancel {
		missed = st.calendar.last(before, latest.Add(-1)) // if several have come at once, the first must not skip the others
	}
	if !d.paused && st.repeats(missed) {
		policy, missed = RunAll, latest
	}
	st.Decided = latest
	st.claim(before, latest)
	if !missed.IsZero() {
		st.miss(policy, before, missed, missed.Before(latest), d)
		before = missed
	}
	if !runsAll && (st.Spec.Overlap == "" || st.Spec.Overlap == Skip) && !st.mayOverlap() && len(st.Running) == 0 && !st.Spec.RunsInOrder() {
		// Several have come at once, and only one can run.
		if previous := st.calendar.last(before, latest.Add(-1)); !previous.IsZero() {
			st.skipTimes(st.calendar, before, previous, "it was late, and a later time runs")
			before = previous
		}
	}
	for t := st.calendar.upTo(before, latest); !t.IsZero(); t = st.calendar.upTo(t, latest) {
		st.offer(Run{Time: t})
	}
}

// due returns the last time after Decided that has come, and whose jitter is over or ignored.
func (st *step) due(now time.Time, ignoreJitter bool) time.Time {
	latest := st.calendar.last(st.Decided, now)
	if !latest.IsZero() && !ignoreJitter && latest.Add(st.calendar.Delay(latest)).After(now) {
		latest = st.calendar.last(st.Decided, latest.Add(-1)) // the jitter of one time ends before the next one
	}
	return latest
}

// miss decides missed times: those after before, up to latest. others says that later times run now.
func (st *step) miss(policy Missed, before, latest time.Time, others bool, d decision) {
	if before = st.skipTooLate(st.calendar, before, latest); !before.Before(latest) {
		return
	}
	why := "it was missed, because the cluster was not available"
	if d.paused {
		why = "it was missed, because the schedule was paused"
	}
	switch {
	case policy == RunNone:
		st.skipTimes(st.calendar, before, latest, why)
	case len(st.Backlog) >= maxStretches:
		st.skipTimes(st.calendar, before, latest, tooManyWait)
	case policy == RunAll:
		st.wait(stretch{After: before, To: latest, Left: st.calendar.count(before, latest, maxCountedWaits), Cause: WasMissed})
	case others:
		st.skipTimes(st.calendar, before, latest, why+", and a later time runs")
	default:
		st.skipTimes(st.calendar, before, latest.Add(-1), why+", and a later time runs")
		if st.Paused {
			st.wait(stretch{After: latest.Add(-time.Second), To: latest, Left: 1, Cause: WasMissed, Latest: true})
			return
		}
		st.offer(Run{Time: latest, Cause: WasMissed})
	}
}

// Reasons to skip a time. They name no run or time, so that [State.skip] can merge them.
const (
	tooManyWait   = "too many other times wait"
	notEnded      = "the run before had not ended"
	othersWaited  = notEnded + ", and an earlier time waited"
	laterReplaced = notEnded + ", and a later time has replaced this one"
)

// skipTooLate skips the times after before that may not run any more. It returns where the others begin.
func (st *step) skipTooLate(c *Calendar, before, latest time.Time) time.Time {
	if st.Spec.TooLate == 0 {
		return before
	}
	limit := st.Now.Add(-time.Duration(st.Spec.TooLate) - 1)
	if limit.After(latest) {
		limit = latest
	}
	if !limit.After(before) {
		return before
	}
	st.skipTimes(c, before, limit, st.whyTooLate())
	return limit
}

func (st *step) whyTooLate() string {
	return fmt.Sprintf("it was missed by more than %v, which is too late", st.Spec.TooLate)
}

// skipTimes skips the times after before, up to latest.
func (st *step) skipTimes(c *Calendar, before, latest time.Time, reason string) {
	if at := c.last(before, latest); !at.IsZero() {
		st.skip(at, c.count(before, latest, maxCountedSkips), reason)
		st.Ran = st.Ran.without(before, latest)
	}
}

// skipRun skips a run. Unless its time may have run before, a backfill can run it.
func (st *step) skipRun(r Run, reason string) {
	if r.Cause == Triggered { // its time is not a scheduled one
		reason = "it was triggered, but " + reason
	}
	st.skip(r.Time, 1, reason)
	if r.counts() || r.neverRan {
		st.unclaim(r.Time)
	}
}

// offer starts the run of a time that has come, or puts it behind those that wait.
func (st *step) offer(r Run) {
	switch {
	case st.hadAllRuns(): // the schedule has no such time any more
		st.unclaim(r.Time)
	case len(st.Running) > 0 && st.Spec.RunsInOrder():
		st.join(r)
	case st.missedWait() && st.Spec.Missed != RunAll && !st.mayOverlap() && len(st.Running) > 0 && !st.onlyDelays():
		st.overlapBacklog(r)
	case st.missedWait(), st.doneEnough(), !st.mayOverlap() && st.onlyDelays():
		st.join(r)
	default:
		if why := st.overlap(&r); why != "" {
			st.skipRun(r, why)
		}
	}
}

// overlap starts a run, or does with it what the overlap policy says. It returns why the run is skipped.
func (st *step) overlap(r *Run) (skipped string) {
	switch {
	case st.mayOverlap() && len(st.Running) >= maxRunning:
		return fmt.Sprintf("%d runs have not ended, which is the maximum", maxRunning)
	case st.mayOverlap(), len(st.Running) == 0:
		return st.start(r)
	}
	switch st.Spec.Overlap {
	case Queue:
		if st.Queued != nil {
			return othersWaited
		}
	case Cancel:
		for i := range st.Running {
			if !st.Running[i].Canceled {
				st.Running[i].Canceled = true
				st.effects.Cancel = append(st.effects.Cancel, st.Running[i].Instance)
			}
		}
		if st.Queued != nil {
			st.skipRun(*st.Queued, laterReplaced)
		}
	default:
		return notEnded
	}
	r.Instance, r.Status = st.newID(*r), history.Pending.String()
	queued := *r
	st.Queued = &queued
	return ""
}

// mayOverlap reports whether several runs may go on at the same time.
func (s *State) mayOverlap() bool { return s.Spec.Overlap == Allow || s.Spec.Target.Entity != "" }

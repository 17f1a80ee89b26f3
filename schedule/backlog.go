package schedule

import (
	"fmt"
	"slices"
	"time"
)

// The backlog has times that wait: missed ones, and those of backfills.

// join lets a time wait behind the missed ones, or before a backfill goes on.
func (st *step) join(r Run) {
	if len(st.Backlog) >= maxStretches {
		st.skipRun(r, tooManyWait)
		return
	}
	after := r.Time.Add(-time.Second)
	if w := st.lastMissed(); w != nil && w.Times == nil && st.calendar.Next(w.To).Equal(r.Time) {
		after = w.To
	}
	st.wait(stretch{After: after, To: r.Time, Left: 1, Cause: WasMissed})
}

// overlapBacklog handles a time that comes while a run has not ended and earlier times wait. It must not
// wait behind them: with slow runs, the schedule would never catch up.
func (st *step) overlapBacklog(r Run) {
	if st.Spec.Overlap != Cancel {
		st.skipRun(r, othersWaited)
		return
	}
	for st.missedWait() {
		w := st.Backlog[0]
		calendar, err := st.calendarOf(w)
		if err != nil {
			st.err = err
			return
		}
		st.Backlog = st.Backlog[1:]
		st.skipTimes(calendar, w.After, w.To, laterReplaced)
	}
	st.offer(r)
}

// skipOvertaken skips the time that waits as the latest one of a pause, if a later one has come.
func (st *step) skipOvertaken(d decision) {
	i := slices.IndexFunc(st.Backlog, func(w stretch) bool { return w.Latest })
	if i < 0 || st.Spec.Missed == RunAll || st.due(st.Now, d.last).IsZero() {
		return
	}
	st.skipRun(Run{Time: st.Backlog[i].To}, "it was missed, because the schedule was paused, and a later time has come")
	st.Backlog = slices.Delete(st.Backlog, i, i+1)
}

// startWaiting starts what waits, as far as it may run now.
func (st *step) startWaiting() {
	if q := st.Queued; q != nil && (len(st.Running) == 0 || st.mayOverlap()) && (!st.Paused || q.Cause == Triggered) {
		st.Queued = nil
		if q.counts() && st.Spec.TooLate > 0 && st.Now.Sub(q.Time) > time.Duration(st.Spec.TooLate) {
			st.skipRun(*q, st.whyTooLate())
		} else {
			st.startOrSkip(*q)
		}
	}
	for st.err == nil && st.backlogMayStart() && !st.doneEnough() {
		st.startOldest()
	}
}

// startOldest starts the first time of the backlog.
func (st *step) startOldest() {
	w := &st.Backlog[0]
	calendar, err := st.calendarOf(*w)
	if err != nil {
		st.err = err
		return
	}
	if w.Cause == WasMissed {
		w.After = st.skipTooLate(calendar, w.After, w.To)
	}
	t := calendar.upTo(w.After, w.To)
	if t.IsZero() || w.Cause == WasMissed && st.hadAllRuns() {
		st.skipTimes(calendar, w.After, w.To, hasEnded)
		st.Ran = st.Ran.without(w.After, w.To)
		st.Backlog = st.Backlog[1:]
		return
	}
	if w.Again {
		st.claim(t.Add(-time.Second), t) // the time may have waited twice, and been skipped the first time
	}
	r := Run{Time: t, Cause: w.Cause, neverRan: w.Cause == Backfilled && !w.Again}
	w.After, w.Left = t, max(w.Left-1, 1)
	if calendar.upTo(t, w.To).IsZero() {
		st.Backlog = st.Backlog[1:]
	}
	st.startOrSkip(r)
}

// calendarOf returns the calendar of times that wait.
func (st *step) calendarOf(w stretch) (*Calendar, error) {
	if w.Times == nil {
		return st.calendar, nil
	}
	calendar, err := st.NewCalendar(w.Times.asRelease03().stored())
	if err != nil {
		return nil, fmt.Errorf("read the times from before the schedule was replaced: %w", err)
	}
	return calendar, nil
}

// backlogMayStart reports whether a time of the backlog may start.
func (st *step) backlogMayStart() bool {
	switch {
	case st.Paused || len(st.Backlog) == 0:
		return false
	case st.mayOverlap():
		return len(st.Running) < maxRunning
	}
	return len(st.Running) == 0 && st.Queued == nil
}

// onlyDelays reports whether there are runs, and none of them skips a time: all are backfilled, reopened or reserved.
// With [Cancel], a reopened run may not end by itself.
func (st *step) onlyDelays() bool {
	for _, r := range st.Running {
		if r.Cause != Backfilled && (r.Cause != Reopened || st.Spec.Overlap == Cancel) && !r.Reserved() {
			return false
		}
	}
	return len(st.Running) > 0
}

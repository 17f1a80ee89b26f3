package schedule

import "time"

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

// startWaiting starts what waits, as far as it may run now.
func (st *step) startWaiting() {
	if q := st.Queued; q != nil && (len(st.Running) == 0 || st.mayOverlap()) && (!st.Paused || q.Cause == Triggered) {
		st.Queued = nil
		st.startOrSkip(*q)
	}
	for st.backlogMayStart() && !st.doneEnough() {
		st.startOldest()
	}
}

// startOldest starts the first time of the backlog.
func (st *step) startOldest() {
	w := &st.Backlog[0]
	calendar := st.calendar
	if w.Times != nil {
		calendar, _ = st.Env.Calendar(w.Times) // it was valid before
	}
	if w.Cause == WasMissed {
		w.After = st.skipTooLate(calendar, w.After, w.To)
	}
	t := calendar.upTo(w.After, w.To)
	if t.IsZero() || w.Cause == WasMissed && st.hadAllRuns() {
		st.Backlog = st.Backlog[1:]
		return
	}
	r := Run{Time: t, Cause: w.Cause}
	w.After, w.Left = t, max(w.Left-1, 1)
	if calendar.upTo(t, w.To).IsZero() {
		st.Backlog = st.Backlog[1:]
	}
	st.startOrSkip(r)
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

// onlyBackfills reports whether there are runs, and all of them belong to backfills.
func (st *step) onlyBackfills() bool {
	for _, r := range st.Running {
		if r.Cause != Backfilled {
			return false
		}
	}
	return len(st.Running) > 0
}

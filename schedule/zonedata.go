package schedule

import "time"

// Nodes can have different versions of the zone data, and then find different moments for one local time. So
// wherever the state says up to which moment times are done, it also has the local time. That is the truth: each
// step begins by finding the moment for it again.

// localClock returns the clock of a calendar whose times are local ones. Nil: they follow real time.
func (c *Calendar) localClock() *clock {
	if local, ok := c.times.(*clock); ok && !local.everyHour && c.zone != time.UTC {
		return local
	}
	return nil
}

// adoptZoneData moves the moments of the state to where this node has their local times.
func (st *step) adoptZoneData() {
	if c := st.calendar.localClock(); c != nil {
		if st.DecidedLocal.IsZero() && st.Decided.After(st.Changed) { // release 0.3 has decided a time
			st.DecidedLocal = c.guessLocal(st.Decided)
		}
		if at := c.moved(st.Decided, st.DecidedLocal); !at.Equal(st.Decided) {
			// Ran has only moments. A backfill could take a time that has run for one that was skipped.
			st.Ran, st.KnownFrom, st.Decided = nil, at, at
		}
	}
	st.eachLocalStretch(func(c *clock, w *stretch) {
		w.After, w.To = c.moved(w.After, w.AfterLocal), c.moved(w.To, w.ToLocal)
	})
}

// noteLocalTimes records the local times of the moments that a step has changed.
func (st *step) noteLocalTimes() {
	if st.calendar == nil {
		return
	}
	if c := st.calendar.localClock(); c != nil {
		st.DecidedLocal = c.localOf(st.Decided, st.DecidedLocal)
	} else {
		st.DecidedLocal = time.Time{}
	}
	st.eachLocalStretch(func(c *clock, w *stretch) {
		w.AfterLocal, w.ToLocal = c.localOf(w.After, w.AfterLocal), c.localOf(w.To, w.ToLocal)
	})
}

func (st *step) eachLocalStretch(do func(*clock, *stretch)) {
	for i := range st.Backlog {
		calendar, err := st.calendarOf(st.Backlog[i])
		if err == nil && calendar.localClock() != nil { // startOldest reports the error
			do(calendar.localClock(), &st.Backlog[i])
		}
	}
}

// onTime reports whether the wake-up for the next time is not overdue. Then no time was missed: if one is older,
// a node with other zone data has asked for the wake-up.
func (st *step) onTime() bool {
	return st.calendar.localClock() != nil && !st.wakeWas.IsZero() && st.Now.Sub(st.wakeWas) <= missedAfter
}

// localOf returns the local time of a moment. It keeps the known one if that still leads to the moment, because
// these zone data may not have that local time.
func (c *clock) localOf(at, known time.Time) time.Time {
	if !known.IsZero() && c.momentOf(known).Equal(at) {
		return known
	}
	return c.reached(at).Truncate(time.Second)
}

// moved returns the moment of a local time. at is where some node has found it. A zero time is not known.
func (c *clock) moved(at, local time.Time) time.Time {
	if local.IsZero() || c.reached(at).Truncate(time.Second).Equal(local) {
		return at
	}
	return c.momentOf(local)
}

// momentOf returns the moment after which come exactly the scheduled times that are later than a local time.
func (c *clock) momentOf(local time.Time) time.Time {
	const maxAhead = 24 * time.Hour
	for begin := local.Add(-maxAhead); ; {
		_, end, ahead := c.period(begin)
		switch at := local.Add(-ahead); {
		case at.Before(begin): // clocks have skipped it; all such times happen at begin
			if next := c.shown(local); !next.IsZero() && !next.After(begin.Add(ahead)) {
				return begin.Add(-time.Second)
			}
			return begin
		case end.IsZero() || at.Before(end):
			return at
		}
		begin = end
	}
}

// guessLocal returns the local time of a moment that was a scheduled time for some node. Zero: it is not known.
func (c *clock) guessLocal(at time.Time) time.Time {
	for _, shift := range []time.Duration{0, time.Hour, -time.Hour, 30 * time.Minute, -30 * time.Minute} { // as zones change
		if t := at.Add(shift); c.next(t.Add(-1)).Equal(t) {
			return c.reached(t)
		}
	}
	return time.Time{}
}

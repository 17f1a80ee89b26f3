package schedule

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/cron"
)

// Change does what a client asks for. The answer is in the state, except to [Delete], after which the caller
// must delete the state. name is that of the schedule. A repeated request changes nothing.
func (s *State) Change(env Env, name string, c Command) Effects {
	if _, done := s.Answer(c.Request); done || len(c.Request) > maxTextBytes {
		return s.rearm(env)
	}
	a := Answer{Request: c.Request}
	if err := c.Validate(name); err != nil {
		if s.Exists() {
			a.Error = short(err.Error())
			s.answer(env.Now, a)
		}
		return s.rearm(env)
	}
	switch {
	case c.Action.Creates() && !s.Exists():
		// The numbers of wake-ups begin after those of an earlier schedule with the same name.
		*s = State{Spec: *c.Spec, Created: env.Now, Changed: env.Now, Decided: env.Now, WakeNumber: env.Now.UnixMilli()}
		s.Spec.Cron, s.Spec.Origin = cron.Portable(s.Spec.Cron), s.Spec.newOrigin(env)
		if c.Action == Declare {
			s.Declared, s.Releases, a.Changed = Declaration{c.Release, Applied}, []string{c.Release}, true
		}
		return s.do(env, func(st *step) { st.answer(st.Now, a) })
	case !s.Exists() || c.Action == Delete:
		return Effects{}
	}
	effects := s.do(env, func(st *step) {
		st.change(c, &a)
		st.answer(st.Now, a)
	})
	if _, done := s.Answer(c.Request); !done {
		a.Error = s.Trouble
		s.answer(env.Now, a)
	}
	return effects
}

// Validate reports why no schedule with the name can do what a command asks for.
func (c *Command) Validate(name string) error {
	switch c.Action {
	case Create, Replace, Declare:
		if c.Action == Declare && (c.Release == "" || len(c.Release) > maxTextBytes) {
			return fmt.Errorf("release: %.40q is no name of 1 to %d bytes", c.Release, maxTextBytes)
		}
		if c.Spec == nil {
			return fmt.Errorf("%s: the schedule has no spec", c.Action)
		}
		if c.Spec.Name != name {
			return fmt.Errorf("name: %q differs from the name of the schedule, %q", c.Spec.Name, name)
		}
		return c.Spec.Validate()
	case Pause:
		return history.ValidateReason(c.Reason)
	case Backfill:
		switch {
		case c.From.IsZero() || c.To.IsZero():
			return fmt.Errorf("backfill: it needs the first and the last time")
		case c.To.Before(c.From):
			return fmt.Errorf("backfill: %s is before %s; exchange the two", c.To.Format(time.RFC3339), c.From.Format(time.RFC3339))
		}
		return nil
	case Reserve, Unreserve:
		return history.ValidateOrchestrationID(c.Run.Instance)
	case Resume, Trigger, Delete, Reset:
		return nil
	}
	return fmt.Errorf("%q is nothing that a schedule can do", c.Action)
}

func (s *State) answer(now time.Time, a Answer) {
	s.Answers = last(append(s.Answers, answered{now, a}), maxAnswers)
}

func (st *step) change(c Command, a *Answer) {
	if st.calendar == nil && (c.Action == Resume || c.Action == Trigger || c.Action == Backfill) {
		st.err = fmt.Errorf("the node that runs the schedule cannot read its times: %w", st.unknown)
		return
	}
	switch c.Action {
	case Create:
		a.Exists = true
	case Replace:
		st.override(c.Spec)
	case Declare:
		st.declare(c, a)
	case Reset:
		st.reset(a)
	case Pause:
		if !st.Paused {
			if st.calendar != nil { // what has come until now is not in the pause
				st.startWaiting()
				st.decide(decision{})
			}
			st.Changed = st.Now
		}
		st.Paused, st.Reason = true, short(c.Reason)
	case Resume:
		if st.Paused {
			st.Paused, st.Reason, st.Changed = false, "", st.Now
			st.skipOvertaken(decision{})
			st.startWaiting()
			st.decide(decision{paused: true})
		}
	case Trigger:
		st.startWaiting()
		if !st.Paused {
			st.decide(decision{})
		}
		r := Run{Time: st.Now.UTC().Truncate(time.Second), Cause: Triggered}
		a.Error = st.overlap(&r)
		if a.Error == notEnded || a.Error == othersWaited {
			a.Error += fmt.Sprintf("; wait for %s", st.Running[0].Instance)
		}
		a.Waits = r.Status == history.Pending.String()
		if r.Status == history.Running.String() {
			a.Instance = r.Instance
		}
	case Backfill:
		st.backfill(c, a)
	case Reserve:
		st.reserve(c.Run, c.After, a)
	case Unreserve:
		st.unreserve(c.Run.Instance)
	}
}

// replace sets a new spec. It applies to times after now.
func (st *step) replace(spec *Spec) {
	old := st.Spec
	if old.Equal(*spec) {
		return
	}
	spec = new(*spec)
	if spec.Origin = old.Origin; spec.Every != old.Every || !spec.From.Equal(old.From) || cmp.Or(spec.Zone, "UTC") != cmp.Or(old.Zone, "UTC") {
		spec.Origin = spec.newOrigin(st.Env)
	}
	calendar, err := st.NewCalendar(spec.stored())
	if err != nil {
		st.err = fmt.Errorf("read the new times: %w", err)
		return
	}
	if st.calendar != nil {
		d := decision{paused: st.Paused, last: true}
		st.skipOvertaken(d)
		st.decide(d)
	}
	st.Spec, st.Changed = *spec, st.Now
	st.Spec.Cron = cron.Portable(spec.Cron)
	if st.Decided.Before(st.Now) {
		st.Decided = st.Now
	}
	times := Spec{Name: old.Name, Cron: old.Cron, Every: old.Every, Zone: old.Zone, From: old.From, Until: old.Until, counting: old.counting}
	changed := Spec{Name: old.Name, Cron: spec.Cron, Every: spec.Every, Zone: spec.Zone, From: spec.From, Until: spec.Until}
	if !times.Equal(changed) {
		st.Skipped = slices.DeleteFunc(st.Skipped, isCorrection)
		for i := range st.Backlog {
			if st.Backlog[i].Times == nil {
				st.Backlog[i].Times = &times
			}
		}
	}
	changed.Until = times.Until // another end does not move any time
	if !times.Equal(changed) && len(st.Ran) > 0 {
		st.Ran, st.KnownFrom = nil, st.Now // the new times before now may be among the old ones
	}
	st.calendar = calendar
}

// backfill lets times run that have passed.
func (st *step) backfill(c Command, a *Answer) {
	after, to := c.From.Add(-1), c.To
	if t := st.calendar.upTo(st.Decided, to); st.Paused && !t.IsZero() && !t.After(st.Now) {
		a.Error = fmt.Sprintf("the times from %s on are in the present pause; resume the schedule first, or end the range earlier", t.Format(time.RFC3339))
		return
	}
	if to.After(st.Decided) {
		to = st.Decided // later ones run anyway
	}
	gaps := [][2]time.Time{{after, to}}
	if !c.Again {
		if after.Before(st.KnownFrom) {
			a.Error = fmt.Sprintf("it is not known which times before %s have run; begin later, or let all times run again (--again)", st.KnownFrom.Format(time.RFC3339))
			return
		}
		gaps = st.Ran.gaps(after, to)
	}
	var waits []stretch
	for _, gap := range gaps {
		if n := st.calendar.count(gap[0], gap[1], maxCountedWaits+1-a.Times); n > 0 {
			waits = append(waits, stretch{After: gap[0], To: gap[1], Left: n, Cause: Backfilled, Again: c.Again})
			a.Times += n
		}
	}
	switch {
	case a.Times > maxCountedWaits:
		a.Error = fmt.Sprintf("there are more than %d times between %s and %s; choose a shorter range", maxCountedWaits, c.From.Format(time.RFC3339), c.To.Format(time.RFC3339))
		a.Times = 0
	case len(st.Backlog)+len(waits) > maxStretches/2: // the other half is for missed times
		a.Error, a.Times = tooManyWait+"; try again when they have run", 0
	case !c.DryRun:
		for _, w := range waits {
			st.wait(w)
			st.claim(w.After, w.To)
		}
	}
}

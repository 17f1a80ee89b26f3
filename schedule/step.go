package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/cron"
)

// Env is what a step of a schedule gets from outside.
type Env struct {
	Now         time.Time                      // never before that of the step before, but perhaps a year later
	Random      interface{ IntN(n int) int }   // for the IDs of orchestrations
	NewCalendar func(*Spec) (*Calendar, error) // [NewCalendar], which may keep what it returns
	Restored    time.Time                      // when the cluster was restored from a backup of one that went on, or zero
	OldForms    bool                           // the cluster is below [Level]
}

// Effects are what a step wants to happen. They must be recorded together with the state.
type Effects struct {
	Start  []Launch // orchestrations; the end of each must be reported to [State.Ended]
	Signal []Launch
	Cancel []history.InstanceID
	Wake   *WakeUp // nil: the one that is under way stays valid, or none is needed
}

// Launch is a run to begin. It has its own target and tags, because the same step may replace the spec.
type Launch struct {
	Run
	Target Target
	Tags   map[string]string
	Input  history.Payload
}

// Refusal says why the run of a [Launch] could not be sent.
type Refusal struct {
	Run Run
	Err error
}

// WakeUp asks for a call of [State.Woken] at a time.
type WakeUp struct {
	Number int64     `json:"number"`
	At     time.Time `json:"at"`
}

// A step is bounded. What is left continues in the next step, which follows at once.
const (
	maxStarts    = 100
	maxStepBytes = 4 << 20
)

// retryAfter is the pause after a step that panicked or had no calendar.
const retryAfter = time.Minute

// step is one operation on a schedule.
type step struct {
	*State
	Env
	effects  Effects
	calendar *Calendar // of Spec; nil if this node cannot make it
	unknown  error     // why it cannot
	wakeWas  time.Time // WakeAt before the step; zero if that was to try again after trouble
	standIn  string    // for the seed, in the step that makes it; see [step.makeSeed]
	inputs   int       // how many inputs were made
	bytes    int       // their total size
	err      error     // why the step cannot go on; [State.do] then drops its changes
}

// do changes the schedule, and then decides what happens now. If one of the two fails, the schedule stays
// as it was before that part, and is decided again later.
func (s *State) do(env Env, change func(*step)) Effects {
	return s.doAfter(s.WakeAt, env, change)
}

// doAfter is [State.do] for a schedule whose wake-up was due at wakeWas.
func (s *State) doAfter(wakeWas time.Time, env Env, change func(*step)) Effects {
	st := &step{State: s.clone(), Env: env}
	if s.Trouble == "" {
		st.wakeWas = wakeWas
	}
	// A schedule that this node does not understand can still be paused or replaced.
	if err := st.attempt(func() { st.calendar, st.unknown = env.NewCalendar(s.Spec.stored()) }); err != nil {
		st.unknown = err
	}
	err := st.attempt(func() {
		st.makeSeed()
		st.Completed = st.LastCompleted() // before the run leaves Recent
		st.takeOver()
		change(st)
		st.Spec.KeepsResult = st.Spec.Target.Entity == ""
		st.noteLocalTimes()
	})
	done := Effects{}
	if err == nil {
		*s, done = *st.State, st.effects
		if st.calendar == nil {
			err = st.unknown
		}
	}
	if err == nil {
		st.State = s.clone()
		err = st.attempt(st.proceed)
	}
	if err == nil {
		*s = *st.State
		return st.effects
	}
	st.State, st.effects = s, done
	s.Trouble = short(err.Error())
	st.wakeAt(env.Now.Add(retryAfter))
	return st.effects
}

// takeOver adapts a state that release 0.3 has written, or a node with other zone data.
func (st *step) takeOver() {
	switch {
	case st.calendar == nil:
	case st.calendar.misread:
		st.correct()
	default:
		st.adoptZoneData()
	}
}

// attempt runs a part of the step, and returns its error or its panic.
func (st *step) attempt(what func()) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("the schedule cannot be decided; please report this: %v", v)
		}
	}()
	what()
	return st.err
}

// proceed decides the times that have come, starts what can start, and asks for the next wake-up.
func (st *step) proceed() {
	st.Trouble = ""
	for len(st.Answers) > 0 && st.Now.Sub(st.Answers[0].At) > keepAnswers {
		st.Answers = st.Answers[1:]
	}
	st.expireReservations()
	st.startWaiting()
	if !st.Paused {
		st.decide(decision{})
		st.startWaiting()
	}
	st.arm()
	st.noteLocalTimes()
}

// Woken is called when a wake-up arrives. Only the newest one counts, but each one corrects an expression that
// release 0.3 has misread.
func (s *State) Woken(env Env, number int64) Effects {
	wakeWas := s.WakeAt
	if number == s.WakeNumber {
		s.WakeAt = time.Time{}
	}
	if !s.Exists() || !s.WakeAt.IsZero() && !cron.Misread(s.Spec.Cron) {
		return Effects{}
	}
	return s.doAfter(wakeWas, env, func(*step) {})
}

// rearm decides the schedule again if no wake-up is under way: it could not be sent.
func (s *State) rearm(env Env) Effects {
	if !s.Exists() || !s.WakeAt.IsZero() {
		return Effects{}
	}
	return s.do(env, func(*step) {})
}

// Ended is called when an orchestration has ended that the schedule has started.
func (s *State) Ended(env Env, o history.Outcome) Effects {
	if !s.Exists() {
		return Effects{}
	}
	return s.do(env, func(st *step) { st.ended(o) })
}

// Refused is called with the runs of the last step that could not be sent. Their times are skipped.
func (s *State) Refused(env Env, all []Refusal) Effects {
	return s.do(env, func(st *step) {
		for _, refusal := range all {
			same := func(r Run) bool { return r == refusal.Run }
			st.Running, st.Recent = slices.DeleteFunc(st.Running, same), slices.DeleteFunc(st.Recent, same)
			st.uncount(refusal.Run)
			st.skipRun(refusal.Run, refusal.Err.Error())
		}
		st.inputs = maxStarts // others would be refused as well; the next step goes on
	})
}

// doneEnough reports whether the step has reached maxStarts or maxStepBytes.
func (st *step) doneEnough() bool { return st.inputs >= maxStarts || st.bytes >= maxStepBytes }

// arm asks for the next wake-up.
func (st *step) arm() {
	switch {
	case st.Paused:
	case st.backlogMayStart():
		st.wakeAt(st.Now)
	case !st.hadAllRuns():
		if next := st.calendar.Next(st.Decided); !next.IsZero() {
			st.wakeAt(next.Add(st.calendar.Delay(next)))
		}
	}
}

// wakeAt asks for a wake-up, unless one is due by then. An overdue wake-up is replaced, so the schedule
// does not depend on its arrival.
func (st *step) wakeAt(at time.Time) {
	if st.WakeAt.After(st.Now) && !st.WakeAt.After(at) {
		return
	}
	st.WakeNumber++
	st.WakeAt = at
	st.effects.Wake = &WakeUp{st.WakeNumber, at}
}

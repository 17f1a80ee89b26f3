package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Env is what a step of a schedule gets from outside.
type Env struct {
	Now      time.Time                      // never before that of the step before, but perhaps a year later
	Random   interface{ IntN(n int) int }   // for the IDs of orchestrations
	Calendar func(*Spec) (*Calendar, error) // [NewCalendar], which may keep what it returns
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

// missedAfter is how late a time may be without being missed.
const missedAfter = time.Minute

// retryAfter is the pause after a step that panicked or had no calendar.
const retryAfter = time.Minute

// step is one operation on a schedule.
type step struct {
	*State
	Env
	Effects
	calendar *Calendar
	inputs   int // how many inputs were made
	bytes    int // their total size
}

// do changes the schedule, and then decides what happens now. If one of the two panics, the schedule stays
// as it was before that part, and is decided again later.
func (s *State) do(env Env, change func(*step)) Effects {
	st := &step{State: s.clone(), Env: env}
	var unknown error // a new spec can still replace one that this node does not understand
	if err := attempt(func() { st.calendar, unknown = env.Calendar(&s.Spec) }); err != nil {
		unknown = err
	}
	err := attempt(func() { change(st) })
	done := Effects{}
	if err == nil {
		*s, done = *st.State, st.Effects
		if st.calendar == nil {
			err = unknown
		}
	}
	if err == nil {
		st.State = s.clone()
		err = attempt(st.proceed)
	}
	if err == nil {
		*s = *st.State
		return st.Effects
	}
	st.State, st.Effects = s, done
	s.Trouble = short(err.Error())
	st.wakeAt(env.Now.Add(retryAfter))
	return st.Effects
}

// attempt returns a panic as an error.
func attempt(what func()) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("the schedule cannot be decided; please report this: %v", v)
		}
	}()
	what()
	return nil
}

// proceed decides the times that have come, starts what can start, and asks for the next wake-up.
func (st *step) proceed() {
	st.Trouble = ""
	for len(st.Answers) > 0 && st.Now.Sub(st.Answers[0].At) > keepAnswers {
		st.Answers = st.Answers[1:]
	}
	st.startWaiting()
	if !st.Paused {
		st.decide(decision{})
		st.startWaiting()
	}
	st.arm()
}

// Woken is called when a wake-up arrives. Only the newest one counts.
func (s *State) Woken(env Env, number int64) Effects {
	if number == s.Wake {
		s.WakeAt = time.Time{}
	}
	return s.rearm(env)
}

// rearm decides the schedule again if no wake-up is under way: it has just come, or could not be sent.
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

func (st *step) ended(o history.Outcome) {
	failure := ""
	if o.Failure != nil {
		failure = short(o.Failure.Message)
	}
	failed := o.Status != history.Completed
	of := func(r Run) bool { return r.Instance == o.Instance }
	if i := slices.IndexFunc(st.Running, of); i >= 0 {
		r := st.Running[i]
		st.Running = slices.Delete(st.Running, i, i+1)
		if o.Failure != nil && o.Failure.Type == history.FailureExists { // somebody has taken its ID
			st.uncount(r)
			if r.Canceled {
				st.skipRun(r, "it was canceled before it began")
				return
			}
			r.Instance = ""
			st.startOrSkip(r)
			return
		}
		r.Ended, r.Status, r.Failure = st.Now, o.Status.String(), failure
		st.finish(r)
		if failed {
			st.Failed++
		}
		return
	}
	if i := slices.IndexFunc(st.Recent, of); i >= 0 { // it was rewound, and has ended again
		r := &st.Recent[i]
		if r.Status != history.Completed.String() {
			st.Failed--
		}
		if failed {
			st.Failed++
		}
		r.Ended, r.Status, r.Failure = st.Now, o.Status.String(), failure
	}
}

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
	if !d.paused {
		missed = st.due(st.Now.Add(-missedAfter-1), false)
	}
	st.Decided = latest
	st.claim(before, latest)
	if !missed.IsZero() {
		st.miss(before, missed, missed.Before(latest), d)
		before = missed
	}
	if st.Spec.Missed != RunAll && (st.Spec.Overlap == "" || st.Spec.Overlap == Skip) && !st.mayOverlap() && len(st.Running) == 0 {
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
func (st *step) miss(before, latest time.Time, others bool, d decision) {
	if before = st.skipTooLate(st.calendar, before, latest); !before.Before(latest) {
		return
	}
	why := "it was missed, because the cluster was not available"
	if d.paused {
		why = "it was missed, because the schedule was paused"
	}
	switch {
	case st.Spec.Missed == RunNone:
		st.skipTimes(st.calendar, before, latest, why)
	case len(st.Backlog) >= maxStretches:
		st.skipTimes(st.calendar, before, latest, tooManyWait)
	case st.Spec.Missed == RunAll:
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

const tooManyWait = "too many other times wait"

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
	case st.missedWait() && st.Spec.Missed != RunAll && !st.mayOverlap() && len(st.Running) > 0 && !st.onlyBackfills():
		st.overlapBacklog(r)
	case st.missedWait(), st.doneEnough(), !st.mayOverlap() && st.onlyBackfills():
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
			return fmt.Sprintf("%s had not ended, and the run of %s waited already", st.Running[0].Instance, st.Queued.Time.Format(time.RFC3339))
		}
	case Cancel:
		for i := range st.Running {
			if !st.Running[i].Canceled {
				st.Running[i].Canceled = true
				st.Effects.Cancel = append(st.Effects.Cancel, st.Running[i].Instance)
			}
		}
		if st.Queued != nil {
			st.skipRun(*st.Queued, fmt.Sprintf("the run before had not ended, and that of %s has replaced this one", r.Time.Format(time.RFC3339)))
		}
	default:
		return fmt.Sprintf("%s had not ended", st.Running[0].Instance)
	}
	r.Instance, r.Status = st.newID(r.Time), history.Pending.String()
	queued := *r
	st.Queued = &queued
	return ""
}

// startOrSkip starts a run, or records why that is not possible.
func (st *step) startOrSkip(r Run) {
	if why := st.start(&r); why != "" {
		st.skipRun(r, why)
	}
}

// start starts a run. It returns why that is not possible.
func (st *step) start(r *Run) (why string) {
	if r.counts() && st.hadAllRuns() {
		return "the schedule has ended"
	}
	r.Began = st.Now
	if r.Instance == "" {
		r.Instance = st.newID(r.Time)
	}
	input, err := st.input(r.Time)
	if err != nil {
		return err.Error()
	}
	st.Started++
	if r.counts() {
		st.Counted++
	}
	if entity := st.Spec.Target.Entity; entity != "" {
		r.Instance, r.Ended, r.Status = entity, st.Now, signaled
		st.Effects.Signal = append(st.Effects.Signal, Launch{*r, st.Spec.Target, st.Spec.Tags, input})
		st.finish(*r)
		return ""
	}
	r.Status = history.Running.String()
	st.Effects.Start = append(st.Effects.Start, Launch{*r, st.Spec.Target, st.Spec.Tags, input})
	st.Running = append(st.Running, *r)
	return ""
}

// uncount takes back that a run was started.
func (st *step) uncount(r Run) {
	st.Started--
	if r.counts() {
		st.Counted--
	}
}

// input makes the input of a run.
func (st *step) input(t time.Time) (input history.Payload, err error) {
	defer func() {
		if v := recover(); v != nil { // a template calls methods of libraries
			err = fmt.Errorf("make the input: %v", v)
		}
	}()
	st.inputs++
	input, err = st.Spec.Target.InputAt(st.Spec.Name, t, st.calendar.Zone())
	if len(input) > MaxInputBytes {
		return nil, fmt.Errorf("its input has %d bytes; at most %d are allowed", len(input), MaxInputBytes)
	}
	st.bytes += len(input)
	return input, err
}

// newID returns an instance ID for the run of a time. Its end is random, so nobody can take it in advance.
func (st *step) newID(t time.Time) history.InstanceID {
	const letters = "abcdefghijklmnopqrstuvwxyz0123456789"
	var end [8]byte
	for i := range end {
		end[i] = letters[st.Random.IntN(len(letters))]
	}
	return history.InstanceID(fmt.Sprintf("%s-%s-%s", st.Spec.Name, t.UTC().Format("20060102T150405Z"), end[:]))
}

// mayOverlap reports whether several runs may go on at the same time.
func (st *step) mayOverlap() bool { return st.Spec.Overlap == Allow || st.Spec.Target.Entity != "" }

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
	st.State.Wake++
	st.WakeAt = at
	st.Effects.Wake = &WakeUp{st.State.Wake, at}
}

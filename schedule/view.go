package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/cron"
)

// View is a schedule for people. The command line prints it as JSON.
type View struct {
	Spec    Spec      `json:"spec"`
	Status  string    `json:"status"`           // [Active], [Paused] or [Ended]
	Reason  string    `json:"reason,omitempty"` // why it is paused, has ended, or cannot run
	Created time.Time `json:"created"`
	Changed time.Time `json:"changed"` // when its spec was replaced, or it was paused or resumed
	// Next are the next five times, without jitter. A paused schedule shows them too.
	Next    []time.Time   `json:"next"`
	Running []Run         `json:"running"` // the oldest first
	Recent  []Run         `json:"recent"`  // the last ten that have ended, the newest first
	Skipped []SkippedTime `json:"skipped"` // the last ten, the newest first
	// Waiting counts the missed and backfilled times, and the queued one, that still have to run.
	Waiting      int64 `json:"waiting,omitempty"`
	Started      int64 `json:"started"`           // how many runs there were
	Counted      int64 `json:"counted,omitempty"` // those that count for [Spec].Runs: no triggers or backfills
	Failed       int64 `json:"failed,omitempty"`
	SkippedCount int64 `json:"skippedCount,omitempty"`
	// Warnings say why the schedule may run at other times than its author thinks, and what to write instead.
	Warnings []string `json:"warnings,omitempty"`
	// Declared says whether the schedule follows the code that declares it.
	Declared Declaration `json:"declared,omitzero"`
}

// Start names the code that a schedule needs.
type Start struct {
	Schedule, Orchestration, Version string
	// HasRun says that the schedule remembers a completed run of this code. Retention may have removed that run.
	HasRun bool
}

// Start returns what the schedule will start, perhaps after a pause. It returns false if it signals, or has ended.
func (v View) Start() (Start, bool) {
	to := v.Spec.Target
	hasRun := slices.ContainsFunc(v.Recent, func(r Run) bool { // a reopened run keeps the version that it had
		return r.Status == history.Completed.String() && r.Began.After(v.Changed) && r.Cause != Reopened
	})
	return Start{v.Spec.Name, to.Orchestration, to.Version, hasRun}, to.Orchestration != "" && (v.Status != Ended || v.Waiting > 0)
}

// The status of a schedule.
const (
	Active = "active"
	Paused = "paused"
	Ended  = "ended"
)

// Run is an orchestration that a schedule has started, or a signal that it has sent.
type Run struct {
	// Time is the scheduled time; that of the request if somebody triggered the run.
	Time     time.Time          `json:"time"`
	Instance history.InstanceID `json:"instance"` // the orchestration, or the entity that got a signal
	Cause    string             `json:"cause,omitempty"`
	Began    time.Time          `json:"began"`
	Ended    time.Time          `json:"ended,omitzero"`     // zero: it runs
	Status   string             `json:"status"`             // that of the orchestration, such as "Completed"; or "Signaled"
	Failure  string             `json:"failure,omitempty"`  // shortened
	Canceled bool               `json:"canceled,omitempty"` // it was asked to end, because the next time had come

	neverRan bool // a backfill knows that the time has not run; not stored
}

// counts reports whether the run counts for [Spec].Runs: its time came by itself.
func (r Run) counts() bool { return r.Cause == "" || r.Cause == WasMissed }

// failed reports whether an orchestration has ended in another way than the schedule wanted.
func (r Run) failed() bool {
	if r.Status == history.Canceled.String() {
		return !r.Canceled
	}
	return r.Status != history.Completed.String()
}

// signaled is the status of a run that was a signal.
const signaled = "Signaled"

// The causes of a run whose time has not simply come.
const (
	Triggered  = "trigger"
	Backfilled = "backfill"
	WasMissed  = "missed"
	Reopened   = "reopened" // by a rewind, a restart or a fork
)

// SkippedTime is a time at which nothing ran.
type SkippedTime struct {
	Time time.Time `json:"time"`
	// Count is above 1 if so many times up to Time were skipped for the same reason. Others may have run
	// between them.
	Count  int64  `json:"count,omitempty"`
	Reason string `json:"reason"`
}

// nextTimes is how many times a [View] has.
const nextTimes = 5

// View describes the schedule for people.
func (s *State) View(now time.Time) View {
	v := View{
		Spec: s.Spec.Settings(), Status: Active, Reason: s.Trouble, Created: s.Created, Changed: s.Changed, Next: []time.Time{},
		Running: append([]Run{}, s.Running...), Recent: reversed(s.Recent), Skipped: slices.DeleteFunc(reversed(s.Skipped), isCorrection),
		Started: s.Started, Counted: s.Counted, Failed: s.Failed, SkippedCount: s.SkippedCount, Warnings: s.warnings(now), Declared: s.Declared,
	}
	for _, w := range s.Backlog {
		v.Waiting += w.Left
	}
	if s.Queued != nil {
		v.Waiting++
	}
	calendar, err := NewCalendar(s.Spec.stored())
	if err == nil && !s.hadAllRuns() {
		v.Next, err = s.next(calendar, now)
	}
	switch {
	case s.Paused:
		v.Status, v.Reason = Paused, s.Reason
	case err != nil:
		v.Reason = err.Error()
	case s.hadAllRuns():
		v.Status, v.Reason = Ended, fmt.Sprintf("it has run %d times", s.Counted)
		if s.Counted == 1 {
			v.Reason = "it has run once"
		}
	case len(v.Next) == 0:
		v.Status, v.Reason = Ended, "it has no further time"
		if !s.Spec.Until.IsZero() {
			v.Reason = "its last time was before " + s.Spec.Until.Format(time.RFC3339)
		}
	}
	return v
}

// next returns the next times.
func (s *State) next(calendar *Calendar, now time.Time) (next []time.Time, err error) {
	at := s.Decided
	if c := calendar.localClock(); c != nil {
		at = c.moved(at, s.DecidedLocal)
	}
	if at.Before(now) {
		at = now
	}
	next, first := []time.Time{}, calendar
	if calendar.misread && !s.Paused { // it sleeps until a time of the old meaning
		if first, err = NewCalendar(s.Spec.asRelease03()); err != nil {
			return next, err
		}
	}
	for at = first.Next(at); !at.IsZero(); at = calendar.Next(at) {
		if next = append(next, at); len(next) == nextTimes || s.Counted+int64(len(next)) == s.Spec.Runs {
			break
		}
	}
	return next, nil
}

func (s *State) warnings(now time.Time) []string {
	all := append(s.misreadWarnings(now), s.intervalWarnings()...)
	for _, d := range cron.Differences(s.Spec.Cron) {
		all = append(all, d.String())
	}
	if err := cron.CheckZone(s.Spec.Zone); err != nil {
		all = append(all, "the zone "+err.Error())
	}
	return all
}

func reversed[T any](all []T) []T {
	all = append([]T{}, all...)
	slices.Reverse(all)
	return all
}

// BackfillDelay says why the times of a backfill would not run now. Empty: nothing delays them.
func (v View) BackfillDelay() string {
	if v.Status == Paused {
		return "the schedule is paused, so these times wait until you resume it"
	}
	return ""
}

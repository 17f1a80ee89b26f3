package schedule

import (
	"slices"
	"time"
	"unicode/utf8"

	"github.com/reprise-run/reprise/history"
)

// State is what a schedule remembers: the state of its entity. It is encoded with each operation, so it is
// small. The zero value is a schedule that does not exist.
//
// Decided is what keeps the promise that no time runs twice, and that none is forgotten. All scheduled times
// up to it are decided: they have run, wait in Backlog or Queued, or are skipped. A run and the new Decided are
// recorded together.
type State struct {
	Spec    Spec      `json:"spec,omitzero"`
	Created time.Time `json:"created,omitzero"`
	Changed time.Time `json:"changed,omitzero"`
	Paused  bool      `json:"paused,omitempty"`
	Reason  string    `json:"reason,omitempty"`  // why it is paused
	Trouble string    `json:"trouble,omitempty"` // why nothing could be decided; it is tried again

	Decided time.Time `json:"decided,omitzero"`
	// DecidedLocal is what the clocks of the zone showed at Decided, as a time in UTC; see zonedata.go. Zero: the
	// times do not depend on it, or release 0.3 has written the state.
	DecidedLocal time.Time `json:"decidedLocal,omitzero"`
	// WakeNumber is the number of the wake-up that is under way, and WakeAt its time; zero: there is none.
	WakeNumber int64     `json:"wakeNumber,omitempty"`
	WakeAt     time.Time `json:"wakeAt,omitzero"`

	Running []Run     `json:"running,omitempty"` // the oldest first
	Queued  *Run      `json:"queued,omitempty"`  // starts when all running ones have ended
	Backlog []stretch `json:"backlog,omitempty"` // missed times first

	Recent  []Run         `json:"recent,omitempty"`  // the last ones that have ended, the oldest first
	Skipped []SkippedTime `json:"skipped,omitempty"` // the last ones, the oldest first

	Started      int64 `json:"started,omitempty"`
	Counted      int64 `json:"counted,omitempty"` // those of Started that count for [Spec].Runs
	Failed       int64 `json:"failed,omitempty"`
	SkippedCount int64 `json:"skippedCount,omitempty"`

	// Ran are the times that a backfill leaves out. The state knows them only after KnownFrom; zero: all.
	Ran       spans     `json:"ran,omitempty"`
	KnownFrom time.Time `json:"knownFrom,omitzero"`

	Answers []answered `json:"answers,omitempty"` // to the last commands, the oldest first

	// Seed decides the IDs of runs; see ids.go. Completed is for [State.LastCompleted].
	Seed      string `json:"seed,omitempty"`
	Completed Run    `json:"completed,omitzero"`
	// Releases have declared the schedule, the oldest first; see declared.go.
	Releases []string    `json:"releases,omitempty"`
	Declared Declaration `json:"declared,omitzero"`
	// Edition2 is what a node of release 0.6 may have stored. It has no effect here.
	Edition2 bool `json:"edition2,omitempty"`
}

// stretch is scheduled times that wait: those after After, up to To.
type stretch struct {
	After time.Time `json:"after"`
	To    time.Time `json:"to"`
	// AfterLocal and ToLocal are to After and To what [State].DecidedLocal is to Decided.
	AfterLocal time.Time `json:"afterLocal,omitzero"`
	ToLocal    time.Time `json:"toLocal,omitzero"`
	Left       int64     `json:"left"`  // how many times wait; there can be more than were counted
	Cause      string    `json:"cause"` // [WasMissed] or [Backfilled]
	// Again says that a backfill also runs times that have run.
	Again bool `json:"again,omitempty"`
	// Latest marks the latest time of a pause so far. It runs only if no later time comes in that pause.
	Latest bool `json:"latest,omitempty"`
	// Times has the times of the schedule before it was replaced. Nil: they did not change.
	Times *Spec `json:"times,omitempty"`
}

type answered struct {
	At time.Time `json:"at"`
	Answer
}

// Bounds of the state.
const (
	maxRecent       = 10
	maxSkipped      = 10
	maxRunning      = 1000
	maxStretches    = 200
	maxAnswers      = 1000
	keepAnswers     = 10 * time.Minute
	maxTextBytes    = 300     // of a reason, a failure or a request ID
	maxCountedSkips = 1000    // more times that are skipped together count as this many
	maxCountedWaits = 100_000 // the same for times that wait; also the largest backfill
)

// Exists reports whether there is a schedule.
func (s *State) Exists() bool { return !s.Created.IsZero() }

// hadAllRuns reports whether the schedule has reached [Spec].Runs.
func (s *State) hadAllRuns() bool { return s.Spec.Runs > 0 && s.Counted >= s.Spec.Runs }

// clone returns a copy whose changes do not change s.
func (s *State) clone() *State {
	c := *s
	c.Running, c.Backlog, c.Releases = slices.Clone(s.Running), slices.Clone(s.Backlog), slices.Clone(s.Releases)
	c.Recent, c.Skipped, c.Answers = slices.Clone(s.Recent), slices.Clone(s.Skipped), slices.Clone(s.Answers)
	if s.Queued != nil {
		queued := *s.Queued
		c.Queued = &queued
	}
	return &c
}

// Answer returns the answer to a request.
func (s *State) Answer(request string) (Answer, bool) {
	for _, a := range s.Answers {
		if a.Request == request {
			return a.Answer, true
		}
	}
	return Answer{}, false
}

// finish adds a run to those that have ended.
func (s *State) finish(r Run) {
	s.Recent = last(append(s.Recent, r), maxRecent)
}

// LastCompleted returns the run with the last result: the completed one with the latest time. It is zero if none is known.
func (s *State) LastCompleted() Run {
	latest := s.Completed
	for _, r := range s.Recent {
		if r.Status == history.Completed.String() && !r.Time.Before(latest.Time) {
			latest = r
		}
	}
	return latest
}

// claim keeps backfills from running the times in (after, to].
func (s *State) claim(after, to time.Time) {
	s.Ran = s.Ran.with(after, to)
	if n := len(s.Ran); n > maxSpans {
		if end := time.Unix(s.Ran[n-maxSpans-1][1], 0).UTC(); end.After(s.KnownFrom) { // a backfill claims older times, too
			s.KnownFrom = end
		}
		s.Ran = s.Ran[n-maxSpans:]
	}
}

// unclaim lets a backfill run the time t.
func (s *State) unclaim(t time.Time) { s.Ran = s.Ran.without(t.Add(-time.Second), t) }

// skip records that times up to t do not run. It extends the last entry if that has the same reason, so that
// a frequent reason does not push out the others.
func (s *State) skip(t time.Time, count int64, reason string) {
	s.SkippedCount += count
	reason = short(reason)
	if i := len(s.Skipped) - 1; i >= 0 && s.Skipped[i].Reason == reason && t.After(s.Skipped[i].Time) {
		count += max(s.Skipped[i].Count, 1)
		s.Skipped = s.Skipped[:i]
	}
	if count == 1 {
		count = 0 // not shown
	}
	s.Skipped = last(append(s.Skipped, SkippedTime{t, count, reason}), maxSkipped)
}

// missedWait reports whether missed times wait.
func (s *State) missedWait() bool { return len(s.Backlog) > 0 && s.Backlog[0].Cause == WasMissed }

// lastMissed returns the last missed times that wait; nil: none.
func (s *State) lastMissed() *stretch {
	for i := len(s.Backlog) - 1; i >= 0; i-- {
		if s.Backlog[i].Cause == WasMissed {
			return &s.Backlog[i]
		}
	}
	return nil
}

// wait adds times to the backlog. Missed ones come before those of backfills.
func (s *State) wait(w stretch) {
	if w.Cause == Backfilled {
		s.Backlog = append(s.Backlog, w)
		return
	}
	before := s.lastMissed()
	if before != nil && before.Times == nil && !before.Latest && !w.Latest && before.To.Equal(w.After) {
		before.To, before.Left = w.To, before.Left+w.Left
		return
	}
	i := slices.IndexFunc(s.Backlog, func(w stretch) bool { return w.Cause == Backfilled })
	if i < 0 {
		i = len(s.Backlog)
	}
	s.Backlog = slices.Insert(s.Backlog, i, w)
}

func last[T any](all []T, most int) []T { return all[max(0, len(all)-most):] }

// short cuts a text after maxTextBytes.
func short(text string) string {
	if len(text) <= maxTextBytes {
		return text
	}
	end := maxTextBytes
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "…"
}

package schedule

import (
	"bytes"
	"cmp"
	"encoding/json"
	"time"

	"github.com/reprise-run/reprise/internal/cron"
)

// Spec is a schedule: when something happens, what it is, and what to do if it cannot happen then. It is
// stored as JSON.
//
// Retention spares the completed run with the latest time. Copies of runs under other IDs belong to the schedule, and
// the rewind of an earlier time must allow repeats. After a restore, the times since the backup run in order.
type Spec struct {
	Name        string            `json:"name"`
	Description string            `json:"description,omitempty"`
	Tags        map[string]string `json:"tags,omitempty"` // of the schedule, and of the orchestrations that it starts

	// Cron has five fields, or six with seconds. Every is an interval. It counts from From, or else from
	// 1970-01-01 00:00, so that 15m means each quarter of an hour. Whole days follow the clocks of Zone. A schedule
	// has one of the two. Nodes store a weekday such as 05 as 5, and a step such as */60 as 0.
	Cron  string   `json:"cron,omitempty"`
	Every Duration `json:"every,omitempty"`
	// Zone is a name such as Europe/Berlin. Empty: UTC.
	Zone string `json:"zone,omitempty"`
	// Jitter delays each time by up to that much.
	Jitter Duration `json:"jitter,omitempty"`
	// From and Until bound the times. Zero: no bound. Until itself is not among them.
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// Runs ends the schedule after so many runs. 0: never.
	Runs int64 `json:"runs,omitempty"`

	Target Target `json:"target"`

	// Without Overlap and Missed, a schedule whose input names its time runs every time, in order. Only of a pause, it
	// runs just the latest. Other schedules have [Skip] and [RunLatest].
	Overlap Overlap `json:"overlap,omitempty"`
	Missed  Missed  `json:"missed,omitempty"`
	// TooLate is how late a missed time may be to run at all. 0: any time later.
	TooLate Duration `json:"tooLate,omitempty"`

	forRelease06
	counting
}

// forRelease06 is what a stored spec has besides its settings.
type forRelease06 struct {
	// KeepsResult makes a node of release 0.6 keep the last result, as this release always does. Each step sets it.
	KeepsResult bool `json:"keepLastResult,omitempty"`
}

// Settings returns the spec without what nodes add when they store it.
func (s Spec) Settings() Spec {
	s.forRelease06, s.counting = forRelease06{}, counting{}
	return s
}

// Equal reports whether two schedules do the same. A default may be written out in only one of them.
func (s Spec) Equal(other Spec) bool {
	a, errA := json.Marshal(s.withDefaults())
	b, errB := json.Marshal(other.withDefaults())
	return errA == nil && errB == nil && bytes.Equal(a, b)
}

func (s Spec) withDefaults() Spec {
	if s.Zone = cmp.Or(s.Zone, "UTC"); !s.Target.NamesTime() {
		s.Overlap, s.Missed = cmp.Or(s.Overlap, Skip), cmp.Or(s.Missed, RunLatest)
	}
	s.Cron, s.From, s.Until = cron.Portable(s.Cron), s.From.UTC(), s.Until.UTC()
	return s.Settings()
}

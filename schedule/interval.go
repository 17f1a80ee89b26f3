package schedule

import (
	"fmt"
	"time"
)

// Level is the format level from which a schedule stores its origin and its [Declaration].
const Level = 8

const day = 24 * time.Hour

// epoch is the first time of an interval without From. No schedule has an earlier time.
var epoch = time.Unix(0, 0).UTC()

// counting is what a stored spec knows about its interval. It is stored, so that nodes with other zone data agree.
type counting struct {
	// Origin is nil in the spec of a user, where it follows from the settings. In a state, nil is the zero origin.
	Origin *origin `json:"origin,omitempty"`
}

// origin says where an interval counts from. The zero value is 1970-01-01 00:00 UTC.
type origin struct {
	Seconds int64 `json:"seconds,omitempty"` // after the epoch; less than the interval
	Local   bool  `json:"local,omitempty"`   // it counts on the clocks of the zone
}

// origin returns the stored origin, or else the one that the settings ask for.
func (s *Spec) origin(zone *time.Location) (o origin) {
	if s.Origin != nil {
		return *s.Origin
	}
	every := int64(time.Duration(s.Every) / time.Second)
	if every <= 0 {
		return o
	}
	o.Local = time.Duration(s.Every)%day == 0 && zone != time.UTC
	if !s.From.IsZero() {
		first := wholeSecond(s.From)
		if o.Seconds = first.Unix(); o.Local {
			_, ahead := first.In(zone).Zone()
			o.Seconds += int64(ahead)
		}
		o.Seconds = (o.Seconds%every + every) % every
	}
	return o
}

// wholeSecond rounds a time up.
func wholeSecond(t time.Time) time.Time { return t.Add(time.Second - 1).Truncate(time.Second) }

// stored returns the spec of a state for [NewCalendar].
func (s Spec) stored() *Spec {
	if s.Origin == nil {
		s.Origin = &origin{}
	}
	return &s
}

// newOrigin returns what a state stores for the settings of a spec.
func (s Spec) newOrigin(env Env) *origin {
	if s.Origin = nil; s.Every == 0 || env.OldForms {
		return nil
	}
	zone, err := loadZone(s.Zone)
	if err != nil { // the calendar reports it
		return nil
	}
	if o := s.origin(zone); o != (origin{}) {
		return &o
	}
	return nil
}

// intervalWarnings tells of a schedule that keeps the times which it had before intervals counted from From.
func (s *State) intervalWarnings() []string {
	if s.Spec.Origin != nil || s.Spec.newOrigin(Env{}) == nil {
		return nil
	}
	return []string{"its interval counts from 1970-01-01 00:00 UTC, as in release 0.6; to count from its first time, in its zone, give it a new --from"}
}

// interval is times with a fixed distance, in seconds.
type interval struct{ every, origin int64 }

func newInterval(s *Spec, zone *time.Location) (times, error) {
	every := time.Duration(s.Every)
	if every < time.Second || every%time.Second != 0 {
		return nil, fmt.Errorf(`every: an interval of %v is not possible; use whole seconds, such as "90s" or "15m"`, every)
	}
	o := s.origin(zone)
	i := interval{int64(every / time.Second), o.Seconds}
	if o.Local {
		return &clock{shown: i.next, zone: zone}, nil
	}
	return i, nil
}

func (i interval) next(after time.Time) time.Time {
	past := ((after.Unix()-i.origin)%i.every + i.every) % i.every
	return time.Unix(after.Unix()-past+i.every, 0).UTC()
}

package schedule

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/internal/cron"

	// Without the zones of the operating system, as in an empty container, a node could not run a schedule
	// that another node has accepted.
	_ "time/tzdata"
)

// Calendar knows the times of a schedule. It never changes, so goroutines may share it.
type Calendar struct {
	name        string
	times       times
	zone        *time.Location
	jitter      time.Duration
	from, until time.Time
	first       time.Time // of an interval, if the clocks have shown that time before; otherwise zero
	misread     bool      // release 0.3 finds other times in the expression
}

// times are the times of a schedule without its bounds.
type times interface {
	// next returns the first time after the given one. Zero: there is none.
	next(after time.Time) time.Time
}

// NewCalendar returns the calendar of a schedule. It reads only the fields for times: Cron, Every, Zone,
// Jitter, From and Until; and the name, on which [Calendar.Delay] depends.
func NewCalendar(s *Spec) (*Calendar, error) {
	zone, err := loadZone(s.Zone)
	if err != nil {
		return nil, err
	}
	c := &Calendar{name: s.Name, zone: zone, jitter: time.Duration(s.Jitter), from: s.From, until: s.Until}
	switch {
	case s.Cron != "" && s.Every != 0:
		return nil, errors.New("cron, every: a schedule has only one of them; remove the other")
	case s.Cron != "":
		c.times, err = newClock(s.Cron, zone)
		c.misread = cron.Misread(s.Cron)
	case s.Every != 0:
		c.times, err = newInterval(s, zone)
	default:
		return nil, errors.New(`cron: the schedule has no times; set cron, such as "0 2 * * *" for 02:00 each day, or every, such as "15m"`)
	}
	if err != nil {
		return nil, err
	}
	if s.Every != 0 && c.localClock() != nil && c.from.After(epoch) && c.times.next(c.from.Add(-1)).Sub(c.from) > day/2 {
		c.first = wholeSecond(c.from)
	}
	return c, nil
}

func loadZone(name string) (*time.Location, error) {
	zone, err := time.LoadLocation(name) // empty: UTC
	if err != nil || name == "Local" {
		return nil, fmt.Errorf(`zone: %.64q is not in the time zone database; use a name such as "Europe/Berlin" or "UTC"`, name)
	}
	return zone, nil
}

// Zone returns the time zone of the schedule.
func (c *Calendar) Zone() *time.Location { return c.zone }

// Next returns the first scheduled time after the given one, in UTC. Zero: there is none.
func (c *Calendar) Next(after time.Time) time.Time {
	if after.Before(c.from) {
		after = c.from.Add(-1) // From itself can be a scheduled time
	}
	if after.Before(epoch) {
		after = epoch.Add(-1)
	}
	next := c.times.next(after)
	if after.Before(c.first) {
		next = c.first
	}
	if next.IsZero() || !c.until.IsZero() && !next.Before(c.until) {
		return time.Time{}
	}
	return next.UTC()
}

// Delay returns how long after its scheduled time a run begins. It is the same each time, and so short that
// the run begins before the next scheduled time. It has whole seconds: then the runs of many schedules share
// their log entries.
func (c *Calendar) Delay(at time.Time) time.Duration {
	below := c.jitter
	if below <= 0 {
		return 0
	}
	if next := c.Next(at); !next.IsZero() {
		below = min(below, next.Sub(at))
	}
	hash := xxhash.Sum64String(c.name + " " + strconv.FormatInt(at.Unix(), 10))
	return time.Duration(hash % uint64(below)).Truncate(time.Second)
}

// clock is a cron expression, or an interval of whole days, in a time zone.
type clock struct {
	// shown returns the next time that the clocks show. Both times are what they show, as a time in UTC.
	shown func(after time.Time) time.Time
	// everyHour says that the expression names no hours. Such a schedule runs whenever the clocks of the zone
	// show a matching time. With hours, each matching time of a day happens once; see [clock.next].
	everyHour bool
	zone      *time.Location
}

func newClock(text string, zone *time.Location) (*clock, error) {
	expression, err := cron.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("cron: %w", err)
	}
	return &clock{shown: expression.Next, everyHour: expression.EveryHour(), zone: zone}, nil
}

// next looks for times in one period after the other. In a period, the clocks of the zone have the same
// distance to UTC. The expression sees what the clocks show as a time in UTC, and so knows nothing of zones.
//
// When clocks are put forward, they skip some times, and when they are put back, they repeat some. If the
// expression names hours, a skipped time becomes the beginning of the new period, and a repeated time does
// not count again. Both follow if the search in the new period begins where the one before has ended.
func (c *clock) next(after time.Time) time.Time {
	begin, end, ahead := c.period(after)
	from := after.UTC().Add(ahead)
	if !c.everyHour {
		from = c.reached(after)
	}
	for {
		shown := c.shown(from)
		if shown.IsZero() {
			return time.Time{}
		}
		at := shown.Add(-ahead)
		switch {
		case at.Before(begin):
			return begin // clocks have skipped this time
		case end.IsZero() || at.Before(end):
			return at
		}
		from, begin = end.Add(ahead-1), end
		_, end, ahead = c.period(begin)
		if c.everyHour {
			from = begin.Add(ahead - 1)
		}
	}
}

// reached returns the latest time that the clocks have shown up to a moment, as a time in UTC.
func (c *clock) reached(at time.Time) time.Time {
	begin, _, ahead := c.period(at)
	shown := at.UTC().Add(ahead)
	if !begin.IsZero() {
		_, _, before := c.period(begin.Add(-1))
		if seen := begin.Add(before - 1); shown.Before(seen) {
			return seen
		}
	}
	return shown
}

// period returns when the zone's present distance to UTC begins and ends, and how far its clocks are ahead.
// Zero: it has no beginning or no end. A period can end although the distance stays, such as with a year.
func (c *clock) period(t time.Time) (begin, end time.Time, ahead time.Duration) {
	t = t.In(c.zone)
	begin, end = t.ZoneBounds()
	if !end.IsZero() && !end.After(t) {
		// On the last day of a leap year, the end can be a day too early (golang.org/issue/81583).
		end = t.Truncate(24 * time.Hour).Add(24 * time.Hour)
	}
	_, seconds := t.Zone()
	return begin.UTC(), end.UTC(), time.Duration(seconds) * time.Second
}

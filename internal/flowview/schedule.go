package flowview

import (
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/parse"
	"github.com/reprise-run/reprise/schedule"
)

// ZoneOf returns the zone of a schedule, or UTC if only the nodes know that zone.
func ZoneOf(s schedule.Spec) *time.Location {
	if zone, err := time.LoadLocation(s.Zone); err == nil {
		return zone
	}
	return time.UTC
}

// TimeIn reads a time with a zone, or a time or a day in the zone of a schedule.
func TimeIn(text string, zone *time.Location) (time.Time, error) {
	at, err := parse.Time(text, zone)
	// Beside the times of a schedule, commands print "your time", with a name such as CST that only this machine explains.
	if here, hereErr := parse.Time(text, time.Local); err != nil && hereErr == nil && strings.HasSuffix(text, here.Format(" MST")) {
		return here, nil
	}
	return at, err
}

// DayAfter returns the first moment of the next day, which is not midnight where the clocks skip that.
func DayAfter(day time.Time) time.Time {
	next := time.Date(day.Year(), day.Month(), day.Day()+1, 0, 0, 0, 0, day.Location())
	if next.Day() == day.Day() {
		_, next = next.ZoneBounds()
	}
	return next
}

// BackfillRange reads the first and the last moment of a backfill. Each is a time, a day or an age. A day belongs to
// the range as a whole.
func BackfillRange(s schedule.Spec, first, last string, now time.Time) (from, to time.Time, err error) {
	zone := ZoneOf(s)
	read := func(text string) (time.Time, error) {
		at, err := TimeIn(text, zone)
		if err != nil {
			return parse.Past(text, now.In(zone))
		}
		return at, nil
	}
	if from, err = read(first); err != nil {
		return from, to, fmt.Errorf("the start of the range: %w", err)
	}
	if to, err = read(last); err != nil {
		return from, to, fmt.Errorf("the end of the range: %w", err)
	}
	if parse.IsDate(last) {
		to = DayAfter(to).Add(-time.Nanosecond)
	}
	if to.Before(from) {
		const layout = time.DateTime + " MST"
		err = fmt.Errorf("the range ends before it begins: from %s to %s", from.In(zone).Format(layout), to.In(zone).Format(layout))
	}
	return history.Bound(from), history.Bound(to), err
}

package schedules

import (
	"sync"

	"github.com/reprise-run/reprise/schedule"
)

// calendars keeps calendars, so that expressions are not parsed for each run. The zero value is ready. It is
// safe for concurrent use.
type calendars struct {
	mu    sync.Mutex // guards known
	known map[calendarKey]*schedule.Calendar
}

// calendarKey has what a calendar depends on.
type calendarKey struct {
	name, cron, zone string // the name only if there is jitter
	every, jitter    schedule.Duration
	from, until      int64
	origin           int64
	local            bool
}

// maxCalendars is how many calendars are kept. Most schedules share theirs with others.
const maxCalendars = 10_000

// of returns the calendar of a schedule.
func (c *calendars) of(s *schedule.Spec) (*schedule.Calendar, error) {
	key := calendarKey{cron: s.Cron, zone: s.Zone, every: s.Every, jitter: s.Jitter}
	if s.Jitter != 0 {
		key.name = s.Name
	}
	if o := s.Origin; o != nil { // a state always says
		key.origin, key.local = o.Seconds, o.Local
	}
	if !s.From.IsZero() {
		key.from = s.From.UnixNano()
	}
	if !s.Until.IsZero() {
		key.until = s.Until.UnixNano()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.known[key]; known != nil {
		return known, nil
	}
	made, err := schedule.NewCalendar(s)
	if err != nil {
		return nil, err
	}
	if c.known == nil || len(c.known) >= maxCalendars {
		c.known = map[calendarKey]*schedule.Calendar{}
	}
	c.known[key] = made
	return made, nil
}

package partition

import (
	"time"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Clock is the partition's clock. It shows the leader's wall clock, but never runs backward. While
// the wall clock is behind, it advances at half the speed of the leader's monotonic clock until
// they meet.
type Clock struct{ found, last time.Time }

// NewClock returns a clock that continues from the last value in the log.
func NewClock(last time.Time) Clock {
	last = rows.NormalTime(last)
	return Clock{found: last, last: last}
}

// ContinuedFrom returns the value from which the clock continued: the last one of earlier leaders.
func (c *Clock) ContinuedFrom() time.Time { return c.found }

// Now returns the time without advancing the clock.
func (c *Clock) Now() time.Time { return c.last }

// Advance advances the clock and returns the time. wall is the wall clock, elapsed the time since
// the last call by the monotonic clock.
func (c *Clock) Advance(wall time.Time, elapsed time.Duration) time.Time {
	wall = rows.NormalTime(wall)
	if !wall.Before(c.last) {
		c.last = wall
		return c.last
	}
	if elapsed > 0 {
		c.last = c.last.Add(elapsed / 2)
	}
	return c.last
}

//go:build long

package sim

import (
	"sync"
	"time"
)

// wallClock is the clock of a machine. It can be wrong, and run too fast or too slow.
type wallClock struct {
	mu    sync.Mutex    // guards all below
	since time.Time     // correct time of the last change
	ahead time.Duration // how far the clock was ahead at that time
	drift float64       // how much it gains in each second after that
}

// read returns the time that the clock shows.
func (c *wallClock) read() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	return now.Add(c.aheadAt(now))
}

func (c *wallClock) aheadAt(now time.Time) time.Duration {
	if c.drift == 0 {
		return c.ahead
	}
	return c.ahead + time.Duration(c.drift*float64(now.Sub(c.since)))
}

// set makes the clock jump, so that it is ahead of the correct time by a duration.
func (c *wallClock) set(ahead time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since, c.ahead = time.Now(), ahead
}

// run makes the clock run faster, or slower if drift is negative. With 0.5 it gains half a second in
// each second.
func (c *wallClock) run(drift float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.ahead, c.since, c.drift = c.aheadAt(now), now, drift
}

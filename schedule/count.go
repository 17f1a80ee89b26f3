package schedule

import "time"

// last returns the last time in (after, to]. Zero: there is none.
func (c *Calendar) last(after, to time.Time) time.Time {
	found := c.upTo(after, to)
	if found.IsZero() {
		return found
	}
	if next := c.upTo(found, to); next.IsZero() {
		return found
	}
	// All times are whole seconds. The search is for the last second that a time follows. One follows low,
	// and none follows high+1.
	low, high := found.Unix(), to.Unix()
	for low < high {
		middle := low + (high-low+1)/2
		if next := c.upTo(time.Unix(middle, 0), to); next.IsZero() {
			high = middle - 1
		} else {
			low, found = next.Unix()-1, next
		}
	}
	return found
}

// upTo returns the first time in (after, to]. Zero: there is none.
func (c *Calendar) upTo(after, to time.Time) time.Time {
	next := c.Next(after)
	if next.After(to) {
		return time.Time{}
	}
	return next
}

// count counts the times in (after, to], and stops when it has reached most.
func (c *Calendar) count(after, to time.Time, most int64) int64 {
	n := int64(0)
	for n < most {
		if after = c.upTo(after, to); after.IsZero() {
			break
		}
		n++
	}
	return n
}

package quota

import (
	"math"
	"time"
)

// Limit lets AtOnce things run at a time, and Count begin in each period Per, on average. Zero means no limit.
type Limit struct {
	AtOnce, Count int
	Per           time.Duration
}

// Share is a part of a [Limit]. Zero allows nothing, if the limit has that field.
type Share struct{ AtOnce, Count int }

// Whole returns the share of a counter that has the limit for itself.
func (l Limit) Whole() Share { return Share{l.AtOnce, l.Count} }

// Nth returns the share of one of n equal counters. The first ones get the remainder.
func (l Limit) Nth(place, n int) Share {
	part := func(whole int) int {
		if whole%n > place {
			return whole/n + 1
		}
		return whole / n
	}
	return Share{part(l.AtOnce), part(l.Count)}
}

// Fraction returns n/of of the limit, rounded down.
func (l Limit) Fraction(n, of int) Share {
	part := func(whole int) int { return whole/of*n + int(int64(whole%of)*int64(n)/int64(of)) }
	return Share{part(l.AtOnce), part(l.Count)}
}

// Starves reports whether nothing can ever begin with a share.
func (l Limit) Starves(s Share) bool {
	return l.AtOnce > 0 && s.AtOnce == 0 || l.Count > 0 && s.Count == 0
}

// Within reports whether s is not larger than other.
func (s Share) Within(other Share) bool { return s.AtOnce <= other.AtOnce && s.Count <= other.Count }

// Min returns the smaller value of each field.
func (s Share) Min(other Share) Share {
	return Share{min(s.AtOnce, other.AtOnce), min(s.Count, other.Count)}
}

// Plus returns the sum of two shares.
func (s Share) Plus(other Share) Share { return Share{s.AtOnce + other.AtOnce, s.Count + other.Count} }

// Minus returns what is left of s without other.
func (s Share) Minus(other Share) Share { return Share{s.AtOnce - other.AtOnce, s.Count - other.Count} }

// Usage is how much of a share is in use. In the zero value nothing runs, and the whole burst of a rate may begin.
type Usage struct {
	Running int
	// Tokens is how many may begin now. Each start takes one, and they come back with time.
	Tokens   float64
	refilled time.Time
}

// Admits reports whether one more may begin. If only the rate forbids that, wait is for how long.
func (u *Usage) Admits(l Limit, s Share, now time.Time) (ok bool, wait time.Duration) {
	return u.AdmitsBeside(l, s, Share{}, now)
}

// AdmitsBeside is like Admits, but leaves a part of the share unused, so that it can be lent.
func (u *Usage) AdmitsBeside(l Limit, s, unused Share, now time.Time) (ok bool, wait time.Duration) {
	switch {
	case l.AtOnce > 0 && u.Running >= s.AtOnce-unused.AtOnce:
		return false, 0
	case l.Per <= 0:
		return true, 0
	case s.Count == 0:
		return false, l.Per // never, until the share grows
	}
	u.Refill(l, s, now)
	lacking := float64(1+unused.Count) - u.Tokens
	if lacking <= 0 {
		return true, 0
	}
	return false, max(time.Duration(math.Ceil(lacking*float64(l.Per)/float64(s.Count))), time.Millisecond)
}

// Refill adds the tokens that a share has earned until now. Call it before the share changes, so that no token is
// earned twice. A time before that of the last call earns nothing.
func (u *Usage) Refill(l Limit, s Share, now time.Time) {
	switch {
	case l.Per <= 0:
		return
	case u.IsNew():
		u.Tokens, u.refilled = float64(s.Count), now
	case now.After(u.refilled):
		u.Tokens, u.refilled = u.Tokens+float64(now.Sub(u.refilled))*float64(s.Count)/float64(l.Per), now
	}
	u.Tokens = min(u.Tokens, float64(s.Count))
}

// IsNew reports whether the usage has yet to get its first tokens.
func (u *Usage) IsNew() bool { return u.refilled.IsZero() }

// Leaves reports whether a part of the share is unused, with all of its tokens.
func (u *Usage) Leaves(l Limit, s, part Share, now time.Time) bool {
	u.Refill(l, s, now)
	return (l.AtOnce == 0 || u.Running <= s.AtOnce-part.AtOnce) && (l.Per <= 0 || u.Tokens >= float64(part.Count))
}

package limiters

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Limiter is the row of a limiter.
type Limiter struct {
	// Declared are the rates of the code, and DeclaredAt is when the newest activity with them was scheduled.
	Declared   history.Rates
	DeclaredAt time.Time
	Set        history.RateSettings
	// Version changes whenever a key may get a permit earlier than it was told.
	Version int64

	hold   *history.Hold
	opened int64 // how often the holds of all keys were ended
	// replaced has hashes of the rates that newer ones have replaced, the latest first.
	replaced [4]int64
	// redeclared is when code has last changed the rates.
	redeclared time.Time
}

// Key is the row of a key of a limiter. The zero value stands for a key without a row.
type Key struct {
	Set history.RateSettings

	hold         *history.Hold
	opened       int64     // the hold is valid while the limiter has the same number
	slot         time.Time // of the last permit
	calls, units window

	callsSpan, unitsSpan span
}

// takeRates takes the rates of an activity, unless a later one has declared its own. It reports whether the row has changed.
func (l *Limiter) takeRates(r history.Rates, scheduled, now time.Time) bool {
	if scheduled = rows.NormalTime(scheduled); !scheduled.After(l.DeclaredAt) {
		return false
	}
	if r != l.Declared || l.Version == 0 {
		l.newVersion(now)
	}
	l.Declared, l.DeclaredAt = r, scheduled
	return true
}

// rollbackAfter is how long no code must have used the present rates until a call with earlier ones is a rollback.
const rollbackAfter = time.Minute

// Declare takes the rates of an activity, and reports whether the row has changed. A later activity wins, but an old
// release cannot raise the rates of a newer one that is in use.
func (l *Limiter) Declare(r history.Rates, scheduled, now time.Time) bool {
	since := rows.NormalTime(scheduled).Sub(l.DeclaredAt)
	if since <= 0 || r == l.Declared || l.DeclaredAt.IsZero() {
		return l.takeRates(r, scheduled, now)
	}
	earlier := slices.Contains(l.replaced[:], hashOfRates(r))
	if earlier && since < rollbackAfter && l.isRaise(r) {
		return false
	}
	// Earlier rates soon after a change come from the release that is being replaced.
	rollsOut := earlier && now.Sub(l.redeclared) < rollbackAfter
	l.redeclared = rows.NormalTime(now)
	if last := hashOfRates(l.Declared); !rollsOut && !slices.Contains(l.replaced[:], last) {
		copy(l.replaced[1:], l.replaced[:])
		l.replaced[0] = last
	}
	return l.takeRates(r, scheduled, now)
}

// IsNewRaise reports whether rates allow more than the declared ones, and are not those of an earlier release.
func (l *Limiter) IsNewRaise(r history.Rates) bool {
	return !l.DeclaredAt.IsZero() && l.isRaise(r) && !slices.Contains(l.replaced[:], hashOfRates(r))
}

func (l *Limiter) isRaise(r history.Rates) bool {
	return allowsMore(r.Calls, l.Declared.Calls) || allowsMore(r.Units, l.Declared.Units) || r.Burst > l.Declared.Burst
}

// hashOfRates is stored, so it must never change. It is not 0.
func hashOfRates(r history.Rates) int64 {
	return int64(rows.Hash(0, fmt.Sprintf("%d %d %d %d %d", r.Calls.Amount, r.Calls.Window, r.Units.Amount, r.Units.Window, r.Burst))>>1 | 1)
}

func allowsMore(q, than history.Quota) bool {
	return than.Amount > 0 && (q.Amount == 0 || float64(q.Amount)/q.Window.Seconds() > float64(than.Amount)/than.Window.Seconds())
}

// newVersion uses the time, so that a limiter that was deleted repeats no version.
func (l *Limiter) newVersion(now time.Time) { l.Version = max(l.Version+1, rows.Nanos(now)) }

// Change carries out what an operator wants, except for a deletion. k is nil unless the change is for a key.
func (l *Limiter) Change(k *Key, c history.LimiterChange, now time.Time) {
	l.newVersion(now)
	set, hold := &l.Set, &l.hold
	if k != nil {
		set, hold = &k.Set, &k.hold
	}
	if c.Reset {
		*set = history.RateSettings{}
	}
	*set = overridden(*set, c.Set)
	switch {
	case c.Open:
		if *hold = nil; k == nil {
			l.opened++
		}
	case c.Hold:
		if *hold = (&history.Hold{Reason: c.Reason}); c.HoldFor > 0 {
			(*hold).Until = rows.NormalTime(now.Add(c.HoldFor))
		}
		if k != nil {
			k.opened = l.opened
		}
	}
}

func overridden(s, by history.RateSettings) history.RateSettings {
	if by.Calls != nil {
		s.Calls = by.Calls
	}
	if by.Units != nil {
		s.Units = by.Units
	}
	if by.Burst != nil {
		s.Burst = by.Burst
	}
	return s
}

// Rates returns the rates that apply to a key. The zero key has those of the limiter.
func (l *Limiter) Rates(k *Key) history.Rates {
	r, s := l.Declared, overridden(l.Set, k.Set)
	if s.Calls != nil {
		r.Calls = *s.Calls
	}
	if s.Units != nil {
		r.Units = *s.Units
	}
	if s.Burst != nil {
		r.Burst = *s.Burst
	}
	r.Burst = min(r.Burst, r.Calls.Amount)
	return r
}

// Hold returns the hold that closes a key for longest, or nil if it is open. The zero key has that of the limiter.
func (l *Limiter) Hold(k *Key, now time.Time) *history.Hold {
	h := longerHold(l.hold, l.ownHold(k))
	if h == nil || !h.Until.IsZero() && !h.Until.After(now) {
		return nil
	}
	return new(*h)
}

// Close closes a key, unless its own hold lasts longer.
func (l *Limiter) Close(k *Key, h history.Hold) {
	k.hold, k.opened = longerHold(l.ownHold(k), &h), l.opened
}

func (l *Limiter) ownHold(k *Key) *history.Hold {
	if k.opened != l.opened {
		return nil
	}
	return k.hold
}

func longerHold(a, b *history.Hold) *history.Hold {
	if a == nil || b != nil && !a.Until.IsZero() && (b.Until.IsZero() || b.Until.After(a.Until)) {
		return b
	}
	return a
}

// NeededUntil returns from when a key is as good as one without a row; false if it never is.
func (l *Limiter) NeededUntil(k *Key) (time.Time, bool) {
	r, h := l.Rates(k), l.ownHold(k)
	if k.Set != (history.RateSettings{}) || h != nil && h.Until.IsZero() {
		return time.Time{}, false
	}
	until := latest(k.calls.emptyAt(r.Calls, k.callsSpan), k.units.emptyAt(r.Units, k.unitsSpan))
	if h != nil {
		until = latest(until, h.Until)
	}
	return until, true
}

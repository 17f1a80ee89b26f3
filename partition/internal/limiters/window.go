package limiters

import (
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// window remembers what a key of a limiter has granted in the last window of a quota, oldest first.
//
// Time is divided into cells, [windowCells] for each window. All grants of a cell share a bucket, and count as if they were
// made with the last one. So a window has a bounded size, and errs only on the safe side.
type window []bucket

type bucket struct {
	at     int64 // nanoseconds since 1970; it may be in the future
	amount int64
}

const (
	windowCells = 64
	// maxBucket keeps sums from overflowing. It is more than any quota.
	maxBucket = 2 * history.MaxQuotaAmount
)

// span is the longest window that has applied lately. Buckets stay for that long, also while other rates apply: during
// a rollout, two releases declare their rates in turns.
type span struct {
	length time.Duration
	until  time.Time
}

// longer returns the quota with the window for which buckets must stay.
func (s span) longer(q history.Quota, now time.Time) history.Quota {
	if now.Before(s.until) && (q.Amount == 0 || s.length > q.Window) {
		return history.Quota{Amount: 1, Window: s.length}
	}
	return q
}

// note notes that a quota applies now.
func (s *span) note(q history.Quota, now time.Time) {
	if q.Amount > 0 && s.longer(q, now) == q {
		*s = span{q.Window, rows.NormalTime(now.Add(q.Window))}
	}
}

// sameCell reports whether two grants share a bucket. Those that the quota no longer counts have the cells of the span.
func (s span) sameCell(q history.Quota, now time.Time, earlier, later int64) bool {
	if q.Amount == 0 || later <= rows.Nanos(now)-int64(q.Window) {
		q = s.longer(q, now)
	}
	cell := max(int64(q.Window)/windowCells, 1)
	return earlier/cell == later/cell
}

// live returns the buckets that still count.
func (w window) live(q history.Quota, now time.Time) window {
	if q.Amount == 0 {
		return nil
	}
	for len(w) > 0 && w[0].at <= rows.Nanos(now)-int64(q.Window) {
		w = w[1:]
	}
	return w
}

func (w window) sum() (sum int64) {
	for _, b := range w {
		sum += b.amount
	}
	return sum
}

// with returns a new window that also has an amount at a time, and nothing that has ceased to count.
func (w window) with(q history.Quota, s span, now, at time.Time, amount int64) window {
	kept := s.longer(q, now)
	if w = w.live(kept, now); kept.Amount == 0 || amount == 0 {
		return w
	}
	i := len(w)
	for i > 0 && w[i-1].at > rows.Nanos(at) {
		i--
	}
	all := slices.Concat(w[:i], window{{rows.Nanos(at), min(amount, maxBucket)}}, w[i:])
	merged := all[:1]
	for _, b := range all[1:] {
		if last := &merged[len(merged)-1]; s.sameCell(q, now, last.at, b.at) {
			*last = bucket{b.at, min(last.amount+b.amount, maxBucket)}
		} else {
			merged = append(merged, b)
		}
	}
	return merged
}

// without returns a window in which less was granted at a time. If that no longer counts, nothing changes.
func (w window) without(q history.Quota, s span, now, at time.Time, amount int64) window {
	w = w.live(s.longer(q, now), now)
	i := slices.IndexFunc(w, func(b bucket) bool { return b.at >= rows.Nanos(at) })
	if i < 0 || !s.sameCell(q, now, rows.Nanos(at), w[i].at) {
		return w
	}
	if w = slices.Clone(w); w[i].amount <= amount {
		return slices.Delete(w, i, i+1)
	}
	w[i].amount -= amount
	return w
}

// fitsAt returns when an amount fits, at the earliest now. One that is larger than the quota fits into an empty window.
func (w window) fitsAt(q history.Quota, now time.Time, amount int64) time.Time {
	w = w.live(q, now)
	at := now
	for sum := w.sum(); len(w) > 0 && sum+amount > q.Amount; w = w[1:] {
		sum, at = sum-w[0].amount, rows.FromNanos(w[0].at).Add(q.Window)
	}
	return at
}

// emptyAt returns when nothing counts any more.
func (w window) emptyAt(q history.Quota, s span) time.Time {
	if len(w) == 0 {
		return time.Time{}
	}
	return latest(rows.FromNanos(w[len(w)-1].at).Add(q.Window), s.until)
}

// Permits are spread evenly: each has a slot, one interval after that of the one before. A slot that has passed
// can still be used for a while. That allows a burst, and lets a busy key make up for the time of calls and commits.
const (
	// catchUp is how old a slot of a busy key may be.
	catchUp = 100 * time.Millisecond
	// quietAfter is how long after its next slot a key still counts as busy.
	quietAfter = 500 * time.Millisecond
)

func interval(r history.Rates) time.Duration {
	if r.Calls.Amount == 0 {
		return 0
	}
	return r.Calls.Window / time.Duration(r.Calls.Amount)
}

// nextSlot returns the first slot that can be used.
func (k *Key) nextSlot(r history.Rates, now time.Time) time.Time {
	next, age := k.slot.Add(interval(r)), time.Duration(max(r.Burst-1, 0))*interval(r)
	if now.Sub(next) <= quietAfter {
		age = max(age, catchUp)
	}
	return latest(next, now.Add(-age))
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// Allowance is what a key may grant at one moment.
type Allowance struct {
	calls, units int64
	unused       bool // no units count
}

// Allowance returns what the rates allow now. It does not look at holds.
func (k *Key) Allowance(r history.Rates, now time.Time) Allowance {
	calls, units := k.Used(r, now)
	a := Allowance{math.MaxInt64, math.MaxInt64, units == 0}
	if r.Units.Amount > 0 {
		a.units = r.Units.Amount - units
	}
	if r.Calls.Amount > 0 {
		a.calls = r.Calls.Amount - calls
	}
	if step := interval(r); step > 0 {
		a.calls = min(a.calls, int64(now.Add(step).Sub(k.nextSlot(r, now))/step))
	}
	return a
}

// Take takes a permit, if there is one. A cost above the whole quota must not wait for ever, so it gets a window to itself.
func (a *Allowance) Take(cost int64) bool {
	if a.calls <= 0 || cost > a.units && !a.unused {
		return false
	}
	a.calls, a.units, a.unused = a.calls-1, a.units-cost, a.unused && cost == 0
	return true
}

// NextPermit returns from when the calls, and from when the units, allow a permit with a cost.
func (k *Key) NextPermit(r history.Rates, now time.Time, cost int64) (byCalls, byUnits time.Time) {
	byCalls = k.calls.fitsAt(r.Calls, now, 1)
	if interval(r) > 0 {
		byCalls = latest(byCalls, k.nextSlot(r, now))
	}
	return byCalls, k.units.fitsAt(r.Units, now, cost)
}

// UseSlots uses the slots of permits that the allowance had.
func (k *Key) UseSlots(r history.Rates, now time.Time, permits int64) {
	k.slot = k.nextSlot(r, now).Add(time.Duration(permits-1) * interval(r))
}

// FreeSlots takes back the slots of permits that nobody got.
func (k *Key) FreeSlots(r history.Rates, permits int64) {
	k.slot = k.slot.Add(-time.Duration(min(permits, r.Calls.Amount)) * interval(r))
}

// Count counts calls and units as of a time. A copy of k that was made before does not change.
func (k *Key) Count(r history.Rates, now, at time.Time, calls, units int64) {
	k.callsSpan.note(r.Calls, now)
	k.unitsSpan.note(r.Units, now)
	k.calls, k.units = k.calls.with(r.Calls, k.callsSpan, now, at, calls), k.units.with(r.Units, k.unitsSpan, now, at, units)
}

// GiveBack takes units off those that were counted as of a time.
func (k *Key) GiveBack(r history.Rates, now, at time.Time, units int64) {
	k.units = k.units.without(r.Units, k.unitsSpan, now, at, units)
}

// TakeBack takes calls and units off those that were counted as of a time.
func (k *Key) TakeBack(r history.Rates, now, at time.Time, calls, units int64) {
	k.calls = k.calls.without(r.Calls, k.callsSpan, now, at, calls)
	k.GiveBack(r, now, at, units)
}

// Used returns the calls and the units that count now.
func (k *Key) Used(r history.Rates, now time.Time) (calls, units int64) {
	return k.calls.live(r.Calls, now).sum(), k.units.live(r.Units, now).sum()
}

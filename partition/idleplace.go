package partition

import (
	"cmp"
	"time"

	"github.com/reprise-run/reprise/history"
)

// In a queue with [history.QueueLimits].FreeWhileWaiting, a run that only waits for an event or an update gives its place
// up. The owner sees the same messages as for WithoutPlace, but the code and the history know nothing of it. So the run
// must have a place again before its next turn, and is held until then, like a run that has not begun.

// IsIdle reports whether the run must call [WakeIdle] before its next turn. p may be nil.
func (p *Place) IsIdle() bool { return p != nil && p.Idle && p.State == PlaceNone }

// IsWaking reports whether an idle run has work again, and waits for its place. p may be nil.
func (p *Place) IsWaking() bool { return p != nil && p.Idle && p.State == PlaceAsked }

// MayIdle reports whether a run has a place that it does not need unless a message wants a turn. A run that was asked
// to end keeps it, because a newer run may be waiting for its cleanup.
func MayIdle(s Reader, a Address, r *Record) (may bool, err error) {
	if !r.HasPlace() || !r.Place.Frees || !onlyWaits(r) || r.IsParked() || r.IsClaiming() || !r.CancelRequested.IsZero() {
		return false, nil
	}
	if r.Timers == 0 {
		return true, nil
	}
	var grace *history.AwaitedStep // the code waits for a function that runs on
	var failed error
	err = ReadTimers(s, a, func(id int32, due time.Time) bool {
		var value []byte
		if value, failed = s.Get(Timer{Due: due, Address: a, Kind: UserTimer, ID: id}.Key()); failed == nil {
			grace, failed = DecodeAwaited(value)
		}
		return grace == nil && failed == nil
	})
	return grace == nil, cmp.Or(err, failed)
}

// onlyWaits reports whether the code waits for an event or an update, and for no step but timers.
func onlyWaits(r *Record) bool {
	return len(r.Awaits)+len(r.Updates) > 0 && len(r.Retries) == 0 && r.Activities+r.Children+r.Calls+r.Sections == 0
}

// Idle gives up the place of a run for which [MayIdle] holds, and writes the record. The caller sends the messages.
func Idle(s Store, a Address, r *Record, now time.Time) ([]OutboxMessage, error) {
	var fx Effects
	if err := releasePlace(s, a, r, Turn{Ended: now}, nil, &fx); err != nil {
		return nil, err
	}
	r.Place.Idle = true
	return fx.Sent, SaveRecord(s, a, r)
}

// WakeIdle asks for the place of an idle run, and writes the record. The caller sends the messages.
func WakeIdle(s Store, a Address, r *Record, now time.Time) ([]OutboxMessage, error) {
	var fx Effects
	ask(a, r, PlaceAsked, now, &fx).Returning = true
	return fx.Sent, SaveRecord(s, a, r)
}

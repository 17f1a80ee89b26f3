package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// createTimer arms a timer of the orchestrator.
func createTimer(s Store, a Address, r *Record, id int32, b *history.TimerCreated, fx *Effects) {
	timer := Timer{Due: rows.NormalTime(b.FireAt), Address: a, Kind: UserTimer, ID: id, Step: b.Step}
	if r.Worker != nil {
		// The Java SDK cuts the time of a turn to milliseconds, and sets another timer if the result is too early.
		timer.Due = rows.NormalTime(timer.Due.Add(time.Millisecond - 1).Truncate(time.Millisecond))
	}
	rows.ArmTimer(s, timer)
	s.Set(timerOfKey(a, id), encodeDue(timer.Due))
	r.Timers++
	fx.Armed = append(fx.Armed, timer)
}

// cancelTimer deletes a timer of the orchestrator, or its TimerFired event if that still waits.
func cancelTimer(s Store, a Address, r *Record, timerID int32, waiting []*InboxMessage, fx *Effects) error {
	if err := removeTimer(s, a, r, timerID); err != nil {
		return err
	}
	return dropOutcome(s, a, r, timerID, waiting, fx)
}

// removeTimer deletes a timer of the orchestrator, if it is there.
func removeTimer(s Store, a Address, r *Record, timerID int32) error {
	key := timerOfKey(a, timerID)
	value, err := s.Get(key)
	if err != nil || value == nil {
		return err
	}
	due, err := decodeDue(value)
	if err != nil {
		return err
	}
	s.Delete(Timer{Due: due, Address: a, Kind: UserTimer, ID: timerID}.Key())
	s.Delete(key)
	r.Timers--
	return nil
}

// timerOfKey is the key of the row by which an instance finds its timer.
func timerOfKey(a Address, timerID int32) []byte { return rows.NumberedKey(a, TableTimersOf, timerID) }

func encodeDue(due time.Time) []byte {
	c := pack.NewRecord(16, 1)
	c.Time(&due)
	return c.W.Bytes()
}

func decodeDue(value []byte) (due time.Time, err error) {
	c := pack.OpenRecord(value)
	c.Time(&due)
	return due, c.Close()
}

// ReadTimers calls fn with the armed timers of an instance in the order of
// their IDs until it returns false.
func ReadTimers(r Reader, a Address, fn func(timerID int32, due time.Time) bool) error {
	return rows.ReadNumbered(r, a, TableTimersOf, decodeDue, fn)
}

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
	s.Set(timerOfKey(a, id), TimerRow{timer.Due, fx.since}.encode())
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

// TimerRow is that row. Since is when the timer was armed; zero: that is not known.
type TimerRow struct{ Due, Since time.Time }

func (t TimerRow) encode() []byte {
	c := pack.NewRecord(32, pack.Count(1, !t.Since.IsZero()))
	c.Time(&t.Due)
	c.Time(&t.Since)
	return c.W.Bytes()
}

func decodeTimerRow(value []byte) (t TimerRow, err error) {
	c := pack.OpenRecord(value)
	c.Time(&t.Due)
	c.Time(&t.Since)
	return t, c.Close()
}

func encodeDue(due time.Time) []byte { return TimerRow{Due: due}.encode() }

func decodeDue(value []byte) (time.Time, error) {
	t, err := decodeTimerRow(value)
	return t.Due, err
}

// ReadTimerRows is [ReadTimers] with the whole rows.
func ReadTimerRows(r Reader, a Address, fn func(timerID int32, t TimerRow) bool) error {
	return rows.ReadNumbered(r, a, TableTimersOf, decodeTimerRow, fn)
}

// ReadTimers calls fn with the armed timers of an instance in the order of
// their IDs until it returns false.
func ReadTimers(r Reader, a Address, fn func(timerID int32, due time.Time) bool) error {
	return rows.ReadNumbered(r, a, TableTimersOf, decodeDue, fn)
}

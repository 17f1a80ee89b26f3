package partition

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// TimerKind says what a timer is for. The numbers are stored.
type TimerKind byte

// The kinds of timers.
const (
	UserTimer   TimerKind = 1 // a TimerCreated of an orchestrator; ID is the event's
	RetryTimer  TimerKind = 2 // the next attempt of an activity; ID is the activity's
	StartTimer  TimerKind = 3 // a scheduled start
	SignalTimer TimerKind = 4 // a scheduled operation of an entity; ID is its number
	PlaceTimer  TimerKind = 5 // the deadline of a run that waits in a queue
	QueueTimer  TimerKind = 6 // a grace for which a queue keeps the place of a run that has ended

	// The time limits of pending activities. ID is the activity's.
	OutsideTimer TimerKind = 16 // of an attempt that is completed from outside
	StartByTimer TimerKind = 17 // until a node begins an attempt
	CloseByTimer TimerKind = 18 // of all attempts together
)

// String returns the kind's name.
func (k TimerKind) String() string {
	switch k {
	case UserTimer:
		return "timer"
	case RetryTimer:
		return "retry"
	case StartTimer:
		return "start"
	case PlaceTimer:
		return "place"
	case QueueTimer:
		return "queue"
	case OutsideTimer:
		return "outside"
	case StartByTimer:
		return "start-by"
	case CloseByTimer:
		return "close-by"
	case SignalTimer:
		return "signal"
	}
	return fmt.Sprintf("kind-%d", byte(k))
}

// Timer is a row of the table of timers. The key contains all of it but Step.
type Timer struct {
	Due     time.Time
	Address Address
	Kind    TimerKind
	ID      int32
	Step    *history.AwaitedStep // nil unless it is a grace; see [DecodeAwaited]
}

// Key is the key of the timer's row. Keys sort by due time.
func (t Timer) Key() []byte {
	key := tableKey(t.Address.Partition, TableTimers, 8+len(t.Address.path)+5)
	key = appendTime(key, t.Due)
	key = append(key, t.Address.path...)
	key = append(key, byte(t.Kind))
	return binary.BigEndian.AppendUint32(key, uint32(t.ID))
}

// ParseTimer reads the key of a timer's row.
func ParseTimer(key []byte) (Timer, error) {
	if len(key) < tableHeader+8 {
		return Timer{}, fmt.Errorf("timer key %q is too short", key)
	}
	t := Timer{Due: timeOfKey(key[tableHeader : tableHeader+8])}
	var rest []byte
	var err error
	t.Address, rest, err = parseAddress(binary.BigEndian.Uint32(key), key[tableHeader+8:])
	if err != nil {
		return t, err
	}
	if len(rest) != 5 {
		return t, fmt.Errorf("timer key of %s has %d bytes behind the instance", t.Address, len(rest))
	}
	t.Kind = TimerKind(rest[0])
	t.ID = int32(binary.BigEndian.Uint32(rest[1:]))
	return t, nil
}

// describeTimer returns one line about the key of a timer's row, for people.
func describeTimer(key []byte) (string, error) {
	t, err := ParseTimer(key)
	return fmt.Sprintf("timers %s %s %s #%d", clockText(t.Due), t.Address, t.Kind, t.ID), err
}

// armTimer writes the row of a timer.
func armTimer(s Store, t Timer) { s.Set(t.Key(), timerValue(t.Step)) }

// createTimer arms a timer of the orchestrator.
func createTimer(s Store, a Address, r *Record, id int32, b *history.TimerCreated, fx *Effects) {
	timer := Timer{Due: normalTime(b.FireAt), Address: a, Kind: UserTimer, ID: id, Step: b.Step}
	if r.Worker != nil {
		// The Java SDK cuts the time of a turn to milliseconds, and sets another timer if the result is too early.
		timer.Due = normalTime(timer.Due.Add(time.Millisecond - 1).Truncate(time.Millisecond))
	}
	armTimer(s, timer)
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
func timerOfKey(a Address, timerID int32) []byte { return numberedKey(a, TableTimersOf, timerID) }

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
	return readNumbered(r, a, TableTimersOf, decodeDue, fn)
}

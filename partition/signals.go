package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Signal names a scheduled operation of an entity. It has a row of its own until it is due by
// the partition's clock. Then it becomes a message.
type Signal struct {
	ID  int32
	Due time.Time
}

// signalKey is the key of a scheduled operation, without the number of its piece.
func signalKey(a Address, id int32) []byte { return rows.NumberedKey(a, TableSignals, id) }

// ScheduleSignal stores an operation of an entity until it is due.
func ScheduleSignal(s Store, a Address, r *Record, m *InboxMessage) (Timer, error) {
	if err := deleteSource(s, a, r, m); err != nil {
		return Timer{}, err
	}
	body := m.Event.Body.(*history.EntityOperationSignaled)
	t := Timer{Due: rows.NormalTime(body.ScheduledTime), Address: a, Kind: SignalTimer, ID: r.Entity.NextSignal}
	r.Entity.NextSignal++
	r.Entity.Scheduled++
	r.ScheduledBytes += payloadBytes(m)
	rows.Set(s, signalKey(a, t.ID), history.EncodeEvents([]history.Event{m.Event}))
	rows.ArmTimer(s, t)
	writeEntity(s, a, r)
	return t, nil
}

// A delayed signal that an entity sends to itself is its timer, and ends with it. It takes no lane, so none is on its way
// when the entity is deleted. It keeps its Target, which tells it from the signals of others.

// IsOwnTimer reports whether an operation that waits for an entity is such a signal.
func IsOwnTimer(b history.Body) bool {
	signal, ok := b.(*history.EntityOperationSignaled)
	return ok && signal.Target != ""
}

// cancelOwnTimers deletes the timers of an entity. due are those that have become messages.
func cancelOwnTimers(s Store, a Address, r *Record, due []*InboxMessage) error {
	for _, m := range due {
		if err := deleteSource(s, a, r, m); err != nil {
			return err
		}
	}
	if r.Entity.Scheduled == 0 {
		return nil
	}
	var own []*InboxMessage
	from := rows.Key(a, TableSignals, 0)
	err := rows.ScanWhole(s, from, rows.PrefixEnd(from), func(row, data []byte, pieces int) (bool, error) {
		_, id, err := rows.ParseNumberedKey(row)
		if err != nil {
			return false, err
		}
		event, err := rows.DecodeEvent(data)
		if err == nil && IsOwnTimer(event.Body) {
			at := rows.NormalTime(event.Body.(*history.EntityOperationSignaled).ScheduledTime)
			own = append(own, &InboxMessage{Event: event, Signal: &Signal{id, at}, Pieces: pieces})
		}
		return true, err
	})
	if err != nil {
		return fmt.Errorf("read scheduled operations of %s: %w", a, err)
	}
	for _, m := range own {
		removeSignal(s, a, r, m)
	}
	return nil
}

// ReadSignal returns a scheduled operation as a message, or nil if there is none with that ID.
func ReadSignal(r Reader, a Address, id int32, due time.Time) (*InboxMessage, error) {
	var m *InboxMessage
	from := signalKey(a, id)
	err := rows.ScanWhole(r, from, rows.PrefixEnd(from), func(_, data []byte, pieces int) (bool, error) {
		event, err := rows.DecodeEvent(data)
		if err == nil {
			m = &InboxMessage{Event: event, Signal: &Signal{id, due}, Pieces: pieces}
		}
		return false, err
	})
	if err != nil {
		return nil, fmt.Errorf("read scheduled operation %d of %s: %w", id, a, err)
	}
	return m, nil
}

// ScanSignals calls fn with the scheduled operations of an entity, in the order of their IDs, until it returns
// false.
func ScanSignals(r Reader, a Address, fn func(history.Event) bool) error {
	from := rows.Key(a, TableSignals, 0)
	err := rows.ScanWhole(r, from, rows.PrefixEnd(from), func(_, data []byte, _ int) (bool, error) {
		event, err := rows.DecodeEvent(data)
		return err == nil && fn(event), err
	})
	if err != nil {
		return fmt.Errorf("read scheduled operations of %s: %w", a, err)
	}
	return nil
}

// removeSignal deletes the rows of a scheduled operation that has become a message.
func removeSignal(s Store, a Address, r *Record, m *InboxMessage) {
	rows.Delete(s, signalKey(a, m.Signal.ID), m.Pieces)
	s.Delete(Timer{Due: m.Signal.Due, Address: a, Kind: SignalTimer, ID: m.Signal.ID}.Key())
	r.Entity.Scheduled--
	r.ScheduledBytes = max(r.ScheduledBytes-payloadBytes(m), 0) // records of older versions do not count it
	m.Signal, m.Pieces = nil, 0
}

package partition

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// InboxMessage is a message that has arrived for an instance. It waits in the memory of the
// leader, or is stored in the inbox. Before it is stored, one of the other fields may say from
// which row it comes.
type InboxMessage struct {
	Event history.Event
	// Number is the row of the inbox. 0: the message is not stored.
	Number uint64
	// OutboxNumber is the row of the partition's lane to itself. 0: the message does not come from
	// there.
	OutboxNumber uint64
	// Signal is the row of a scheduled operation that is due. Nil: the message does not come
	// from there.
	Signal *Signal
	// Pieces is how many pieces the row has that the message comes from.
	Pieces int
	// Inline bounds the bytes of its row that are in the entry itself, unless it is 0. It is not stored.
	Inline int

	omitted      int  // bytes of payload that are only in the row; see [InboxMessage.OmitPayload]
	omittedStart int  // the part of them that is a start
	old          bool // it is an outcome from before a rewind; see [markReturned]
}

// EndsPause reports whether the message only asks for the episode after one that was [history.Episode.Paused]. It is
// the first in the inbox, gets a turn of its own, and is not recorded. A guarded run also gets one to release held steps.
func (m *InboxMessage) EndsPause() bool {
	return m.Event.Body.Kind() == history.KindOrchestratorStarted
}

// Looks says for which events the code has looked into the inbox without waiting.
type Looks struct {
	// Last is the [history.Episode.Look] of the last turn.
	Last string
	// Earlier are the ones before it, since the code has last waited.
	Earlier []string
}

// maxLooked bounds [Looks].Earlier. A full list stands for all names.
const maxLooked = 32

// HasLooked reports whether a look counts as one of [Looks].Earlier.
func (l *Looks) HasLooked(look string) bool {
	return len(l.Earlier) >= maxLooked || slices.Contains(l.Earlier, look)
}

func (l *Looks) noteLooks(ep history.Episode) {
	if !ep.Paused() {
		l.Earlier = nil
	} else if l.Last != "" && !l.HasLooked(l.Last) {
		l.Earlier = append(slices.Clip(l.Earlier), l.Last)
	}
	l.Last = ep.Look()
}

// recallLooks sets the looks as they were after these rows of the history.
func (l *Looks) recallLooks(rows [][]history.Event) {
	l.Last, l.Earlier = "", nil
	for _, events := range rows {
		if !isSteering(events) {
			l.noteLooks(history.Episode{Decided: events})
		}
	}
}

// RefusedEvent returns the name of an event that the instance cannot get before its code has gone on, or "".
func (r *Record) RefusedEvent() string {
	for _, look := range r.Looks.Earlier {
		if look != r.Looks.Last {
			name, _ := history.IsLook(&history.PatchApplied{Patch: look})
			return name
		}
	}
	return ""
}

// RecordUntried sets [Record].UntriedIn.
func RecordUntried(s Store, a Address, r *Record, epoch uint64) error {
	r.UntriedIn = epoch
	return writeRecord(s, a, r)
}

// middleNumber is the lowest number that messages of an inbox get when they arrive. When an
// instance continues as new, some messages must come before those that are stored. They get
// numbers below middleNumber, so that the stored ones need not be written again. Older
// versions began with 1.
const middleNumber = 1 << 40

// StoreMessages stores messages in the inbox and deletes the rows that they came from.
// Messages that are stored already stay where they are. Then it writes the record.
func StoreMessages(s Store, a Address, r *Record, messages []*InboxMessage) error {
	for _, m := range messages {
		if m.Number != 0 {
			continue
		}
		if err := deleteSource(s, a, r, m); err != nil {
			return err
		}
		storeMessage(s, a, r, m, r.nextNumber(), rows.UnsplitBytes)
	}
	setReady(s, a, r)
	if r.Entity != nil {
		addToList(s, a, r)
	}
	return writeRecord(s, a, r)
}

// nextNumber returns the number of the next message that arrives.
func (r *Record) nextNumber() uint64 {
	if r.NextMessage < middleNumber {
		r.NextMessage += middleNumber
	}
	r.NextMessage++
	return r.NextMessage - 1
}

// storeMessage stores a message under a number. At most inline bytes of it are in the entry
// itself, the rest is written ahead.
func storeMessage(s Store, a Address, r *Record, m *InboxMessage, number uint64, inline int) {
	noteArrival(s, a, r, m)
	m.Number = number
	r.Stored++
	addStored(r, payloadBytes(m))
	if m.Inline > 0 {
		inline = min(inline, m.Inline)
	}
	m.Pieces = rows.SetWithin(s, inboxKey(a, number), history.EncodeEvents([]history.Event{m.Event}), inline)
}

// noteArrival remembers updates, calls of clients and requests to end as soon as they are in the
// inbox or in the history.
func noteArrival(s Store, a Address, r *Record, m *InboxMessage) {
	switch b := m.Event.Body.(type) {
	case *history.UpdateRequested:
		acceptUpdate(s, a, r, b)
	case *history.EntityOperationCalled:
		acceptCall(s, a, r, b)
	case *history.ExecutionCancelRequested:
		if r.CancelRequested.IsZero() {
			r.CancelRequested, r.CancelReason = m.Event.Time, b.Reason
		}
	}
}

func payloadBytes(m *InboxMessage) int64 { return int64(m.PayloadBytes()) }

// inboxKey is the key of a row of the inbox, without the number of its piece.
func inboxKey(a Address, number uint64) []byte {
	return binary.BigEndian.AppendUint64(rows.Key(a, TableInbox, 8+2), number)
}

// ReadInbox returns the stored messages of an instance, oldest first.
func ReadInbox(r Reader, a Address) ([]*InboxMessage, error) {
	var messages []*InboxMessage
	err := ScanInbox(r, a, func(m *InboxMessage) bool {
		messages = append(messages, m)
		return true
	})
	return messages, err
}

// ScanInbox calls fn with the stored messages of an instance, in order, until it returns false.
func ScanInbox(r Reader, a Address, fn func(*InboxMessage) bool) error {
	from := rows.Key(a, TableInbox, 0)
	err := rows.ScanWhole(r, from, rows.PrefixEnd(from), func(row, data []byte, pieces int) (bool, error) {
		event, err := rows.DecodeEvent(data)
		if err != nil {
			return false, err
		}
		return fn(&InboxMessage{Event: event, Number: binary.BigEndian.Uint64(row[len(row)-8:]), Pieces: pieces}), nil
	})
	if err != nil {
		return fmt.Errorf("read inbox of %s: %w", a, err)
	}
	return nil
}

// clearInbox deletes all stored messages. It must not delete rows of a next execution, which
// uses the numbers outside of this one's, in both directions.
func clearInbox(s Store, a Address, r *Record) error {
	for _, numbers := range [][2]uint64{{0, middleNumber / 2}, {middleNumber - uint64(r.Prepended), r.NextMessage}} {
		if numbers[0] < numbers[1] {
			if err := rows.DeleteAll(s, inboxKey(a, numbers[0]), inboxKey(a, min(numbers[1], r.NextMessage))); err != nil {
				return err
			}
		}
	}
	r.Stored = 0
	addStored(r, -r.StoredBytes)
	return nil
}

// deleteSource deletes the row that a message comes from: its row of the inbox, or the rows
// that wait for it, such as the pending activity of a TaskCompleted.
func deleteSource(s Store, a Address, r *Record, m *InboxMessage) error {
	if m.Number != 0 {
		rows.Delete(s, inboxKey(a, m.Number), m.Pieces)
		r.Stored--
		addStored(r, -payloadBytes(m))
		return nil
	}
	if m.OutboxNumber != 0 {
		DeleteDelivered(s, a.Partition, m)
	}
	if m.Signal != nil {
		removeSignal(s, a, r, m)
	}
	decision, _ := history.OutcomeOf(m.Event.Body)
	switch m.Event.Body.(type) {
	case *history.TaskCompleted, *history.TaskFailed:
		return endActivity(s, a, r, decision, m)
	case *history.TimerFired:
		return removeTimer(s, a, r, decision)
	case *history.SubOrchestrationInstanceCompleted, *history.SubOrchestrationInstanceFailed:
		return removeChild(s, a, r, decision)
	case *history.EntityOperationCompleted, *history.EntityOperationFailed:
		return removeCall(s, a, r, decision)
	case *history.EntityLockGranted:
		return enterSection(s, a, decision)
	}
	return nil
}

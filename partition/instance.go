package partition

import (
	"bytes"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// NewRecord returns the record of a new instance. It does not write it.
func NewRecord(started *history.ExecutionStarted, now time.Time) *Record {
	var place *Place
	if started.Queue != nil {
		place = &Place{Entry: *started.Queue, Ticket: history.Ticket{Run: started.ExecutionID}}
	}
	return &Record{
		Place:          place,
		Execution:      started.ExecutionID,
		Name:           started.Name,
		Version:        started.Version,
		Status:         history.Pending,
		Created:        now,
		Updated:        now,
		ScheduledStart: started.ScheduledStart,
		LastID:         history.NoID,
		InboxUse:       InboxUse{NextMessage: 1},
		Tags:           started.Tags,
		Trace:          started.Trace,
		Parent:         started.Parent,
		Deadline:       started.Deadline,
	}
}

// ScheduleStart stores a scheduled start and arms its timer.
func ScheduleStart(s Store, a Address, r *Record, start *InboxMessage) (Timer, error) {
	t := Timer{Due: r.ScheduledStart, Address: a, Kind: StartTimer}
	rows.ArmTimer(s, t)
	r.StartArmed = true
	return t, StoreMessages(s, a, r, []*InboxMessage{start})
}

func disarmStart(s Store, a Address, r *Record) {
	if r.StartArmed {
		s.Delete(Timer{Due: r.ScheduledStart, Address: a, Kind: StartTimer}.Key())
		r.StartArmed = false
	}
}

// DeleteInstance deletes all rows of an instance that has ended.
//
// A new execution with the same ID may have written rows ahead. They stay if that execution
// numbers its messages from this record's NextMessage on, or before its Prepended ones.
func DeleteInstance(s Store, a Address, r *Record) error {
	return ReplaceInstance(s, a, r, new(Record))
}

func deleteAllButHistories(s Store, a Address, r *Record) error {
	if err := deletePending(s, a, r); err != nil {
		return err
	}
	unpark(s, a, r)
	disarmStart(s, a, r)
	setReady(s, a, r)
	deleteCustomStatus(s, a, r)
	reindex(s, a, r, r.terms(), nil)
	listChecks(s, a, r, "")
	releaseUnread(s, a, r)
	if err := unlist(s, a, r); err != nil {
		return err
	}
	if err := forgetKept(s, a, r); err != nil {
		return err
	}
	if err := deleteStreams(s, a, r); err != nil {
		return err
	}
	s.Delete(a.RecordKey())
	return nil
}

// deletePending deletes the pending activities and timers of an execution, and its inbox.
func deletePending(s Store, a Address, r *Record) error {
	if r.Activities > 0 {
		if err := removeAll(s, a, r, ReadActivities, removeActivity); err != nil {
			return err
		}
	}
	if err := retractOpen(s, a, r); err != nil {
		return err
	}
	if r.Timers > 0 {
		if err := removeAll(s, a, r, ReadTimers, removeTimer); err != nil {
			return err
		}
	}
	if r.Stored > 0 {
		return clearInbox(s, a, r)
	}
	return nil
}

// SaveRecord writes the record after a turn that only refused updates. [ApplyTurn] writes it
// after all other turns.
func SaveRecord(s Store, a Address, r *Record) error {
	unpark(s, a, r)
	setReady(s, a, r)
	return writeRecord(s, a, r)
}

// setReady puts the instance into the ready list if its next turn can run, and otherwise
// takes it out.
func setReady(s Store, a Address, r *Record) {
	ready := r.Stored > 0 && MayRunCode(r) && !r.StartArmed
	switch {
	case ready == r.Ready:
	case ready:
		s.Set(readyKey(a), rows.EmptyValue)
	default:
		s.Delete(readyKey(a))
	}
	r.Ready = ready
}

func readyKey(a Address) []byte { return rows.Key(a, TableReady, 0) }

func customStatusKey(a Address) []byte { return rows.Key(a, TableCustomStatus, 2) }

// ReadCustomStatus returns the custom status of an instance, or nil.
func ReadCustomStatus(r Reader, a Address) (history.Payload, error) {
	return rows.Read(r, customStatusKey(a))
}

// setCustomStatus writes the custom status if it changed. It is never split in pieces, so
// that each status overwrites the one before.
func setCustomStatus(s Store, a Address, r *Record, status history.Payload) error {
	if status == nil {
		deleteCustomStatus(s, a, r)
		return nil
	}
	key, size := rows.PieceKey(customStatusKey(a), 0), uint64(len(status))+1
	if size == r.CustomStatus {
		old, err := s.Get(key)
		if err != nil || len(old) >= rows.PieceHeader && bytes.Equal(old[rows.PieceHeader:], status) {
			return err
		}
	}
	r.CustomStatus = size
	s.Set(key, rows.PieceValue(1, status))
	return nil
}

func deleteCustomStatus(s Store, a Address, r *Record) {
	if r.CustomStatus != 0 {
		r.CustomStatus = 0
		s.Delete(rows.PieceKey(customStatusKey(a), 0))
	}
}

// removeNumbered deletes a row, if it is there, and counts it off.
func removeNumbered(s Store, key []byte, count *int64) error {
	value, err := s.Get(key)
	if err == nil && value != nil {
		s.Delete(key)
		*count--
	}
	return err
}

// removeAll calls remove with the numbers of all rows that read finds.
func removeAll[T any](s Store, a Address, r *Record,
	read func(Reader, Address, func(int32, T) bool) error, remove func(Store, Address, *Record, int32) error,
) error {
	var numbers []int32
	err := read(s, a, func(number int32, _ T) bool {
		numbers = append(numbers, number)
		return true
	})
	for _, number := range numbers {
		if err == nil {
			err = remove(s, a, r, number)
		}
	}
	return err
}

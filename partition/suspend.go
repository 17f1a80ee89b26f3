package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// A suspended instance has no turns. Its messages are stored, and wait until it is resumed. It may be
// parked, too, or wait for its scheduled start.

// Suspend suspends an instance and stores all messages that wait for it. The row of history that
// says so is nil if the instance has not begun: its history begins with its start.
func Suspend(s Store, a Address, r *Record, reason string, waiting []*InboxMessage, now time.Time) (row []byte, err error) {
	if !r.IsSuspended() { // else it gets a suspension of its own beside that of an ancestor
		r.Suspended = now
	}
	r.SuspendReason, r.OnlyAbove = reason, false
	row = recordSteering(s, a, r, &history.ExecutionSuspended{Reason: reason}, now)
	return row, StoreMessages(s, a, r, waiting)
}

// Resume lets a suspended instance have turns again. The row is as for [Suspend].
func Resume(s Store, a Address, r *Record, reason string, now time.Time) (row []byte, err error) {
	r.clearSuspension()
	row = recordSteering(s, a, r, &history.ExecutionResumed{Reason: reason}, now)
	setReady(s, a, r)
	return row, writeRecord(s, a, r)
}

func (r *Record) clearSuspension() {
	r.Suspended, r.SuspendReason = time.Time{}, ""
	r.SuspendsChildren, r.OnlyAbove, r.Above = false, false, history.SuspendedAbove{}
}

// recordSteering adds an event to the history that the code does not see.
func recordSteering(s Store, a Address, r *Record, body history.Body, now time.Time) (row []byte) {
	r.Updated = now
	if r.Episodes == 0 {
		return nil
	}
	events := []history.Event{arrivedEvent(now, history.OrchestratorStarted{}), arrivedEvent(now, body)}
	row = history.EncodeEvents(events)
	appendHistory(s, a, r, row)
	r.Episodes++
	r.Events += int64(len(events))
	return row
}

// isSteering reports whether [recordSteering] has written a row.
func isSteering(events []history.Event) bool {
	last := events[len(events)-1].Body.Kind()
	return last == history.KindExecutionSuspended || last == history.KindExecutionResumed
}

// IsSuspended reports whether the instance is suspended.
func (r *Record) IsSuspended() bool { return !r.Suspended.IsZero() }

// IsHeld reports whether the messages of the instance must wait, because it is parked or suspended, or awaits
// its place in a queue.
func (r *Record) IsHeld() bool { return r.IsParked() || r.IsStopped() }

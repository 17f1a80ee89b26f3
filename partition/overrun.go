package partition

import "github.com/reprise-run/reprise/history"

// NoteOverrun sets [Record].Overrun, and counts the events for which the instance had no room.
func NoteOverrun(s Store, a Address, r *Record, why *history.Failure, droppedEvents int64) error {
	r.Overrun, r.DroppedEvents = why, r.DroppedEvents+droppedEvents
	return writeRecord(s, a, r)
}

package partition

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// Each wait has its own begin, for people, because [Record].Updated moves with every turn and suspension. The begin of a
// step is in its row, and that of the other waits is in the record. Below format level 8, none is stored.

// WaitsLevel is that format level.
const WaitsLevel = 8

// beginOfWaits returns the time for the waits that begin in a turn; zero: it is not stored.
func (t Turn) beginOfWaits() time.Time {
	if len(t.Secret) == 0 { // it comes with the level
		return time.Time{}
	}
	return t.Began
}

// setAwaits notes the events and updates for which the code waits after a turn. A wait goes on unless the code has taken
// such a message. The record must have the skipped events of the turn.
func setAwaits(r *Record, t Turn) {
	var events, updates []string // that were taken
	for _, m := range t.Messages {
		switch b := m.Event.Body.(type) {
		case *history.EventRaised:
			if _, skipped := r.OutstandingEvent(b.Name); !skipped {
				events = append(events, history.EventName(b.Name))
			}
		case *history.UpdateRequested:
			updates = append(updates, history.EventName(b.Name))
		}
	}
	slices.Sort(events)
	slices.Sort(updates)
	var since []time.Time
	add := func(names, before, taken []string, began func(int) time.Time) {
		for _, name := range names {
			i, waited := slices.BinarySearch(before, name)
			if _, ended := slices.BinarySearch(taken, history.EventName(name)); waited && !ended {
				since = append(since, began(i))
			} else {
				since = append(since, t.Began)
			}
		}
	}
	if !t.beginOfWaits().IsZero() {
		add(t.Episode.Awaits, r.Awaits, events, r.AwaitsSince)
		add(t.Episode.Updates, r.Updates, updates, r.HandlesSince)
	}
	r.Awaits, r.Updates, r.namedSince = t.Episode.Awaits, t.Episode.Updates, since
}

// AwaitsSince returns since when the code has waited for the event with an index in Awaits.
func (r *Record) AwaitsSince(i int) time.Time {
	if len(r.namedSince) != len(r.Awaits)+len(r.Updates) {
		return r.Updated
	}
	return r.namedSince[i]
}

// HandlesSince is the same for Updates.
func (r *Record) HandlesSince(i int) time.Time { return r.AwaitsSince(len(r.Awaits) + i) }

// NoteParked is called before [Park]. The time stays through all tries with other code, until a turn is recorded.
func NoteParked(r *Record, now time.Time) {
	if r.parkedSince.IsZero() {
		r.parkedSince = now
	}
}

// ParkedSince returns since when a parked instance has had no turn.
func (r *Record) ParkedSince() time.Time { return orUpdated(r, r.parkedSince) }

// orUpdated returns the begin of a wait, or a later time if none is stored.
func orUpdated(r *Record, since time.Time) time.Time {
	if since.IsZero() {
		return r.Updated
	}
	return since
}

func timeField(t *time.Time, c *pack.Codec) {
	c.Array(1)
	c.Time(t)
}

// waitsForEntitySince returns the begin of the oldest wait for an answer or for the lock of an entity; zero: there is none.
func waitsForEntitySince(s Reader, a Address, r *Record, w history.Wait) (since time.Time, err error) {
	left := maxWaitRows
	note := func(target history.InstanceID, began time.Time) bool {
		if left--; string(target) == w.Target {
			since = orUpdated(r, began)
		}
		return since.IsZero() && left > 0
	}
	if w.Kind == history.WaitsForEntity {
		err = ReadCalls(s, a, func(_ int32, c Call) bool { return note(c.Target, c.Since) })
	} else {
		err = ReadSections(s, a, func(_ int32, x *Section) bool { return x.Entered || note(x.LockSet[x.Acquired], x.Since) })
	}
	return since, err
}

package partition

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A run that has ended with unread events stays until a person dismisses them, like one with steps to check: retention
// passes over it, and it has a row in [TableWaits]. The data of the events stays where it is, in the history or among the
// kept rows. Only a run that replaces it must move them; see undelivered.go.

var unreadWait = history.Wait{Kind: history.WaitsForUnread}

// IsKept reports whether the run has ended, and retention must leave it to a person, or to its batch. A part has a custom
// status only while items of it are set aside.
func (r *Record) IsKept() bool {
	return r.keepsUnread || r.KeptForCheck() || r.Status == history.Failed && r.CustomStatus != 0 && builtin.IsPart(r.Name)
}

// HasUnread reports whether the run has ended with events that its code has not taken, or has skipped.
func (r *Record) HasUnread() bool {
	return r.Status.Ended() && (slices.ContainsFunc(r.Untaken, isEvent) || slices.ContainsFunc(r.Skipped, isEvent))
}

func isEvent(u history.Untaken) bool  { return !u.Update && !batches.IsEvent(u.Name) }
func isUpdate(u history.Untaken) bool { return u.Update }

// unreadSince returns since when an event of an ended run needs a person.
func (r *Record) unreadSince(u history.Untaken) time.Time {
	if u.Arrived.After(r.Completed) {
		return u.Arrived
	}
	return r.Completed
}

// KeepUnread makes a stored run stay if it [Record.HasUnread]. It needs [history.UnhandledLevel].
func KeepUnread(s Store, a Address, r *Record) error {
	if r.keepsUnread || !r.HasUnread() || r.Listing == NotListed {
		return nil
	}
	r.keepsUnread = true
	s.Set(waitKey(a, r, unreadWait), rows.EmptyValue)
	s.Set(endedKey(a, r), endedValue(r))
	return writeRecord(s, a, r)
}

// releaseUnread deletes the row of a run that stays no longer. The caller writes the record.
func releaseUnread(s Store, a Address, r *Record) {
	if r.keepsUnread {
		r.keepsUnread = false
		s.Delete(waitKey(a, r, unreadWait))
	}
}

// DismissUnread forgets the events that an ended run has left unread up to a time. A rewind still delivers them.
func DismissUnread(s Store, a Address, r *Record, until time.Time) error {
	if !r.HasUnread() || r.Completed.After(until) {
		return nil
	}
	left := slices.Clone(r.Untaken)
	if r.Buffered > int64(len(left)) && r.Kept > 0 { // events may have come after the end
		x, err := ReadReceived(s, a, r)
		if err != nil {
			return err
		}
		left = nil
		for _, m := range x.unhandled {
			left = append(left, m.Untaken)
		}
	}
	left = slices.DeleteFunc(left, func(u history.Untaken) bool { return !r.unreadSince(u).After(until) })
	r.Untaken, r.Buffered = left[:min(len(left), history.MaxUntaken)], int64(len(left))
	r.Skipped, r.unreadEvents, r.DroppedEvents = slices.DeleteFunc(slices.Clone(r.Skipped), isEvent), nil, 0
	if r.keepsUnread && !r.HasUnread() {
		releaseUnread(s, a, r)
		s.Set(endedKey(a, r), endedValue(r))
	}
	return writeRecord(s, a, r)
}

// findUnread notes the runs that stay for their unread events.
func (f *finder) findUnread() error {
	return readToDismiss(f.state, f.Partition, f.Hub, history.WaitsForUnread, func(w countedWait) error {
		return f.readPicked(f.state, waitPrefix(f.Partition, f.Hub, w.Wait, 0), w.rows, 1, func(a Address, rec *Record) error {
			all := slices.Concat(rec.Untaken, rec.Skipped)
			f.found.note(history.Trouble{
				Kind: history.TroubleUnread, Title: "a run has ended without reading an event", Detail: detail(all[max(slices.IndexFunc(all, isEvent), 0)].String()),
				Count: w.rows, Oldest: rec.Completed, Example: a.ID, Filter: history.Filter{WaitsFor: unreadWait.String()}, Exact: true,
			})
			return nil
		})
	})
}

package partition

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A run that has ended with unread events stays until a person dismisses them, like one with steps to check: retention
// passes over it, and it has a row in [TableWaits]. The data of the events stays where it is, in the history or among the
// kept rows. Only a run that replaces it must move them; see [ReadUnread].

var unreadWait = history.Wait{Kind: history.WaitsForUnread}

// IsKept reports whether the run has ended, and retention must leave it to a person.
func (r *Record) IsKept() bool { return r.keepsUnread || r.KeptForCheck() }

// HasUnread reports whether the run has ended with events that its code has not taken, or has skipped.
func (r *Record) HasUnread() bool {
	return r.Status.Ended() && (slices.ContainsFunc(r.Untaken, isEvent) || slices.ContainsFunc(r.Skipped, isEvent))
}

func isEvent(u history.Untaken) bool { return !u.Update }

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
	if !r.HasUnread() {
		return nil
	}
	seen := func(u history.Untaken) bool { return isEvent(u) && !r.unreadSince(u).After(until) }
	r.Buffered -= int64(len(r.Untaken))
	r.Untaken, r.Skipped = slices.DeleteFunc(slices.Clone(r.Untaken), seen), slices.DeleteFunc(slices.Clone(r.Skipped), seen)
	if r.Buffered += int64(len(r.Untaken)); len(r.Untaken) == 0 { // those that are only counted go with the last listed one
		r.Buffered, r.DroppedEvents = 0, 0
	}
	if r.keepsUnread && !r.HasUnread() {
		releaseUnread(s, a, r)
		s.Set(endedKey(a, r), endedValue(r))
	}
	return writeRecord(s, a, r)
}

// maxFurtherUnread bounds how many events [ReadUnread] returns of those that the record only counts.
const maxFurtherUnread = 1000

// ReadUnread returns the unread events of an ended run with their data, oldest first. Those that it has skipped follow.
// An event whose data has found no room comes without it. Beyond those that the record lists, it returns at most room
// bytes, and one item that counts the rest.
func ReadUnread(s Reader, a Address, r *Record, room int) (all []history.Unhandled, _ error) {
	if !r.HasUnread() {
		return nil, nil
	}
	left := slices.DeleteFunc(slices.Concat(r.Untaken, r.Skipped), func(u history.Untaken) bool { return u.Update })
	more := r.Buffered - int64(len(r.Untaken))
	search := unreadSearch{wanted: left, listed: r.Untaken, most: int(min(more, maxFurtherUnread)), room: room}
	if err := search.run(s, a, r); err != nil {
		return nil, fmt.Errorf("read the unread events of %s: %w", a, err)
	}
	add := func(u history.Untaken, since time.Time, data history.Payload) {
		why := &history.Failure{Type: history.FailureEnded, Message: fmt.Sprintf("the run has ended as %s without reading it", r.Status), NonRetriable: true}
		if u.Skipped != "" {
			why.Type, why.Message = "", "the code has skipped it: "+u.Skipped
		}
		all = append(all, history.Unhandled{
			Kind: history.UnhandledUnread, Entity: a.ID, Operation: u.Name, Time: since, Input: data, InputBytes: u.Bytes, Failure: why,
		})
	}
	for i, u := range left {
		since := r.unreadSince(u)
		if add(u, since, search.data[i]); i != len(r.Untaken)-1 {
			continue
		}
		for _, b := range slices.Backward(search.further) { // a dismissal of the last listed one takes these along
			add(history.Untaken{Name: b.Name, Bytes: len(b.Input)}, since, b.Input)
		}
		if more -= int64(len(search.further)); more > 0 {
			why := &history.Failure{Message: fmt.Sprintf("the run has left %d more events unread", more), NonRetriable: true}
			all = append(all, history.Unhandled{Kind: history.UnhandledUnread, Entity: a.ID, Time: since, Failure: why, More: more})
		}
	}
	return all, nil
}

// unreadSearch finds the data of events. Code takes the events of one name in their order, so it begins with the newest.
type unreadSearch struct {
	wanted  []history.Untaken
	data    []history.Payload // of the wanted ones
	found   []bool
	missing int
	// further are unread events behind the listed ones, the newest first. most and room bound their number and their bytes.
	further    []*history.EventRaised
	listed     []history.Untaken
	most, room int
}

func (q *unreadSearch) run(s Reader, a Address, r *Record) error {
	q.data, q.found, q.missing = make([]history.Payload, len(q.wanted)), make([]bool, len(q.wanted)), len(q.wanted)
	events, _, err := readUntaken(s, a)
	q.look(events, true)
	oldest := slices.MinFunc(q.wanted, func(u, v history.Untaken) int { return u.Arrived.Compare(v.Arrived) }).Arrived
	h := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(e history.Event) bool {
		return !slices.ContainsFunc(q.wanted, func(u history.Untaken) bool { return isListedAs(e, u) }) && !q.isFurther(e, false)
	}}
	for episode := r.Episodes - 1; episode >= 0 && q.missing > 0 && err == nil; episode-- {
		if events, err = h.Episode(s, episode); len(events) > 0 && events[0].Time.Before(oldest) {
			break
		}
		q.look(events, false)
	}
	return err
}

func isListedAs(e history.Event, u history.Untaken) bool {
	b, ok := e.Body.(*history.EventRaised)
	return ok && b.Name == u.Name && e.Time.Equal(u.Arrived)
}

// look takes the events of an episode, or those that have never left the inbox.
func (q *unreadSearch) look(events []history.Event, ofInbox bool) {
next:
	for _, e := range slices.Backward(events) {
		input := history.PayloadOf(e.Body)
		for i, u := range slices.Backward(q.wanted) {
			if !q.found[i] && isListedAs(e, u) && len(input) == u.Bytes {
				q.data[i], q.found[i], q.missing = input, true, q.missing-1
				continue next
			}
		}
		if e.Omitted == 0 && q.isFurther(e, ofInbox) {
			if q.room -= len(input); q.room >= 0 {
				q.further = append(q.further, e.Body.(*history.EventRaised))
			}
		}
	}
}

// isFurther reports whether the search takes an event that the record may only count. One in the history is known to be
// unread if an older one with its name is, unless its note has let it move on to the next run.
func (q *unreadSearch) isFurther(e history.Event, ofInbox bool) bool {
	b, ok := e.Body.(*history.EventRaised)
	if !ok || len(q.listed) == 0 || len(q.further) >= q.most || q.room < 0 || e.Time.Before(q.listed[len(q.listed)-1].Arrived) {
		return false
	}
	return ofInbox || !e.HasNote() && slices.ContainsFunc(q.listed, func(u history.Untaken) bool { return u.Name == b.Name && u.Arrived.Before(e.Time) })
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

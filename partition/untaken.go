package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An instance that ends keeps maxUntakenBytes of the events in its inbox, and of later ones, for a rewind and for people. Each counts
// with untakenRowBytes besides its data.
const (
	maxUntakenBytes = 16 << 20
	untakenRowBytes = 1 << 10
)

// keepsInbox reports whether an end keeps so many events of an inbox, even beyond maxUntakenBytes. These are as many as
// clients may leave waiting, because a leader may keep a backlog out of the history.
func keepsInbox(events, bytes int64) bool { return events <= 10_000 && bytes <= maxCopiedBytes }

// KeepsInboxAtEnd reports whether the instance would keep the data of all its stored events if it ended now.
func (r *Record) KeepsInboxAtEnd() bool { return keepsInbox(r.Stored, r.StoredBytes) }

// AddUntaken adds an event to those that an ended instance has not taken. The caller writes the record.
func (r *Record) AddUntaken(u history.Untaken) {
	if len(r.Untaken) == 0 { // an earlier release has kept only the numbers
		if r.Buffered = 0; r.Kept == 0 { // otherwise it numbers the rows of events that a person has dismissed
			r.BufferedBytes = 0
		}
	}
	if r.Buffered++; len(r.Untaken) < history.MaxUntaken {
		r.Untaken = append(slices.Clip(r.Untaken), u)
	}
}

// InheritUntaken lets a new run show what the one that it replaces has not taken, and what that has inherited.
func (r *Record) InheritUntaken(old *Record) {
	all, more := old.inherited, old.moreInherited
	if len(old.Untaken) > 0 {
		all, more = slices.Concat(all, old.Untaken), more+old.Buffered-int64(len(old.Untaken))+old.DroppedEvents
	}
	cut := max(len(all)-history.MaxUntaken, 0)
	r.inherited, r.moreInherited = all[cut:], more+int64(cut)
}

// Inherited returns these events as the status lists them.
func (r *Record) Inherited() []history.Untaken {
	all := slices.Clone(r.inherited)
	if r.moreInherited > 0 {
		all = append(all, history.Untaken{More: r.moreInherited})
	}
	for i := range all {
		all[i].Replaced = true
	}
	return all
}

// OutstandingEvent returns the last event with a name, if the code has skipped that.
func (r *Record) OutstandingEvent(name string) (history.Untaken, bool) {
	for _, u := range r.Skipped {
		if u.Outstanding && history.EventName(u.Name) == history.EventName(name) {
			return u, true
		}
	}
	return history.Untaken{}, false
}

// endsWithoutCode reports whether the turn ends the instance, and nothing counts that its code may have done in it.
func (t Turn) endsWithoutCode() bool {
	return t.Episode.Completion() != nil && (t.ByServer || t.Episode.Decided[0].ID == history.NoID)
}

// noteUntaken notes what the code has left in a turn.
func (r *Record) noteUntaken(t Turn) {
	ep := &t.Episode
	if t.endsWithoutCode() {
		return
	}
	r.Unread, r.OldestUnread, r.unlistedUpdates = ep.Unread, ep.OldestUnread, 0
	if ep.Left != nil && ep.Left.Count-ep.Unread >= history.MaxUntaken {
		r.unlistedUpdates = ep.Buffered + ep.Unread - ep.Left.Count
	}
	r.Buffered, r.BufferedBytes, r.Untaken, r.Skipped = int64(ep.Buffered), ep.BufferedBytes, ep.Untaken, ep.Skipped
	r.Backlog, r.unreadEvents = ep.Backlog, nil
	if len(t.Secret) > 0 && len(ep.Unseen) > 0 && ep.Buffered+ep.Unread > history.MaxUntaken { // the secret comes with format level 8
		r.unreadEvents = ep.Unseen
	}
}

// addUnseen adds the events in the history that the code would have reported if it had seen its end.
func (r *Record) addUnseen(t Turn) {
	all := slices.Concat(r.OldestUnread, r.Untaken)
	slices.SortStableFunc(all, func(a, b history.Untaken) int { return a.Arrived.Compare(b.Arrived) })
	r.Untaken, r.Buffered = all[:min(len(all), history.MaxUntaken)], r.Buffered+int64(r.Unread)
	r.Unread, r.OldestUnread = 0, nil
	var set history.Unseen
	added := 0
	for _, m := range t.Messages {
		if u, ok := history.UntakenOf(m.Event); ok && !u.Update {
			r.AddUntaken(u)
			set.Add(false, added)
			added++
		}
	}
	for _, newer := range eventsIn(r.unreadEvents) {
		set.Add(false, newer+added)
	}
	if r.Buffered > history.MaxUntaken && len(t.Secret) > 0 {
		r.unreadEvents = set
	}
}

// recallUntaken notes the events that the code has left in the history of a rewind or a fork, for the status and for an
// end before its next turn.
func (r *Record) recallUntaken(rows [][]history.Event) error {
	r.Unread, r.OldestUnread, r.unreadEvents = 0, nil, nil
	var lastTurn history.Event
	for _, events := range rows {
		if !isSteering(events) {
			lastTurn = events[0]
		}
	}
	note, err := lastTurn.Note()
	if note.Left == nil {
		return err
	}
	r.Unread = note.Left.Count
	var number history.EventNumber
	for _, events := range rows {
		for _, e := range events {
			if u, ok := history.UntakenOf(e); ok && !u.Update {
				if u.Bytes += int(e.Omitted); slices.Contains(note.Left.Oldest, number) {
					r.OldestUnread = append(r.OldestUnread, u)
				}
				number++
			}
		}
	}
	return nil
}

// keepUntaken keeps the events that an instance has not taken at its end, for its status and for a rewind. It leaves
// out the updates, whose callers get an error.
func keepUntaken(s Store, a Address, r *Record, t Turn) error {
	r.Buffered, r.unlistedUpdates = r.Buffered-int64(r.unlistedUpdates), 0
	if i := slices.IndexFunc(r.Untaken, func(u history.Untaken) bool { return u.Update }); i >= 0 { // events come first
		r.Untaken, r.Buffered = r.Untaken[:i], int64(i)
	}
	if t.endsWithoutCode() {
		r.addUnseen(t)
	}
	var events []history.Event
	r.BufferedBytes = 0
	bytes := int64(0)
	for i, m := range t.Untaken {
		u, _ := history.UntakenOf(m.Event)
		u.Bytes += m.omitted - m.omittedStart
		r.AddUntaken(u)
		bytes += payloadBytes(m)
		if keepsInbox(int64(i+1), bytes) {
			r.BufferedBytes += payloadBytes(m) + untakenRowBytes
		} else if !r.reserveUntaken(m.PayloadBytes()) {
			continue
		}
		if err := RestorePayload(s, a, m); err != nil {
			return err
		}
		events = append(events, m.Event)
	}
	if len(events) == 0 {
		return nil
	}
	return keep(s, r, untakenKey(a), kept{Outcome: history.EncodeEvents(events)}, briefCarried)
}

// reserveUntaken counts an event of an ended instance, and reports whether there is room for its data.
func (r *Record) reserveUntaken(bytes int) bool {
	if r.BufferedBytes <= maxUntakenBytes { // it counts as stored bytes, so it stops just above the limit
		r.BufferedBytes = min(r.BufferedBytes+int64(bytes+untakenRowBytes), maxUntakenBytes+1)
	}
	return r.BufferedBytes <= maxUntakenBytes
}

// KeepLateEvent treats an event for an ended instance like one that was in its inbox at the end, and reports whether there
// was room for it.
func KeepLateEvent(s Store, a Address, r *Record, e history.Event) (bool, error) {
	u, _ := history.UntakenOf(e)
	next := *r
	if next.AddUntaken(u); !next.reserveUntaken(u.Bytes + len(e.Extra)) {
		return false, nil
	}
	*r = next
	key := keptKey(rows.KeptPrefix(a, untakenGroup), int32(r.BufferedBytes)) // which only grows, so the rows are in order
	if err := keep(s, r, key, kept{Outcome: history.EncodeEvents([]history.Event{e})}, briefCarried); err != nil {
		return false, err
	}
	return true, writeRecord(s, a, r)
}

// readUntaken returns the events that are kept for a rewind, and the number of their rows.
func readUntaken(s Reader, a Address) (all []history.Event, err error) {
	prefix := rows.KeptPrefix(a, untakenGroup)
	err = rows.ScanWhole(s, prefix, rows.PrefixEnd(prefix), func(_, value []byte, _ int) (bool, error) {
		k, err := decodeKept(slices.Clone(value))
		if err != nil {
			return false, err
		}
		events, err := history.DecodeEvents(k.Outcome)
		all = append(all, events...)
		return true, err
	})
	return all, err
}

func untakenKey(a Address) []byte { return keptKey(rows.KeptPrefix(a, untakenGroup), 0) }

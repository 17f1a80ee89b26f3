package partition

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// Received has the events and updates that an execution has got, and knows the events that its code has not handled. It
// reads large payloads only when they are needed.
type Received struct {
	s Reader
	a Address
	r *Record

	all []*receivedMessage // those of the history, then those that have never left the inbox
	// unhandled are the unread events, oldest first, and then the skipped ones.
	unhandled []*receivedMessage
	unknown   int64 // unread events that the record counts, and that were not found

	episode int64
	loaded  []history.Event // of that episode, with the data of its events
}

type receivedMessage struct {
	history.Untaken
	event   history.Event // it has no body if only the record lists it
	episode int64
	index   int
	unread  bool
}

// ReadReceived reads the messages of an ended run.
func ReadReceived(s Reader, a Address, r *Record) (*Received, error) {
	x := &Received{s: s, a: a, r: r}
	events, err := x.readHistory(nil)
	if err != nil {
		return nil, err
	}
	inbox, err := readUntaken(s, a)
	if err != nil {
		return nil, fmt.Errorf("read the unread events of %s: %w", a, err)
	}
	for _, e := range inbox { // a dismissal takes the oldest ones, and leaves their rows for a rewind
		x.add(e, 0, 0).unread = len(r.Untaken) > 0 && !r.unreadSince(history.Untaken{Arrived: e.Time}).Before(r.unreadSince(r.Untaken[0]))
	}
	x.findUnread(events)
	if listed := slices.DeleteFunc(slices.Clone(r.Skipped), isUpdate); len(listed) > 0 && !x.findSkipped(events) {
		for _, u := range listed { // a rewind has cut them off
			x.unhandled = append(x.unhandled, &receivedMessage{Untaken: u})
		}
	}
	return x, nil
}

// ReadSkipped reads the messages of an execution that a turn continues as new. Its unread events go to the next one, so
// only the skipped ones are unhandled.
func ReadSkipped(s Reader, a Address, r *Record, t Turn) (*Received, error) {
	x := &Received{s: s, a: a, r: r}
	events, err := x.readHistory(recordedEvents(t))
	x.findSkipped(events)
	return x, err
}

// readHistory returns the external events by their [history.EventNumber]. last is an episode that is not stored.
func (x *Received) readHistory(last []history.Event) (events []*receivedMessage, _ error) {
	follow := func(episode int64, all []history.Event) {
		for i, e := range all {
			if n, why, ok := history.SkipsEvent(e.Body); ok && n >= 0 && int(n) < len(events) {
				events[n].Skipped = why
			} else if m := x.add(e, episode, i); m != nil && !m.Update {
				events = append(events, m)
			}
		}
	}
	h := HistoryReader{Address: x.a, Execution: x.r.StoredAs(), Omit: func(history.Event) bool { return true }}
	err := scanEpisodes(x.s, x.a, h.Execution, 0, x.r.Episodes, func(episode int64, row []byte) (bool, error) {
		all, _, err := h.Decode(x.s, episode, row)
		follow(episode, all)
		return true, err
	})
	if err != nil {
		return nil, fmt.Errorf("read the messages of %s: %w", x.a, err)
	}
	follow(x.r.Episodes, last)
	return events, nil
}

// add returns nil if the event is no message.
func (x *Received) add(e history.Event, episode int64, index int) *receivedMessage {
	u, ok := history.UntakenOf(e)
	if !ok {
		return nil
	}
	u.Bytes += int(e.Omitted)
	m := &receivedMessage{Untaken: u, event: e, episode: episode, index: index}
	x.all = append(x.all, m)
	return m
}

// findUnread finds the events that the record counts.
func (x *Received) findUnread(events []*receivedMessage) {
	listed := slices.DeleteFunc(slices.Clone(x.r.Untaken), isUpdate)
	if len(listed) == 0 {
		return
	}
	x.unknown = x.r.Buffered - int64(len(x.r.Untaken)-len(listed))
	for i, m := range events {
		m.unread = x.r.unreadEvents.Has(false, len(events)-1-i)
	}
	for _, m := range x.all {
		if m.unread {
			x.unknown--
		}
	}
	take := func(fits func(*receivedMessage) bool) bool { // code takes equal events in their order
		for _, m := range slices.Backward(events) {
			if !m.unread && m.Skipped == "" && fits(m) {
				m.unread, x.unknown = true, x.unknown-1
				return true
			}
		}
		return false
	}
	var withoutData []*receivedMessage
	for _, u := range listed {
		same := func(m *receivedMessage) bool {
			return !m.Update && m.Name == u.Name && m.Arrived.Equal(u.Arrived) && m.Bytes == u.Bytes
		}
		if x.unknown > 0 && !take(same) && !slices.ContainsFunc(x.all, same) {
			withoutData, x.unknown = append(withoutData, &receivedMessage{Untaken: u}), x.unknown-1
		}
	}
	// An older release or a rewind leaves no set. Then an event is unread if an older one with its name is, unless its
	// note has let it move on to the next run.
	names := map[string]bool{}
	for _, m := range events {
		if x.unknown > 0 && !m.unread && m.Skipped == "" && names[m.Name] && !m.event.HasNote() && !m.Arrived.Before(listed[len(listed)-1].Arrived) {
			m.unread, x.unknown = true, x.unknown-1
		}
		names[m.Name] = names[m.Name] || m.unread
	}
	x.unhandled = append(slices.DeleteFunc(slices.Clone(x.all), func(m *receivedMessage) bool { return !m.unread }), withoutData...)
	slices.SortStableFunc(x.unhandled, func(a, b *receivedMessage) int { return a.Arrived.Compare(b.Arrived) })
}

// findSkipped reports whether there are any.
func (x *Received) findSkipped(events []*receivedMessage) (found bool) {
	for _, m := range events {
		if m.Skipped != "" {
			x.unhandled, found = append(x.unhandled, m), true
		}
	}
	return found
}

// data returns nil for an event whose data was not kept.
func (x *Received) data(m *receivedMessage) (history.Payload, error) {
	if m.event.Body == nil {
		return nil, nil
	}
	if m.event.Omitted == 0 {
		return history.PayloadOf(m.event.Body), nil
	}
	if x.loaded == nil || x.episode != m.episode {
		h := HistoryReader{Address: x.a, Execution: x.r.StoredAs(), Omit: func(e history.Event) bool { return e.Body.Kind() != history.KindEventRaised }}
		events, err := h.Episode(x.s, m.episode)
		if err == nil && m.index >= len(events) {
			err = fmt.Errorf("episode %d is missing", m.episode)
		}
		if err != nil {
			return nil, fmt.Errorf("read the event %q of %s: %w", m.Name, x.a, err)
		}
		x.episode, x.loaded = m.episode, events
	}
	return history.PayloadOf(x.loaded[m.index].Body), nil
}

// Len returns the number of items: one for each unhandled event, and one more if some are only counted.
func (x *Received) Len() int {
	if x.unknown > 0 {
		return len(x.unhandled) + 1
	}
	return len(x.unhandled)
}

// Item returns one of them with its data.
func (x *Received) Item(i int) (history.Unhandled, error) {
	if i == len(x.unhandled) {
		return x.countedItem(x.unknown), nil
	}
	m := x.unhandled[i]
	why := &history.Failure{Type: history.FailureEnded, Message: fmt.Sprintf("the run has ended as %s without reading it", x.r.Status), NonRetriable: true}
	if m.Skipped != "" {
		why.Type, why.Message = "", "the code has skipped it: "+m.Skipped
	}
	data, err := x.data(m)
	return history.Unhandled{
		Kind: history.UnhandledUnread, Entity: x.a.ID, Operation: m.Name, Time: x.r.unreadSince(m.Untaken), Input: data, InputBytes: m.Bytes, Failure: why,
	}, err
}

func (x *Received) countedItem(n int64) history.Unhandled {
	why := &history.Failure{Message: fmt.Sprintf("the run has left %d more events unread", n), NonRetriable: true}
	return history.Unhandled{Kind: history.UnhandledUnread, Entity: x.a.ID, Time: x.r.Completed, Failure: why, More: n}
}

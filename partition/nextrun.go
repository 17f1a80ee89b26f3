package partition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A message whose call may replace a completed run has that call's start in its note. If the run completes and its code
// has not seen the message, the call is carried out as if it had come after the end. The message that starts a run has
// no start any more, so each call starts at most one.
//
// The history gets the start only if the code does not see the message in the turn in which it arrives.

const (
	// maxStartBytes bounds the starts in one history.
	maxStartBytes = 32 << 20
	// What a last turn passes on is bounded: in its entry, and with the pieces that go ahead. Each message counts with
	// passedRowBytes besides its content.
	passedInlineBytes = 8 << 20
	passedBytes       = 2 * history.MaxPayloadBytes
	passedRowBytes    = 400
)

// movesOn reports whether a message can leave the history for the next run. Before edition 2, only updates can.
func (r *Record) movesOn(e history.Event, t Turn) bool {
	return startBytes(e) > 0 && (e.Body.Kind() == history.KindUpdateRequested || cmp.Or(r.Edition, history.EditionIn(t.Episode.Decided)) >= 2)
}

// keepStarts gives the unseen messages their starts back. events are the [recordedEvents] of the turn.
func (r *Record) keepStarts(events []history.Event, t Turn) {
	search, i := unseenSearch{set: t.Episode.Unseen}, len(events)-len(t.Episode.Decided)
	if len(search.set) == 0 {
		return
	}
	for _, m := range slices.Backward(t.Messages) {
		if m.EndsPause() {
			continue
		}
		if i--; search.finds(m.Event) && r.movesOn(m.Event, t) && r.startBytes < maxStartBytes {
			events[i].Extra, r.startBytes = m.Event.Extra, r.startBytes+startBytes(m.Event)
		}
	}
}

// unseenSearch must get all events of a history, the newest first.
type unseenSearch struct {
	set             history.Unseen
	events, updates int // so far
}

func (s *unseenSearch) finds(e history.Event) bool {
	switch e.Body.Kind() {
	case history.KindEventRaised:
		s.events++
		return s.set.Has(false, s.events-1)
	case history.KindUpdateRequested:
		s.updates++
		return s.set.Has(true, s.updates-1)
	}
	return false
}

// readUnseen returns the messages that the code has not seen at the end of a last turn, oldest first. Only those
// that move on have a start, and their payload for sure. It may return nothing if none does.
func readUnseen(s Reader, a Address, r *Record, t Turn) (unseen []*InboxMessage, _ error) {
	count := t.Episode.Unseen.Len()
	if count == 0 || r.startBytes == 0 && !slices.ContainsFunc(t.Messages, (*InboxMessage).HasStart) {
		return nil, nil
	}
	search, rewound, forked := unseenSearch{set: t.Episode.Unseen}, false, false
	visit := func(e history.Event) {
		if b, ok := e.Body.(*history.ExecutionRewound); ok {
			rewound, forked = true, forked || b.Fork != ""
		} else if search.finds(e) {
			if !r.movesOn(e, t) || rewound && losesStart(e, forked) {
				e.Extra = nil
			}
			unseen = append(unseen, &InboxMessage{Event: e})
		}
	}
	for _, m := range slices.Backward(t.Messages) {
		visit(m.Event)
	}
	h := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(e history.Event) bool { return startBytes(e) == 0 }}
	for episode := r.Episodes - 1; episode >= 0 && len(unseen) < count; episode-- {
		events, err := h.Episode(s, episode)
		if err != nil {
			return nil, fmt.Errorf("read the unseen messages of %s: %w", a, err)
		}
		for _, e := range slices.Backward(events) {
			visit(e)
		}
	}
	slices.Reverse(unseen)
	return unseen, nil
}

// losesStart reports whether a message from before a rewind or a fork must stay with its run. An update has had its
// reply, and no call was meant for a fork.
func losesStart(e history.Event, forked bool) bool {
	return startBytes(e) > 0 && (forked || e.Body.Kind() == history.KindUpdateRequested)
}

// passing counts what a last turn passes on.
type passing struct{ inline, all int }

// fits adds a message, and reports whether there is room. After the first that has none, no other has.
func (p *passing) fits(a Address, m *InboxMessage) bool {
	size := m.PayloadBytes() + len(a.Hub) + len(a.ID) + passedRowBytes
	switch b := m.Event.Body.(type) {
	case *history.EventRaised:
		size += len(b.Name) + b.Trace.Bytes() + history.TagBytes(b.Tags)
	case *history.UpdateRequested: // two more rows remember it
		size += len(b.Name) + history.TagBytes(b.Tags) + 3*len(b.Request) + 2*len(rows.Path(a))
	}
	p.inline, p.all = p.inline+InlineBytes(size), p.all+size
	return p.inline <= passedInlineBytes && p.all <= passedBytes
}

// carryStarts gives the messages that a turn carries to the next execution their starts.
func carryStarts(s Reader, a Address, r *Record, t Turn, first []*InboxMessage) error {
	unseen, err := readUnseen(s, a, r, t)
	if len(unseen) == 0 {
		return err
	}
	byKind := map[history.Kind][]*InboxMessage{} // each kind keeps its order
	for _, m := range unseen {
		byKind[m.Event.Body.Kind()] = append(byKind[m.Event.Body.Kind()], m)
	}
	var room passing
	for _, m := range first {
		if old := byKind[m.Event.Body.Kind()]; len(old) > 0 {
			if byKind[m.Event.Body.Kind()] = old[1:]; old[0].HasStart() && room.fits(a, old[0]) {
				m.Event.Extra = old[0].Event.Extra
			}
		}
	}
	return nil
}

// ForNextRun returns the messages that move on from a turn that completes its run: those of the history, and then
// those of t.Waiting. The episode that it returns neither lists nor fails them. The entry that records it must replace
// the run.
func ForNextRun(s Reader, a Address, r *Record, t Turn) (passed []*InboxMessage, _ history.Episode, _ error) {
	ep := t.Episode
	unseen, err := readUnseen(s, a, r, t)
	if err != nil {
		return nil, ep, err
	}
	var room passing
	var stay []history.Untaken
	moved := map[string]bool{}
	for _, m := range unseen {
		if m.HasStart() && room.fits(a, m) {
			passed = append(passed, m)
			if u, ok := m.Event.Body.(*history.UpdateRequested); ok {
				moved[u.Request] = true
			}
		} else if u, _ := history.UntakenOf(m.Event); !u.Update {
			u.Bytes += int(m.Event.Omitted)
			stay = append(stay, u)
		}
	}
	if len(passed) > 0 {
		ep.Buffered, ep.Untaken, ep.Unseen = len(stay), stay[:min(len(stay), history.MaxUntaken)], nil
		ep.Decided = slices.DeleteFunc(slices.Clone(ep.Decided), func(e history.Event) bool {
			reply, ok := e.Body.(*history.UpdateCompleted)
			return ok && moved[reply.Request]
		})
	}
	for _, m := range t.Waiting {
		if !m.HasStart() || !room.fits(a, m) {
			continue
		}
		if err := RestorePayload(s, a, m); err != nil {
			return nil, ep, err
		}
		started, err := m.Start(t.Began)
		if err != nil {
			return nil, ep, err
		}
		if r.movesOn(m.Event, t) || started.ReplacesEnded { // that of an orchestration does in all editions
			passed = append(passed, m)
		}
	}
	return passed, ep, nil
}

// MoveUpdate changes the answer that is remembered for an update that has moved on. until is as for [ReadReceipt].
func MoveUpdate(s Store, a Address, u *history.UpdateRequested, answer Answer, until time.Time) error {
	if !IsMessageRequest(u.Request) {
		SetAnswer(s, a, ByMinute, u.Request, u.Sent, answer)
		return nil
	}
	return changeReceipt(s, a, u, until, func(r *Receipt) { r.Answer = answer })
}

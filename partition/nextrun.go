package partition

import (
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
	// passedKeyBytes bounds what a last turn passes on, without the payloads: those can go ahead of the entry, and were
	// bounded when they were accepted. A message counts with its keys, and with passedRowBytes.
	passedKeyBytes = 24 << 20
	passedRowBytes = 128
)

// movesOn reports whether a message can leave the history for the next run. Events need [Record.TracksMessages].
func (r *Record) movesOn(e history.Event, t Turn) bool {
	return startBytes(e) > 0 && (e.Body.Kind() == history.KindUpdateRequested || r.tracksMessagesIn(t))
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
		if i--; search.finds(m.Event) && r.movesOn(m.Event, t) {
			events[i].Extra = m.Event.Extra
		}
	}
}

// eventsIn returns for each event of a set how many newer ones the history has, the newest first.
func eventsIn(set history.Unseen) (all []int) {
	for newer := range 4 * len(set) {
		if set.Has(false, newer) {
			all = append(all, newer)
		}
	}
	return all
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
	if count == 0 {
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
	brief := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	whole := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(e history.Event) bool { return startBytes(e) == 0 }}
	for episode := r.Episodes - 1; episode >= 0 && len(unseen) < count; episode-- {
		events, err := brief.Episode(s, episode)
		if lacksPayload(events, search) {
			events, err = whole.Episode(s, episode)
		}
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

// lacksPayload reports whether a search will find a message with a start whose payload is omitted.
func lacksPayload(events []history.Event, search unseenSearch) bool {
	for _, e := range slices.Backward(events) {
		if search.finds(e) && startBytes(e) > 0 && e.Omitted > 0 {
			return true
		}
	}
	return false
}

// losesStart reports whether a message from before a rewind or a fork must stay with its run. An update has had its
// reply, and no call was meant for a fork.
func losesStart(e history.Event, forked bool) bool {
	return startBytes(e) > 0 && (forked || e.Body.Kind() == history.KindUpdateRequested)
}

// shareEntry makes the payloads of messages that are stored together fit into one entry.
func shareEntry(messages []*InboxMessage) {
	for _, m := range messages {
		m.Inline = max(littleCarried/len(messages), 1)
	}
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
	shareEntry(first)
	for _, m := range first {
		if old := byKind[m.Event.Body.Kind()]; len(old) > 0 {
			if byKind[m.Event.Body.Kind()] = old[1:]; old[0].HasStart() {
				m.Event.Extra = old[0].Event.Extra
			}
		}
	}
	return nil
}

// passing chooses the messages that move on. It must get them oldest first.
type passing struct {
	a Address
	r *Record
	t Turn

	passed   []*InboxMessage
	keyBytes int
	// ignored has the names of the events that stay without a start. If the one that has started the run is among them,
	// those that came with it stay, too. Otherwise code that never reads the name would run once for each.
	ignored map[string]bool
	// otherCode is set if the next run is one of another orchestrator.
	otherCode bool
}

// add reports whether a message moves on.
func (p *passing) add(s Reader, m *InboxMessage) (bool, error) {
	u, ok := history.UntakenOf(m.Event)
	if !m.HasStart() {
		if ok && !u.Update {
			p.ignored[history.EventName(u.Name)] = true
		}
		return false, nil
	}
	if err := RestorePayload(s, p.a, m); err != nil {
		return false, err
	}
	note, err := m.Event.Note()
	started, ok := note.With.(*history.ExecutionStarted)
	if !ok {
		return false, err
	}
	moves := started.ReplacesEnded // if the code does not track messages, only the event of an orchestration does
	if p.r.movesOn(m.Event, p.t) {
		moves = p.r.IsRunOf(started.Name) && !p.otherCode && !(note.Moved && p.ignored[history.EventName(u.Name)])
	}
	if !moves || !p.fits(m) {
		return false, nil
	}
	if p.passed = append(p.passed, m); len(p.passed) == 1 {
		p.otherCode = !p.r.IsRunOf(started.Name)
	}
	return true, nil
}

// fits counts a message, and reports whether there is room. After the first that has none, no other has.
func (p *passing) fits(m *InboxMessage) bool {
	p.keyBytes += 2*len(rows.Path(p.a)) + passedRowBytes
	if u, ok := m.Event.Body.(*history.UpdateRequested); ok { // two more rows remember it
		p.keyBytes += 2 * (len(rows.Path(p.a)) + len(u.Request) + passedRowBytes)
	}
	return p.keyBytes <= passedKeyBytes
}

// ForNextRun returns the messages that move on from a turn that completes its run: those of the history, and then
// those of t.Waiting. The episode that it returns neither lists nor fails them. The entry that records it must replace
// the run.
func ForNextRun(s Reader, a Address, r *Record, t Turn) ([]*InboxMessage, history.Episode, error) {
	ep := t.Episode
	unseen, err := readUnseen(s, a, r, t)
	if err != nil {
		return nil, ep, err
	}
	p := passing{a: a, r: r, t: t, ignored: map[string]bool{}}
	if len(unseen) == 0 && len(ep.Untaken) > 0 {
		p.ignored[history.EventName(ep.Untaken[0].Name)] = true
	}
	var stay []history.Untaken
	var staying history.Unseen
	newer := eventsIn(ep.Unseen)
	moved := map[string]bool{}
	for _, m := range unseen {
		moves, err := p.add(s, m)
		if err != nil {
			return nil, ep, err
		}
		if update, ok := m.Event.Body.(*history.UpdateRequested); ok {
			moved[update.Request] = moves
			continue
		}
		if u, _ := history.UntakenOf(m.Event); !moves {
			u.Bytes += int(m.Event.Omitted)
			stay = append(stay, u)
			staying.Add(false, newer[len(newer)-1])
		}
		newer = newer[:len(newer)-1]
	}
	if len(p.passed) > 0 {
		ep.Buffered, ep.Untaken, ep.Unseen = len(stay), stay[:min(len(stay), history.MaxUntaken)], nil
		if len(stay) > history.MaxUntaken {
			ep.Unseen = staying
		}
		ep.Decided = slices.DeleteFunc(slices.Clone(ep.Decided), func(e history.Event) bool {
			reply, ok := e.Body.(*history.UpdateCompleted)
			return ok && moved[reply.Request]
		})
	}
	for _, m := range t.Waiting {
		if _, err := p.add(s, m); err != nil {
			return nil, ep, err
		}
	}
	shareEntry(p.passed)
	return p.passed, ep, nil
}

// MoveUpdate changes the answer that is remembered for an update that has moved on. until is as for [ReadReceipt].
func MoveUpdate(s Store, a Address, u *history.UpdateRequested, answer Answer, until time.Time) error {
	if !history.IsMessageRequest(u.Request) {
		SetAnswer(s, a, ByMinute, u.Request, u.Sent, answer)
		return nil
	}
	return changeReceipt(s, a, u, until, func(r *Receipt) { r.Answer = answer })
}

package partition

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// An update that fails before the code has taken it is refused, even if the history has it. Its caller learns that it had
// no effect, and may send it again. So no rewind may deliver it. This needs [Record.TracksMessages].
//
// If the code ends the run, its replies say which updates these are. If the server ends it, the record does.
//
// The code does not know what it had taken before a rewind. The record therefore has a time up to which that may be so.
// Nor does it know what it has taken in a lost turn, whose local activity may have acted; see [Turn].LostUntil.

// limitRefusals turns the refusal of an update that the code may have taken earlier into a plain failure.
func (r *Record) limitRefusals(t *Turn) {
	cloned := false
	for i, e := range t.Episode.Decided {
		u, ok := e.Body.(*history.UpdateCompleted)
		if ok && e.HasNote() && (!u.Sent.After(r.rewoundUpdates) || rewind.IsUnanswered(u) && !u.Sent.After(t.LostUntil)) {
			if !cloned {
				t.Episode.Decided, cloned = slices.Clone(t.Episode.Decided), true
			}
			t.Episode.Decided[i].Extra = nil
		}
	}
}

// recordDecidedReply carries out the reply to an update.
func recordDecidedReply(s Store, a Address, r *Record, e history.Event, fx *Effects) error {
	note, err := e.Note()
	if err != nil {
		return err
	}
	reply := e.Body.(*history.UpdateCompleted)
	if note.Refuses {
		fx.Refused = append(fx.Refused, reply)
	} else {
		fx.Replied = append(fx.Replied, reply)
	}
	return RecordReply(s, a, r.keyForm(), r.StartedAs(), reply, note.Refuses)
}

// noteUnseenUpdates keeps the updates that the code has not taken in a turn, or refuses them if the turn ends the run
// without the code. The record must not count the turn yet.
func noteUnseenUpdates(s Store, a Address, r *Record, t Turn, fx *Effects) error {
	if !t.endsWithoutCode() {
		if t.Episode.Completion() != nil {
			r.unseenUpdates = nil
		} else if !t.ByServer && r.tracksMessagesIn(t) {
			r.unseenUpdates = t.Episode.Unseen.Updates()
		}
		return nil
	}
	search, left, newer := unseenSearch{set: r.unseenUpdates}, r.unseenUpdates.Len(), 0
	r.unseenUpdates = nil
	visit := func(e history.Event, unseen bool) error {
		if e.Body.Kind() != history.KindUpdateRequested {
			return nil
		}
		if newer++; !unseen {
			return nil
		}
		refusal, err := RefuseUntaken(s, a, r, t, e)
		if refusal != nil {
			fx.Refused = append(fx.Refused, refusal)
			r.unseenUpdates.Add(true, newer-1)
		}
		return err
	}
	for _, m := range slices.Backward(t.Messages) {
		if err := visit(m.Event, false); err != nil {
			return err
		}
	}
	brief := HistoryReader{Address: a, Execution: r.StoredAs(), Omit: func(history.Event) bool { return true }}
	for episode := r.Episodes - 1; episode >= 0 && left > 0; episode-- {
		events, err := brief.Episode(s, episode)
		if err != nil {
			return fmt.Errorf("read the untaken updates of %s: %w", a, err)
		}
		for _, e := range slices.Backward(events) {
			unseen := search.finds(e)
			if unseen {
				left--
			}
			if err := visit(e, unseen); err != nil {
				return err
			}
		}
	}
	return nil
}

// RefuseUntaken remembers the refusal of an update that no recorded turn has taken, and returns it. t ends the run. It
// returns nil if the code does not track messages, or may have taken the update before a rewind or in a lost turn.
func RefuseUntaken(s Store, a Address, r *Record, t Turn, e history.Event) (*history.UpdateCompleted, error) {
	u := e.Body.(*history.UpdateRequested)
	if !r.TracksMessages() && !r.EditionUnknown || !u.Sent.After(r.rewoundUpdates) || t.MayHaveLost(e) {
		return nil, nil
	}
	refusal := &history.UpdateCompleted{Request: u.Request, Sent: u.Sent, Name: u.Name, Failure: &history.Failure{
		Type: history.FailureEnded, Message: fmt.Sprintf("the orchestration ended before it took update %q", u.Name), NonRetriable: true,
	}}
	return refusal, RecordReply(s, a, r.keyForm(), r.StartedAs(), refusal, true)
}

// MayHaveLost reports whether a lost turn may have had an update. Its arrival counts, too, because the caller's clock may be ahead.
func (t Turn) MayHaveLost(update history.Event) bool {
	return !t.LostUntil.IsZero() && !(update.Time.After(t.LostUntil) && update.Body.(*history.UpdateRequested).Sent.After(t.LostUntil))
}

// refusals finds the refused updates of a history. It must get all events in their order.
type refusals struct {
	updates []*history.UpdateRequested      // by number
	newest  map[string]history.UpdateNumber // by request; a refusal may free a message ID
	refused map[*history.UpdateRequested]bool
}

// add returns the updates of which an event says that they are refused.
func (rs *refusals) add(e history.Event) (numbers []history.UpdateNumber, err error) {
	if rs.newest == nil {
		rs.newest, rs.refused = make(map[string]history.UpdateNumber), make(map[*history.UpdateRequested]bool)
	}
	var note history.Note
	switch b := e.Body.(type) {
	case *history.UpdateRequested:
		rs.newest[b.Request], rs.updates = history.UpdateNumber(len(rs.updates)), append(rs.updates, b)
	case *history.UpdateCompleted:
		if note, err = e.Note(); note.Refuses {
			if n, ok := rs.newest[b.Request]; ok {
				numbers = append(numbers, n)
			}
		}
	case *history.ExecutionRewound:
		note, err = e.Note()
		numbers = note.RefusedUpdates
	}
	for _, n := range numbers {
		if n < 0 || int(n) >= len(rs.updates) {
			return nil, fmt.Errorf("%w: %s names update %d, and %d have arrived", pack.ErrMalformed, history.Describe(e), n, len(rs.updates))
		}
		rs.refused[rs.updates[n]] = true
	}
	return numbers, err
}

// findRefusals returns [history.Note].RefusedUpdates.
func (w *rewinding) findRefusals() (lost []history.UpdateNumber, _ error) {
	staying := 0 // updates before the cut
	for row, events := range w.Past.Rows {
		for _, e := range events {
			numbers, err := w.refusals.add(e)
			if err != nil {
				return nil, fmt.Errorf("find the refused updates of %s: %w", w.a, err)
			}
			if int64(row) < w.Cut {
				staying = len(w.refusals.updates)
			} else {
				lost = append(lost, numbers...)
			}
		}
	}
	for n, u := range w.refusals.updates {
		if w.r.Status.Ended() && w.r.unseenUpdates.Has(true, len(w.refusals.updates)-1-n) && !w.isRefused(u) {
			w.refusals.refused[u], lost = true, append(lost, history.UpdateNumber(n))
		}
	}
	slices.Sort(lost)
	return slices.DeleteFunc(lost, func(n history.UpdateNumber) bool { return int(n) >= staying }), nil
}

// isRefused reports whether an update of the history was refused.
func (w *rewinding) isRefused(u *history.UpdateRequested) bool { return w.refusals.refused[u] }

// noteRewoundUpdates keeps the other updates from being refused later.
func (w *rewinding) noteRewoundUpdates() {
	for _, u := range w.refusals.updates {
		if !w.isRefused(u) && u.Sent.After(w.r.rewoundUpdates) {
			w.r.rewoundUpdates = u.Sent
		}
	}
}

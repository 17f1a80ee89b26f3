package leader

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// deliverWithStart gives an event of another orchestration to the open run, or to a new one. m has the start,
// which replaces only a completed run: others may have accepted events that they have not handled.
func (dl *delivery) deliverWithStart(in *loadedInstance, sent *partition.OutboxMessage, started *history.ExecutionStarted, event history.Body, m *message) error {
	use, err := dl.findUse(in, started, m)
	if err != nil {
		return err
	}
	spared := use.run != nil && use.run.Status.Ended() && use.run.Status != history.Completed
	if spared || use.run != nil && !partition.MayReplace(use.run, started, 0) {
		if in.record == nil { // retention has deleted the run
			m.Event.Body, m.Event.Extra = event, nil
			return dl.deliverOrDrop(in, sent, m)
		}
		dl.noteMismatch(in, started.Name)
		if m.Event.Body, m.Event.Extra = event, nil; started.ReplacesEnded {
			note := history.Note{With: withoutUnknownKey(started)}
			if !started.Deadline.IsZero() {
				note.Timeout = started.Deadline.Sub(dl.now)
			}
			m.Event.Extra = note.Extra()
		}
		if !spared {
			return dl.deliverOrDrop(in, sent, m)
		}
		return dl.deliverOrKeep(in, sent, m)
	}
	if err := dl.deliverStart(in, started, m, use); err != nil {
		return err
	}
	if err := dl.deliverOrKeep(in, sent, newMessage(dl.now, event)); err != nil {
		return err
	}
	return dl.instances.store(in) // no entry may have the start alone
}

// deliverOrKeep delivers an event that has come with a start. A failed run keeps it as untaken, for its rewind. After
// another end, it is dropped like any event.
func (dl *delivery) deliverOrKeep(in *loadedInstance, sent *partition.OutboxMessage, m *message) error {
	if status := in.record.Status; status != history.Failed {
		return dl.deliverOrDrop(in, sent, m)
	}
	if kept, err := partition.KeepLateEvent(&dl.state, in.addr, in.record, m.Event); err != nil {
		return err
	} else if !kept {
		return dl.deliverOrDrop(in, sent, m)
	}
	dl.stats.UntakenEvents++
	dl.discardRecorded(m)
	return dl.instances.keepUnread(in)
}

// startNote returns the note with which the message of a request can move on from an open run, or nil.
func (q *request) startNote(in *loadedInstance) []byte {
	if q.orStart == nil || q.tied || q.orStart.start.Reuse[history.Completed] != api.ReuseReplace {
		return nil
	}
	if _, event := q.command.(*raiseCommand); event && in.record.Episodes > 0 && !in.record.TracksMessages() || !in.record.IsRunOf(q.orStart.start.Name) {
		return nil
	}
	return history.Note{With: q.orStart.start.started(), Timeout: q.orStart.start.Timeout}.Extra()
}

// forNextRun returns the messages that move on if the episode of a job completes its run, and takes them out of the
// episode. Call it before the turn deletes their rows.
func (ep *episodes) forNextRun(in *loadedInstance, j *job) (passed []*partition.InboxMessage, err error) {
	if end := j.episode.Completion(); end == nil || end.Status != history.Completed || len(j.episode.Unseen)+len(in.messages) == 0 {
		return nil, nil
	}
	// Other requests are decided again.
	accepted := slices.DeleteFunc(slices.Clone(in.messages), func(m *message) bool { return m.request != nil })
	t := partition.Turn{Began: j.began, Episode: j.episode, Messages: inboxMessages(j.messages), Waiting: inboxMessages(accepted)}
	passed, j.episode, err = partition.ForNextRun(&ep.state, in.addr, in.record, t)
	last := len(passed) - 1
	for _, m := range slices.Backward(accepted) {
		if last < 0 || passed[last] != &m.InboxMessage {
			continue
		}
		m.passed, last = true, last-1
		if m.lane != nil { // the turn would drop it as one without effects
			m.lane.record(m)
		}
	}
	return passed, err
}

// passToNextRun starts the next run with the first of these messages, and gives it all of them, in the entry that ends
// their run.
func (dl *delivery) passToNextRun(in *loadedInstance, passed []*partition.InboxMessage) error {
	if len(passed) == 0 {
		return nil
	}
	started, err := passed[0].Start(dl.now)
	if err != nil {
		return fmt.Errorf("start the next run of %s: %w", in.addr, err)
	}
	start, tracks, before := newMessage(dl.now, started), in.record.TracksMessages(), in.record.StartedAs()
	started.ReplacesEnded, start.passed = true, true
	if err := dl.deliverStart(in, started, start, idUse{run: in.record, note: new(history.Note)}); err != nil {
		return err
	}
	for i, old := range passed {
		m := newMessage(dl.now, old.Event.Body)
		update := m.Event.Body.Kind() == history.KindUpdateRequested
		if m.Inline = old.Inline; i > 0 {
			note, err := old.Event.Note()
			if err != nil {
				return fmt.Errorf("start the next run of %s: %w", in.addr, err)
			}
			note.Moved = tracks && !update
			m.Event.Extra = note.Extra()
		}
		if update {
			err = dl.passUpdate(in, m, partition.Answer{Execution: started.ExecutionID, Started: i == 0})
		} else {
			partition.NoteMove(&dl.state, dl.cfg.secret(), in.addr, m.Event.Body.(*history.EventRaised), before, started.ExecutionID, dl.now.Add(maxAheadOfClock))
			err = dl.deliverOrKeep(in, &partition.OutboxMessage{KeepDropped: tracks}, m)
		}
		if err != nil {
			return err
		}
	}
	return dl.instances.store(in)
}

// passUpdate gives the next run an update. Its callers ask again, and so learn of that run.
func (dl *delivery) passUpdate(in *loadedInstance, m *message, answer partition.Answer) error {
	u := m.Event.Body.(*history.UpdateRequested)
	if err := partition.MoveUpdate(&dl.state, in.addr, u, answer, dl.now.Add(maxAheadOfClock)); err != nil {
		return err
	}
	dl.episodes.tellReply(in, &history.UpdateCompleted{Request: u.Request, Failure: withdrawn}, true)
	return dl.instances.post(in, m)
}

// withdrawn is the reply that makes [Leader.update] send its request through the loop again.
var withdrawn = &history.Failure{}

// withdrawUpdate is called for a message whose run has ended without it. If it is a stored update that may go to
// another run, its request is decided again. Another one is refused, while the entry has room for that.
func (ep *episodes) withdrawUpdate(in *loadedInstance, t partition.Turn, m *message) error {
	u, ok := m.Event.Body.(*history.UpdateRequested)
	if !ok || m.passed {
		return nil
	}
	// A request that allows the next run moves on like a stored update, whatever a lost turn has done with it.
	movesOn := m.request != nil && m.Event.HasNote() && in.record.Status == history.Completed
	lost, tracks := t.MayHaveLost(m.Event) && !movesOn, in.record.TracksMessages()
	if q := m.request; lost && q != nil && (tracks || q.orStart == nil || q.orStart.started) {
		ep.answers.concludeUpdate(q, q.command.(*updateCommand), in.record, true)
		m.request = nil
	}
	if m.Number == 0 {
		return nil
	}
	if lost && tracks { // another run might repeat its effects
		return partition.FreeMessageID(&ep.state, in.addr, u, codeUnhandled, true, ep.now.Add(maxAheadOfClock))
	}
	again, err := partition.WithdrawUpdate(&ep.state, in.addr, u, ep.now.Add(maxAheadOfClock))
	if again {
		ep.tellReply(in, &history.UpdateCompleted{Request: u.Request, Failure: withdrawn}, true)
	}
	if again || err != nil {
		return err
	}
	if ep.state.open.size() < 2*refusalBytes {
		if refusal, err := partition.RefuseUntaken(&ep.state, in.addr, in.record, t, m.Event); err != nil {
			return err
		} else if refusal != nil {
			ep.tellReply(in, refusal, true)
		}
	}
	// No rewind brings it back, but a repetition then can.
	return partition.FreeMessageID(&ep.state, in.addr, u, codeUnhandled, true, ep.now.Add(maxAheadOfClock))
}

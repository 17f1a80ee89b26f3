package leader

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// deliverWithStart gives an event of another orchestration to the open run, or to a new one. m has the start,
// which replaces only a completed run: others may have accepted events that they have not handled.
func (dl *delivery) deliverWithStart(in *loadedInstance, started *history.ExecutionStarted, event history.Body, m *message) error {
	spared := in.record != nil && in.record.Status.Ended() && in.record.Status != history.Completed
	if spared || in.record != nil && !partition.MayReplace(in.record, started) {
		dl.noteMismatch(in, started.Name)
		if m.Event.Body, m.Event.Extra = event, nil; started.ReplacesEnded {
			m.Event.Extra = history.Note{With: started}.Extra()
		}
		if !spared {
			return dl.deliverEvent(in, m)
		}
		if err := partition.KeepLateEvent(&dl.state, in.addr, in.record, m.Event); err != nil {
			return err
		}
		dl.stats.UntakenEvents++
		dl.discardRecorded(m)
		return nil
	}
	if err := dl.deliverStart(in, started, m); err != nil {
		return err
	}
	if err := dl.deliverEvent(in, newMessage(dl.now, event)); err != nil {
		return err
	}
	return dl.instances.store(in) // no entry may have the start alone
}

// What the last turn of a run passes to the next one is bounded: in its entry, and with the pieces that go ahead.
const (
	passedInlineBytes = 8 << 20
	passedBytes       = 2 * history.MaxPayloadBytes
)

// forNextRun returns the waiting events that start the next run if an episode completes this one. Their senders cannot be
// asked to wait, so they may be stored. Call it before the turn deletes their rows.
func (ep *episodes) forNextRun(in *loadedInstance, episode history.Episode) (passed []*message, _ error) {
	if end := episode.Completion(); end == nil || end.Status != history.Completed {
		return nil, nil
	}
	inline, all := 0, 0
	for _, m := range in.messages {
		if !m.HasStart() {
			continue
		}
		event := m.Event.Body.(*history.EventRaised)
		size := m.PayloadBytes() + len(event.Name) + event.Trace.Bytes() + history.TagBytes(event.Tags) + len(in.ref.Hub) + len(in.ref.ID) + pendingRowBytes
		if inline, all = inline+partition.InlineBytes(size), all+size; inline > passedInlineBytes || all > passedBytes {
			break // the others stay untaken
		}
		passed, m.passed = append(passed, m), true
		if m.lane != nil { // the turn would drop it as one without effects
			m.lane.record(m)
		}
	}
	return passed, ep.instances.restorePayloads(in, passed)
}

// passToNextRun delivers these events again, in the entry that ends their run.
func (dl *delivery) passToNextRun(in *loadedInstance, passed []*message) error {
	if len(passed) == 0 {
		return nil
	}
	for _, m := range passed {
		note, err := m.Event.Note()
		if err != nil {
			return err
		}
		started, ok := note.With.(*history.ExecutionStarted)
		if !ok {
			return fmt.Errorf("start the next run of %s: the note of its event has no start", in.addr)
		}
		if err := dl.deliverWithStart(in, started, m.Event.Body, newMessage(dl.now, started)); err != nil {
			return err
		}
	}
	return dl.instances.store(in)
}

// withdrawn is the reply that makes [Leader.update] send its request through the loop again.
var withdrawn = &history.Failure{}

// withdrawUpdate is called for a message whose run has ended without it. If it is a stored update that may go to
// another run, its request is decided again.
func (ep *episodes) withdrawUpdate(in *loadedInstance, m *message) error {
	u, ok := m.Event.Body.(*history.UpdateRequested)
	if !ok || m.Number == 0 {
		return nil
	}
	again, err := partition.WithdrawUpdate(&ep.state, in.addr, u, ep.now.Add(maxAheadOfClock))
	if again {
		ep.tellReply(in, &history.UpdateCompleted{Request: u.Request, Failure: withdrawn}, true)
	} else if err == nil { // no rewind brings it back, but a repetition then can
		err = partition.FreeMessageID(&ep.state, in.addr, u, codeUnhandled, true, ep.now.Add(maxAheadOfClock))
	}
	return err
}

package engine

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
)

// Publish adds an item to a stream at the end of the episode. It is not a decision: replay drops it, because the
// entry that recorded the episode has stored it.
func (h *Handle) Publish(item history.Published) {
	if h.checkUse("publish to a stream"); !h.Quiet() {
		h.x.publish(item)
	}
}

// A rewind gives the code old events again, and keeps the items that it has published for them. An item repeats one of
// these if it is equal, and an old event has woken the code. After a new event, even an equal item tells something new,
// such as a second failure, or the end of a new answer.

// RepeatsItem reports whether readers have an item from before a rewind. Otherwise the caller publishes it.
func (h *Handle) RepeatsItem(item history.Published, inputs Inputs) bool {
	x := h.x
	if h.checkUse("publish to a stream"); h.Quiet() || !x.kept.decisions.again {
		return false
	}
	d := h.x.kept.findSame(nil, history.NoID, history.Intent{Name: item.Stream}, item.Value, inputs, func(history.InstanceID) bool { return true })
	if d != nil {
		d.repeated = true
		x.kept.decisions.repeats = append(x.kept.decisions.repeats, history.Repeat{ID: history.NoID, Ref: d.Ref})
	}
	return d != nil
}

// noteWaking is called with each event that arrives.
func (x *Execution) noteWaking(e history.Event) {
	switch kind := e.Body.Kind(); {
	case !x.kept.decisions.hasItems:
	case kind == history.KindOrchestratorStarted:
		x.kept.decisions.returnedUntil = x.position + x.noteOf(e).Returned
	case x.position <= x.kept.decisions.returnedUntil:
		x.kept.decisions.again = !x.noteOf(e).Unseen
	case kind == history.KindEntityLockGranted, kind == history.KindPlaceGranted: // the code needs a new one to claim its steps
		x.kept.decisions.again = x.locals.approval.required
	case !isUnnoticed(e):
		x.kept.decisions.again = x.noteOf(e).Again
	}
}

// noteOf returns the note of an event. A malformed one stops the execution.
func (x *Execution) noteOf(e history.Event) history.Note {
	note, err := e.Note()
	if err != nil {
		x.fail(fmt.Errorf("%w: %w", ErrMalformed, err))
	}
	return note
}

// publish collects the items of an episode. Once they exceed [history.MaxStreamBytes], the leader fails the
// execution, so further ones need no memory.
func (x *Execution) publish(item history.Published) {
	if x.publishedBytes <= history.MaxStreamBytes && !x.overrun.dropsItems() {
		x.published = append(x.published, item)
		x.publishedBytes += len(item.Value) + history.StreamItemOverhead
		x.handed.now, x.handed.spare = x.handed.now+len(item.Value)+history.StreamItemOverhead, spareBytes
		x.growth.add(len(item.Value) + history.StreamItemOverhead)
	}
}

// unseenResults returns [history.Episode].UnseenResults.
func (x *Execution) unseenResults(arrived []history.Event) (n int) {
	for _, e := range arrived[x.applied:] {
		if x.ended && e.Body.Kind() == history.KindTaskCompleted && e.HasNote() {
			n++
		}
	}
	return n
}

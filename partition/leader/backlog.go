package leader

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An execution that continues as new copies its unread events from its history to the inbox. Events that are still in
// the inbox stay where they are. So a run that has continued as new, and may do so after each event, gets only a few
// ahead. The rest of its backlog waits in the inbox until the code wants it:
//
//   - A turn takes about as much of the backlog as the history already has. These turns keep the order of the inbox.
//   - While code with unread events waits for one step and for nothing else, no event can wake it. Then the events are
//     deferred: only the outcome of that step gets a turn, and overtakes them.
//
// Any other message, such as an update or a cancellation, gets its turn behind all earlier events. The record stays
// ready, so nothing of this is stored, and a new leader finds it out again.

// What a turn takes of a backlog in any case. With half as much unread, the code has enough.
const (
	aheadEvents = 16
	aheadBytes  = 128 << 10
)

// mayLeaveEvents reports whether the run has continued as new, and goes on as usual.
func mayLeaveEvents(r *partition.Record) bool {
	return !r.InFirstExecution() && r.HistoryOf == "" && !r.MayRepeat() && !r.IsClaiming() && r.CancelRequested.IsZero()
}

// defersEvents reports whether the events in the inbox of a run wait for the code to want them. The record no longer
// counts steps whose outcomes are stored.
func defersEvents(r *partition.Record, storedOutcomes int64) bool {
	return (r.Buffered >= aheadEvents/2 || r.Buffered > 0 && r.BufferedBytes >= aheadBytes/2) &&
		r.Activities+r.Timers+r.Children+r.HeldChildren+r.Calls+storedOutcomes == 1 && len(r.Awaits) == 0 && r.Sections == 0 &&
		r.Worker == nil && r.TracksMessages() && !r.IsHeld() && mayLeaveEvents(r) && r.KeepsInboxAtEnd()
}

// waitsForTurn reports whether the stored messages of an instance wait for nothing but a turn.
func waitsForTurn(r *partition.Record) bool { return r.Ready && !defersEvents(r, 0) }

func (m *message) isNoEvent() bool { return m.Event.Body.Kind() != history.KindEventRaised }

// onlyDeferred reports whether all messages of an instance wait for the code to want them.
func (in *loadedInstance) onlyDeferred() bool {
	return in.record != nil && !in.extraTurn && defersEvents(in.record, 0) && !slices.ContainsFunc(in.messages, (*message).isNoEvent)
}

// needsMessages reports whether an instance has messages that want a turn, or exist only in memory.
func (in *loadedInstance) needsMessages() bool {
	return len(in.messages) > 0 && (!in.onlyDeferred() || slices.ContainsFunc(in.messages, func(m *message) bool { return m.Number == 0 }))
}

// overtakeDeferred moves the outcome of the one open step before the deferred events, and reports whether it has.
func (in *loadedInstance) overtakeDeferred() bool {
	i := slices.IndexFunc(in.messages, (*message).isNoEvent)
	if i < 0 || len(in.messages) == 1 || slices.ContainsFunc(in.messages[i+1:], (*message).isNoEvent) {
		return false
	}
	m, stored := in.messages[i], int64(0)
	if m.Number != 0 {
		stored = 1
	}
	if _, ok := history.OutcomeOf(m.Event.Body); !ok || !defersEvents(in.record, stored) {
		return false
	}
	copy(in.messages[1:i+1], in.messages[:i])
	in.messages[0] = m
	return true
}

// withinReach returns the first messages, up to the last event that the next turn may take.
func (in *loadedInstance) withinReach() []*message {
	r := in.record
	if !mayLeaveEvents(r) {
		return in.messages
	}
	events, bytes := max(aheadEvents, r.Events), max(aheadBytes, r.Bytes+r.Saved)
	for i, m := range in.messages {
		if m.isNoEvent() {
			continue
		}
		if events <= 0 || bytes <= 0 {
			return in.messages[:i]
		}
		events, bytes = events-1, bytes-int64(m.PayloadBytes())
	}
	return in.messages
}

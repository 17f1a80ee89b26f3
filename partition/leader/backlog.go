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
//   - While the code has enough unread events, those for which it does not wait are deferred. The outcome of a step
//     overtakes them, in a turn of its own. That turn counts them, so that the code still ranks them before the outcome;
//     see engine/overtaken.go.
//
// Any other message, such as an awaited event, an update or a cancellation, gets its turn behind all earlier events. The
// record stays ready, so a new leader finds all this out again.

// What a turn takes of a backlog in any case. With half as much unread, the code has enough.
const (
	aheadEvents = 16
	aheadBytes  = 128 << 10
)

// mayLeaveEvents reports whether the run has continued as new, and goes on as usual.
func mayLeaveEvents(r *partition.Record) bool {
	return !r.InFirstExecution() && r.HistoryOf == "" && !r.MayRepeat() && !r.IsClaiming() && r.CancelRequested.IsZero()
}

// hasEnoughEvents reports whether a run can do without further events for which its code does not wait.
func hasEnoughEvents(r *partition.Record) bool {
	return r.RanksOvertaken && (r.Buffered >= aheadEvents/2 || r.Buffered > 0 && r.BufferedBytes >= aheadBytes/2) &&
		r.Worker == nil && !r.IsHeld() && mayLeaveEvents(r) && r.KeepsInboxAtEnd()
}

// defersEvents reports whether such events stay in the inbox. Without an open step, they are before what the run waits for.
func defersEvents(r *partition.Record) bool {
	return hasEnoughEvents(r) && r.Activities+r.Timers+r.Children+r.HeldChildren+r.Calls > 0
}

// waitsForTurn reports whether the stored messages of an instance wait for nothing but a turn.
func waitsForTurn(r *partition.Record) bool { return r.Ready && !defersEvents(r) }

func (m *message) isNoEvent() bool  { return m.Event.Body.Kind() != history.KindEventRaised }
func (m *message) isRewind() bool   { return m.Event.Body.Kind() == history.KindExecutionRewound }
func (m *message) isUnstored() bool { return m.Number == 0 }

// eventCounts has at most [history.MaxUntaken] names, because a turn records it.
type eventCounts []history.EventCount

// add counts a message, unless it is no event, or there is no room for its name.
func (all *eventCounts) add(m *message) bool {
	if m.isNoEvent() {
		return false
	}
	name := history.EventName(m.Event.Body.(*history.EventRaised).Name)
	if i := slices.IndexFunc(*all, func(c history.EventCount) bool { return c.Name == name }); i >= 0 {
		(*all)[i].Count++
	} else if len(*all) < history.MaxUntaken {
		*all = append(*all, history.EventCount{Name: name, Count: 1})
	} else {
		return false
	}
	return true
}

// storedEvents counts the events in the inbox.
func (in *loadedInstance) storedEvents() (counts eventCounts) {
	for _, m := range in.messages {
		if !m.isUnstored() {
			counts.add(m)
		}
	}
	return counts
}

// deferred returns how many of the first messages are events that the run can do without, and counts them by name.
func (in *loadedInstance) deferred() (n int, counts eventCounts) {
	if !hasEnoughEvents(in.record) {
		return 0, nil
	}
	for ; n < len(in.messages); n++ {
		names := len(counts)
		if !counts.add(in.messages[n]) {
			break
		}
		if len(counts) > names && awaits(in.record, counts[names].Name) {
			return n, counts[:names]
		}
	}
	return n, counts
}

// onlyDeferred reports whether all messages of an instance wait for the code to want them.
func (in *loadedInstance) onlyDeferred() bool {
	if in.record == nil || in.extraTurn || !defersEvents(in.record) {
		return false
	}
	n, _ := in.deferred()
	return n == len(in.messages)
}

// needsMessages reports whether an instance has messages that want a turn, or exist only in memory.
func (in *loadedInstance) needsMessages() bool {
	return len(in.messages) > 0 && (!in.onlyDeferred() || slices.ContainsFunc(in.messages, (*message).isUnstored))
}

// overtaking is [loadedInstance.deferred] if an outcome follows these events. Otherwise n is 0.
func (in *loadedInstance) overtaking() (n int, counts eventCounts) {
	if n, counts = in.deferred(); n < len(in.messages) {
		if _, ok := history.OutcomeOf(in.messages[n].Event.Body); ok {
			return n, counts
		}
	}
	return 0, nil
}

// overtakesUnstored reports whether the next turn would count events that a crash can lose. The code would wait for them
// for ever.
func (in *loadedInstance) overtakesUnstored() bool {
	n, _ := in.overtaking()
	return slices.ContainsFunc(in.messages[:n], (*message).isUnstored)
}

// overtakeDeferred moves an outcome before the deferred events. It returns those that the first message has overtaken, now
// or for a turn that was not recorded.
func (in *loadedInstance) overtakeDeferred() []history.EventCount {
	if n, counts := in.overtaking(); n > 0 {
		m := in.messages[n]
		copy(in.messages[1:n+1], in.messages[:n])
		in.messages[0], m.overtaken = m, counts
	}
	if len(in.messages) == 0 {
		return nil
	}
	return in.messages[0].overtaken
}

// withinReach returns the first of the messages, up to the last event that the next turn may take.
func (in *loadedInstance) withinReach(messages []*message) []*message {
	r := in.record
	if !mayLeaveEvents(r) {
		return messages
	}
	events, bytes := max(aheadEvents, r.Events), max(aheadBytes, r.Bytes+r.Saved)
	for i, m := range messages {
		if m.isNoEvent() {
			continue
		}
		if events <= 0 || bytes <= 0 {
			return messages[:i]
		}
		events, bytes = events-1, bytes-int64(m.PayloadBytes())
	}
	return messages
}

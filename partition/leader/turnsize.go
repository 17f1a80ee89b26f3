package leader

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/partition"
)

// A turn is recorded in one entry, and an entry has a maximum size. So these limits apply to
// every turn, before it is recorded.
const (
	// episodeBytes limits all payloads that one episode decides. Code in Go pauses before; see [history.TurnFull].
	episodeBytes = decision.TurnBytes
	// largeEpisodeBytes replaces it if one payload takes more than half. The code never pauses before its first payload,
	// nor before a result, a reply or a custom status.
	largeEpisodeBytes = history.MaxPayloadBytes + history.MaxStateBytes
	// messageBytes limits the payloads of the messages that one episode takes. The last message
	// may exceed it.
	messageBytes = 8 << 20
	// inlineBytes limits what a turn sends or carries over to the next execution in the entry
	// itself. Large payloads go ahead in pieces.
	inlineBytes = decision.TurnSentBytes
	// turnBytes limits the rows of one turn in the entry itself. An entry has
	// [raftlog.MaxEntryBytes] at most.
	turnBytes = 44 << 20
	// pendingRowBytes is what the rows for one pending activity, timer and so on take, besides
	// the names of their instance.
	pendingRowBytes = 400
	// refusalRows is what a refused update takes besides its failure, in multiples of that: its
	// replies, its receipt, and the rows that it deletes.
	refusalRows = 4
	// maxPendingDecisions is how many activities, timers, sub-orchestrations and operations of
	// entities one execution may wait for, together with the messages that one episode sends.
	// One entry may have to write or delete the rows of all of them. An activity with a time
	// limit counts twice: with long IDs, its row, its progress and its timers have 1.7 KB of keys.
	maxPendingDecisions = 30_000
	// undoDecisions is how many more of them an execution may have that undoes its steps after
	// it has reached the limit.
	undoDecisions = 1000
)

// portion returns how many of the messages the next episode takes.
func portion(messages []*message) int {
	sum := 0
	for i, m := range messages[:min(len(messages), maxPendingDecisions)] {
		if sum += bytesOf(m); sum > messageBytes {
			if i+1 < len(messages) && messages[i+1].Event.Body.Kind() == history.KindExecutionRewound {
				continue // it follows a large start, whose code needs the IDs of the kept children
			}
			second := messages[min(1, len(messages)-1)]
			if _, sent := history.UntakenOf(second.Event); sent && m.Event.Body.Kind() == history.KindExecutionStarted &&
				sum+bytesOf(second) <= messageBytes+history.MaxPayloadBytes {
				continue // the first turn must see a message that came with the start; those two are never larger
			}
			return i + 1
		}
	}
	return min(len(messages), maxPendingDecisions)
}

// A turn may be too large only because many messages came together: for example, each of many
// updates may have a large reply. So a turn that is too large runs again with half of its
// messages. Only if it had a single message, the code is at fault. It runs once more, and panics
// when it starts something. So its sagas undo what earlier turns did.

// retryWithHalf requests another turn for an instance whose last one was too large. taken is how
// many messages that turn took; they must be back in their queue.
func (ep *episodes) retryWithHalf(in *loadedInstance, taken int) {
	in.maxMessages = taken / 2
	ep.instances.requestTurn(in)
}

// limitMessages returns how many of n messages the next turn takes. After a turn that was too
// large, the limit doubles with each turn until it is no longer needed.
func (in *loadedInstance) limitMessages(n int) int {
	if in.maxMessages == 0 || n <= in.maxMessages {
		in.maxMessages = 0
		return n
	}
	n = in.maxMessages
	in.maxMessages *= 2
	return n
}

// turnSize adds up what an episode, or a run of operations, writes.
type turnSize struct {
	payloads int   // and failures, together
	largest  int   // payload
	inline   int   // what is sent or carried over, in the rows of the entry itself
	other    int   // replies to updates and options of activities, likewise
	pending  int64 // decisions to wait for, those of earlier turns included
}

func (s *turnSize) add(e history.Event) {
	payload := len(history.PayloadOf(e.Body))
	s.payloads += payload + history.FailureIn(e.Body).Bytes() + len(e.Extra)
	s.largest = max(s.largest, payload)
	switch body := e.Body.(type) {
	case *history.TaskScheduled:
		s.pending++
		s.payloads += len(body.Progress)
		s.other += partition.DemandBytes(body)
		if o := body.Options; o != nil && (o.ScheduleToStart > 0 || o.ScheduleToClose > 0) {
			s.pending++
		}
	case *history.TimerCreated:
		s.pending++
	case *history.SubOrchestrationInstanceCreated, *history.EventSent, *history.EntityOperationSignaled, *history.EntityOperationCalled:
		s.pending++
		s.inline += partition.SentBytes(body) + partition.InlineBytes(len(e.Extra))
	case *history.EntityLockRequested:
		s.pending += int64(len(body.LockSet))
	case *history.SubOrchestrationInstanceCanceled:
		s.inline += len(body.Reason)
	case *history.UpdateCompleted:
		s.other += partition.InlineBytes(payload + body.Failure.Bytes() + 2*len(body.Name) + 2*len(body.Request))
		if history.IsMessageRequest(body.Request) { // it is kept once more
			s.other += partition.InlineBytes(payload + body.Failure.Bytes())
		}
	}
}

// whyTooLarge says why an episode is too large for an entry. It returns "" if the episode can be
// recorded. limit is [Config.payloadLimit].
func whyTooLarge(a partition.Address, r *partition.Record, ep history.Episode, limit int) string {
	s := turnSize{
		payloads: len(ep.CustomStatus), largest: len(ep.CustomStatus),
		inline: partition.CarriedInlineBytes(a, ep), other: len(ep.CustomStatus),
		pending: r.Activities + r.Limited + r.Timers + r.Children + r.Calls + r.HeldBack(),
	}
	published := partition.PublishedBytes(a, ep.Published)
	s.payloads, s.other = s.payloads+published, s.other+published
	for _, e := range ep.Decided {
		s.other += partition.PlaceBytes(r, e.Body)
		largest := s.largest
		if s.add(e); s.largest > limit && ep.Worker != nil && decision.RefusedCall(e) != nil {
			s.largest = largest // only the call fails
		}
	}
	maxPending := int64(maxPendingDecisions)
	if ep.Refused {
		maxPending += undoDecisions
	}
	rows := int(s.pending)
	for _, repeat := range ep.Repeats {
		if repeat.ID == history.NoID { // the row of a kept item is deleted
			rows++
		}
	}
	for _, u := range ep.Unrecorded {
		if u.Failure != nil { // with a message ID, it is stored twice
			rows, s.other = rows+refusalRows, s.other+2*partition.InlineBytes(u.Failure.Bytes())
		}
	}
	total := s.inline + s.other + rows*(2*(len(a.Hub)+len(a.ID))+len(r.Version)+pendingRowBytes)
	together := episodeBytes
	if min(s.largest, limit) > episodeBytes/2 {
		together = largeEpisodeBytes
	}
	switch {
	case len(ep.CustomStatus) > history.MaxStateBytes:
		return fmt.Sprintf("the custom status has %d bytes; at most %d are allowed", len(ep.CustomStatus), history.MaxStateBytes)
	case s.largest > limit || s.payloads > together:
		return fmt.Sprintf("one turn decided %d bytes of payload; at most %d in one payload and %d together are allowed; await something in between, or pass references to large data", s.payloads, limit, together)
	case s.inline > inlineBytes:
		return fmt.Sprintf("one turn sends or carries over %d bytes in many small payloads and tags; at most %d are allowed; await something in between", s.inline, inlineBytes)
	case s.pending > maxPending:
		return fmt.Sprintf("the instance would wait for %d activities, timers, sub-orchestrations and operations at the same time; at most %d are allowed", s.pending, maxPendingDecisions)
	case total > turnBytes:
		return fmt.Sprintf("one turn has %d bytes of custom status, messages, replies and pending work; at most %d are allowed; await something in between", total, turnBytes)
	}
	return ""
}

// failedTooLarge is recorded in place of an episode that is too large.
func failedTooLarge(reason string) history.Episode {
	return endEpisode(&history.ExecutionCompleted{
		Status:  history.Failed,
		Failure: &history.Failure{Type: history.FailureTooLarge, NonRetriable: true, Message: reason},
	})
}

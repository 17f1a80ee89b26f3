package leader

import (
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition"
)

// addUntaken adds the events and updates that have arrived and that the code has not taken. Some are
// in its history, others are stored until it runs. Those that it has skipped follow, and then those of replaced runs.
func addUntaken(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) error {
	if rec.DroppedEvents == 0 && (rec.Status.Ended() && len(rec.Untaken) == 0 || rec.Buffered+rec.Stored == 0) {
		in.Untaken = slices.Concat(rec.Skipped, rec.Inherited())
		return nil
	}
	in.Untaken = rec.Untaken
	more := rec.Buffered - int64(len(rec.Untaken)) + rec.Stored + rec.DroppedEvents
	var err error
	if rec.Stored > 0 && len(in.Untaken) < history.MaxUntaken {
		read, recalled := 0, false
		err = partition.ScanInbox(s, addr, func(m *partition.InboxMessage) bool {
			read++
			more--
			if u, ok := history.UntakenOf(m.Event); ok && len(in.Untaken) >= history.MaxUntaken {
				more++
			} else if ok {
				in.Untaken = append(in.Untaken, u)
			} else if m.Event.Body.Kind() == history.KindExecutionRewound && !recalled {
				// No turn has reported the events in the history since the rewind or the fork.
				in.Untaken, recalled = slices.Concat(rec.OldestUnread, in.Untaken), true
				more += int64(rec.Unread - len(rec.OldestUnread))
			}
			return (len(in.Untaken) < history.MaxUntaken || recalled) && read < maxInboxRead // a rewind also returns results
		})
	}
	in.Untaken = slices.Concat(in.Untaken, rec.Skipped)
	if more > 0 {
		in.Untaken = append(in.Untaken, history.Untaken{More: more})
	}
	in.Untaken = append(in.Untaken, rec.Inherited()...)
	return err
}

// describeSkipped completes the causes of waits whose last event did not fit.
func describeSkipped(all []history.Cause, rec *partition.Record) {
	for i := range all {
		if u, ok := rec.OutstandingEvent(all[i].Target); ok && all[i].Kind == history.WaitsForEvent {
			all[i].Reason = reason.SkippedEvent.Text(u.Skipped)
			setCode(&all[i], reason.SkippedEvent.With())
		}
	}
}

// maxInboxRead is how many stored messages a status reads at most.
const maxInboxRead = 100

// leftBy returns the accepted events that wait for a turn, if the episode is the last one.
func (in *loadedInstance) leftBy(ep history.Episode) (left []*partition.InboxMessage) {
	if ep.Completion() == nil {
		return nil
	}
	for _, m := range in.messages {
		if m.staysUntaken() {
			left = append(left, &m.InboxMessage)
		}
	}
	return left
}

// lastEventsBytes bounds [loadedInstance.takeLastEvents].
const lastEventsBytes = 4 << 20

// takeLastEvents removes the oldest accepted events from the inbox of an instance that is ended by force. Its history gets
// them, so that people can read their data.
func (in *loadedInstance) takeLastEvents() (taken []*message) {
	room := lastEventsBytes
	in.messages = slices.DeleteFunc(in.messages, func(m *message) bool {
		if !m.staysUntaken() {
			return false
		}
		event := m.Event.Body.(*history.EventRaised)
		room -= m.PayloadBytes() + len(event.Name) + event.Trace.Bytes() + history.TagBytes(event.Tags) + pendingRowBytes
		if m.HasStart() && in.record.Parent != nil { // a rewind of the parent needs the start, which this turn would not record
			room = -1
		}
		if room >= 0 {
			taken = append(taken, m)
		}
		return room >= 0
	})
	return taken
}

// staysUntaken reports whether the message is an event that can no longer be refused.
func (m *message) staysUntaken() bool {
	return m.request == nil && !m.passed && m.Event.Body.Kind() == history.KindEventRaised
}

// countUntaken is called when a turn has ended an instance, before its waiting messages are discarded.
func (is *instances) countUntaken(in *loadedInstance) error {
	if len(in.record.Untaken) > 0 {
		is.stats.UntakenEvents += uint64(in.record.Buffered)
	}
	for _, m := range in.messages {
		if m.request == nil || m.request.orStart != nil { // the latter is decided again
			continue
		}
		if err := is.noteLate(in, m.request); err != nil {
			return err
		}
	}
	return is.keepUnread(in)
}

// noteLate is called for a request whose instance has ended. An event whose sender gets no error is dropped. The status
// shows one from an outbox, because the transaction has committed before.
func (is *instances) noteLate(in *loadedInstance, q *request) error {
	r, ok := q.command.(*raiseCommand)
	if !ok || r.RefuseEnded && (!r.Identity.Receipt || r.Identity.Direct) {
		return nil
	}
	is.stats.UntakenEvents++
	if !r.RefuseEnded && q.orStart == nil { // nobody else has its data
		return is.delivery.failedSignals.keepEvent(in, "a client", &history.EventRaised{Name: r.Name, Input: r.Data})
	}
	in.record.AddUntaken(history.Untaken{Name: r.Name, Arrived: is.now, Bytes: len(r.Data)})
	if err := partition.SaveRecord(&is.state, in.addr, in.record); err != nil {
		return err
	}
	return is.keepUnread(in)
}

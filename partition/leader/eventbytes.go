package leader

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Events and updates that the code has not taken wait in the inbox at first, and then in the memory of the execution.

// smallEventBytes is the size up to which only the number of events is limited. So an event that tells an instance to
// stop gets through.
const smallEventBytes = 1 << 10

// buffered returns the payload of the events and updates in the history that no wait has taken.
func (in *loadedInstance) buffered() int64 {
	if in.record.Buffered == 0 {
		return 0
	}
	return in.record.BufferedBytes
}

// awaits reports whether the code waits for an event.
func awaits(r *partition.Record, name string) bool {
	return slices.ContainsFunc(r.Awaits, func(awaited string) bool { return history.EventName(awaited) == history.EventName(name) })
}

// mayPileUp reports whether the name of m may have a large share of the untaken messages in the history.
func mayPileUp(r *partition.Record, m history.Untaken) bool {
	names := r.Backlog
	if len(names) == 0 && r.Buffered <= int64(len(r.Untaken)) {
		names = r.Untaken
	}
	return len(names) == 0 || slices.ContainsFunc(names, func(u history.Untaken) bool {
		return u.Update == m.Update && (u.Name == m.Name || !m.Update && history.EventName(u.Name) == history.EventName(m.Name))
	})
}

// excused returns how much of what is untaken in the history does not count against a message, because it has other
// names. Otherwise one unread name would lock out all. Messages for which no code waits cannot flood a run this way.
func (l *Limits) excused(r *partition.Record, m history.Untaken) (count, bytes int64) {
	switch {
	case r.Buffered == 0:
	case !m.Update && awaits(r, m.Name):
		return int64(l.FullEvents), int64(l.FullBytes)
	case !mayPileUp(r, m):
		return int64(max(l.FullEvents-2*l.Events, 0)), int64(l.FullBytes / 2)
	}
	return 0, 0
}

// unexcused returns how much of what is untaken in the history counts. It may be negative, because deferred events are
// excused like those in the history.
func unexcused(r *partition.Record, buffered, excused int64) int64 {
	if defersEvents(r) {
		return buffered - excused
	}
	return max(buffered-excused, 0)
}

// refuseCount returns [api.ErrFull] if too many messages wait for an instance to get m. inbox counts those of no turn yet.
func (l *Limits) refuseCount(r *partition.Record, inbox int64, m history.Untaken) error {
	if excused, _ := l.excused(r, m); unexcused(r, r.Buffered, excused)+inbox < int64(l.Events) {
		return nil
	}
	if m.Update {
		return fmt.Errorf("%w: %d events and updates", api.ErrFull, r.Buffered+inbox)
	}
	return fmt.Errorf("%w: %d events", api.ErrFull, r.Buffered+inbox)
}

// refuseMessage returns [api.ErrFull] if an instance has no room for an event or an update of a client.
func (is *instances) refuseMessage(in *loadedInstance, m history.Untaken) error {
	if err := is.cfg.Limits.refuseCount(in.record, int64(untaken(in)), m); err != nil || m.Bytes <= smallEventBytes {
		return err
	}
	_, excused := is.cfg.Limits.excused(in.record, m)
	limit := int64(is.cfg.Limits.UntakenBytes)
	full, err := is.inboxExceeds(in, limit-unexcused(in.record, in.buffered(), excused)-int64(m.Bytes), limit/16)
	if err == nil && full {
		err = fmt.Errorf("%w: at most %d bytes of events and updates may wait for it", api.ErrFull, limit)
	}
	return err
}

// isFlooded reports whether an instance has too many bytes of events to get one more from an orchestration. The inbox
// counts only while no turn takes it; otherwise the code may be about to receive them.
func (is *instances) isFlooded(in *loadedInstance) (bool, error) {
	room := int64(is.cfg.Limits.FullBytes) - in.buffered()
	if room <= 0 || !in.record.IsHeld() && !in.record.StartArmed && !defersEvents(in.record) {
		return room <= 0, nil
	}
	return is.inboxExceeds(in, room-1, 0)
}

// inboxExceeds reports whether the events and updates in the inbox have more than so many bytes. Results of activities
// do not count. Telling them apart may take a read of the whole inbox, so up to slack bytes that were stored after
// the last such read are taken for events.
func (is *instances) inboxExceeds(in *loadedInstance, bytes, slack int64) (bool, error) {
	atMost := func() int64 { return in.record.StoredBytes + int64(in.unstoredBytes) - in.scanned.otherBytes }
	switch {
	case atMost() <= bytes || bytes < 0:
		return bytes < 0, nil
	case in.inboxLoaded:
		sum := eventBytes(in.messages)
		if in.job != nil {
			sum += eventBytes(in.job.messages)
		}
		return sum > bytes, nil
	case in.record.StoredBytes-in.scanned.storedBytes <= slack:
		return true, nil
	}
	found := inboxScan{storedBytes: in.record.StoredBytes}
	err := partition.ScanInbox(&is.state, in.addr, func(m *partition.InboxMessage) bool {
		if _, isEvent := history.UntakenOf(m.Event); !isEvent {
			found.otherBytes += int64(m.PayloadBytes())
		}
		return true
	})
	if err != nil {
		return false, err
	}
	in.scanned = found
	return atMost() > bytes, nil
}

// inboxScan is what a read of an inbox has found since the last turn.
type inboxScan struct {
	storedBytes int64 // of all payloads
	otherBytes  int64 // of those that belong to no event or update
}

func eventBytes(all []*message) (sum int64) {
	for _, m := range all {
		if _, isEvent := history.UntakenOf(m.Event); isEvent {
			sum += int64(m.PayloadBytes())
		}
	}
	return sum
}

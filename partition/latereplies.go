package partition

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An entity carries out a call even if the caller has stopped waiting, and a call has no key. So the caller keeps the
// reply, and a rewind gives it to the code instead of sending the call again.

// lateReplyBytes divided by n is how large a reply may be to become the nth kept row. So a million of them have less than
// [maxCopiedBytes].
const lateReplyBytes = maxCopiedBytes / 16

// MayRepeat reports whether a rewind has kept something for the next decisions of a running instance.
func (r *Record) MayRepeat() bool { return r.Kept > 0 && r.HistoryOf != "" }

// KeepLateReply keeps the reply of an entity for which the present execution does not wait any more.
func KeepLateReply(s Store, a Address, r *Record, m *InboxMessage) error {
	if err := keepReply(s, a, r, m, rows.UnsplitBytes); err != nil {
		return err
	}
	return writeRecord(s, a, r)
}

// KeepEarlierReply is [KeepLateReply] for a call of an execution that was rewound since. The row names the call, because
// another one may have its ID by now.
func KeepEarlierReply(s Store, a Address, r *Record, m *InboxMessage, caller history.ExecutionID) error {
	id, _ := history.OutcomeOf(m.Event.Body)
	key := keptKey(rows.KeptPrefix(a, lateGroup), id)
	if there, err := readKept(s, key); err != nil || there != nil || !r.hasRoomFor(m) {
		return err
	}
	if err := RestorePayload(s, a, m); err != nil {
		return err
	}
	k := kept{Outcome: history.EncodeEvents([]history.Event{m.Event}), TaskKey: history.TaskKey(caller, id)}
	if err := keep(s, r, key, k, rows.UnsplitBytes); err != nil {
		return err
	}
	return writeRecord(s, a, r)
}

func (r *Record) hasRoomFor(reply *InboxMessage) bool {
	size := int64(reply.PayloadBytes() + history.FailureIn(reply.Event.Body).Bytes())
	return size <= lateReplyBytes/(r.Kept+1)
}

func keepReply(s Store, a Address, r *Record, m *InboxMessage, inline int) error {
	// While a run claims its steps, outcomes mostly come from kept rows, and only take their place.
	if !r.hasRoomFor(m) && !r.IsClaiming() {
		return nil
	}
	if err := RestorePayload(s, a, m); err != nil {
		return err
	}
	return keepLate(s, a, r, m.Event, inline)
}

// keepCanceledReply is called before a turn cancels a call, whose reply may have arrived. Of an activity it keeps only a
// success.
func keepCanceledReply(s Store, a Address, r *Record, taskID int32, t Turn, fx *Effects) error {
	if t.Episode.Completion() != nil {
		t.Waiting = nil // keepForRewind takes them
	}
	for _, messages := range [][]*InboxMessage{t.Waiting, fx.Returned} {
		for _, m := range messages {
			if of, ok := history.OutcomeOf(m.Event.Body); ok && of == taskID && m.Event.Body.Kind() != history.KindTaskFailed {
				return keepReply(s, a, r, m, briefCarried)
			}
		}
	}
	return nil
}

// forgetLate deletes the late outcomes. Replies to calls that stay canceled are left for a rewind that goes further back.
func (w *rewinding) forgetLate() error {
	prefix := rows.KeptPrefix(w.a, lateGroup)
	used := slices.DeleteFunc(slices.Sorted(maps.Keys(w.late)), func(id int32) bool {
		d := w.Past.Decisions[id]
		return d != nil && (d.Body.Kind() == history.KindEntityOperationCalled || d.IsWork()) && d.Row < w.Cut && !d.IsOpen(w.Cut)
	})
	if len(used) == len(w.late) {
		return forgetGroups(w.Store, w.r, prefix)
	}
	for _, id := range used {
		if err := deleteKept(w.Store, w.r, keptKey(prefix, id)); err != nil {
			return err
		}
	}
	return nil
}

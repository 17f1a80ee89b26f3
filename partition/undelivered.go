package partition

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A message ID stops a repetition because some code has the message already. That is not so if a restart has taken back the
// execution that had it, or if its run has been replaced without reading it. The open run then gets the repetition, once.

const (
	eventSumBytes = 8
	// maxUnreadSums bounds [Record].unreadSums, which has the [EventSum] of the newest events that replaced runs have not read.
	maxUnreadSums = 2 * history.MaxUntaken
)

// EventSum stands for an event that a run has got. It is keyed, because its receipt outlives a purge.
func EventSum(secret history.Secret, a Address, run history.ExecutionID, name string, data history.Payload) []byte {
	digest := sha256.Sum256(data)
	sum := secret.Hash(a.Hub, history.InstanceID("\x00"+string(run)+"\x00"+history.EventName(name)+"\x00"+string(digest[:])))
	return sum[:eventSumBytes]
}

// InheritUndelivered lets a new run know which messages of the one that it replaces no code has any more. unread is the
// result of [ReadUnread]. The rows of the old run must still exist.
func (r *Record) InheritUndelivered(s Reader, secret history.Secret, a Address, old *Record, unread []history.Unhandled) error {
	sums := slices.Clone(old.unreadSums)
	for _, u := range unread[:min(len(unread), history.MaxUntaken)] {
		if u.Failure.Type == history.FailureEnded && !u.InputIsCut() { // code would skip a skipped one again
			sums = append(sums, EventSum(secret, a, old.StartedAs(), u.Operation, u.Input)...)
		}
	}
	r.unreadSums = sums[max(len(sums)-maxUnreadSums*eventSumBytes, 0):]
	if len(r.Restarts) == 0 {
		return nil
	}
	if r.restartedFrom = old.restartedFrom; old.InFirstExecution() {
		return nil
	}
	// Only the last execution runs again. Its input has what the others have made of their messages.
	h := HistoryReader{Address: a, Execution: old.StoredAs(), Omit: func(history.Event) bool { return true }}
	first, err := h.Episode(s, 0)
	if r.restartedFrom = old.Completed; len(first) > 0 {
		r.restartedFrom = first[0].Time
	}
	return err
}

// TakeBackReceipt deletes the receipt of a message with an ID if an open run lacks that message, and reports whether it has
// done so. The receipt is in one of the days from since to until. The caller writes the record.
func TakeBackReceipt(s Store, a Address, r *Record, request string, receipt *Receipt, since, until time.Time) bool {
	if r == nil || r.Entity != nil || r.Status.Ended() || receipt.Code != 0 || r.IsExecution(receipt.Execution) || !history.IsMessageRequest(request) {
		return false
	}
	dropped := receipt.Execution == "" // its run had ended
	restarted := !receipt.Sent.Before(r.restartedFrom) && slices.ContainsFunc(r.Restarts, func(old history.RestartedRun) bool {
		return old.First == receipt.Execution
	})
	if unread := r.takeUnreadSum(receipt.Sum); !unread && !dropped && !restarted {
		return false
	}
	deleteReceipts(s, a, &history.UpdateRequested{Request: request, Sent: since}, until)
	return true
}

func (r *Record) takeUnreadSum(sum []byte) bool {
	for i := 0; i+eventSumBytes <= len(r.unreadSums); i += eventSumBytes {
		if slices.Equal(r.unreadSums[i:i+eventSumBytes], sum) {
			r.unreadSums = slices.Concat(r.unreadSums[:i], r.unreadSums[i+eventSumBytes:])
			return true
		}
	}
	return false
}

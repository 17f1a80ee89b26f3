package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A client's call of an entity that has failed, or has only read, does not use up its message ID. So an activity that asks
// again gets a new answer. Copies of the request itself still get the old one. The reply says so, because the activity must
// use the same ID for its next equal call.

func freesCallID(reply *history.UpdateCompleted, result history.OperationResult) bool {
	return history.IsMessageRequest(reply.Request) && (result.ReadOnly || result.Failure != nil)
}

// recordResult remembers the reply to a call.
func recordResult(s Store, a Address, r *Record, reply *history.UpdateCompleted, result history.OperationResult) error {
	if !freesCallID(reply, result) {
		return RecordReply(s, a, ByMinute, r.StartedAs(), reply, false)
	}
	key := updateKey(a, ByMinute, reply.Sent, reply.Request)
	setUpdate(s, key, Update{FirstExecution: r.StartedAs(), Done: true, Refused: true})
	rows.Set(s, replyKey(key), history.EncodeEvents([]history.Event{{ID: history.NoID, Body: reply}}))
	return nil
}

// FreeCallID deletes the receipt of a call that has had no effect, and reports whether it is one. until is as for [ReadReceipt].
func FreeCallID(s Store, a Address, reply *history.UpdateCompleted, result history.OperationResult, until time.Time) bool {
	if !freesCallID(reply, result) {
		return false
	}
	deleteReceipts(s, a, &history.UpdateRequested{Request: reply.Request, Sent: reply.Sent}, until)
	s.Delete(keptReplyKey(a, reply.Request, reply.Sent))
	return true
}

package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// maxAheadOfClock is how far ahead of the partition's clock a request with a receipt may have been first sent.
const maxAheadOfClock = 24 * time.Hour

// knownByReceipt is [request.known] for a request with a receipt. A restore does not make it too old: the backup has
// the receipts for exactly the effects that it has.
func (q *request) knownByReceipt(l *loop, in *loadedInstance) (bool, error) {
	update, _ := q.command.(*updateCommand)
	call, _ := q.command.(*callCommand)
	switch q.command.(type) {
	case *startCommand, *raiseCommand, *signalCommand:
	default:
		if (update != nil || call != nil) && history.IsMessageRequest(q.identity.ID) {
			break
		}
		q.done <- outcome{err: fmt.Errorf("%w: only starts, events and signals can have a receipt", api.ErrInvalid)}
		return true, nil
	}
	sent, since, until := q.identity.Sent, l.now.Add(-history.ReceiptAge), l.now.Add(maxAheadOfClock)
	receipt, err := partition.ReadReceipt(&l.state, in.addr, q.identity.ID, sent, since, until)
	if receipt != nil && update != nil && q.identity.ByActivity && receipt.Code == codeOK && sent.After(receipt.Sent) {
		receipt, err = q.freeRefused(l, in, receipt, since, until)
	}
	if err == nil && receipt == nil && update != nil {
		receipt, err = q.tiedToEndedRun(l, in, since, until)
	}
	// A copy of an update with the same time is its first caller, who asks for the reply. One from an outbox is an old
	// row, which its relay sends again after a crash or a restore.
	if receipt != nil && (update == nil && q.identity.Direct || sent.After(receipt.Sent)) {
		receipt, err = q.unlessLost(l, in, receipt, since, until)
	}
	if receipt != nil && q.retriesRun(in.record, receipt) {
		partition.DeleteReceipts(&l.state, in.addr, q.identity.ID, since, until)
		receipt = nil
	}
	switch {
	case err != nil:
		return false, err
	case receipt != nil && (receipt.Code == codeOK || receipt.Code == codeUnhandled) && update != nil:
		u, err := partition.ReadUpdateByReceipt(&l.state, in.addr, q.identity.ID, receipt)
		if err != nil {
			return false, err
		}
		update.answerAgain(l, q, in, u)
	case receipt != nil && receipt.Code == codeOK && call != nil:
		u, err := partition.ReadUpdateByReceipt(&l.state, in.addr, q.identity.ID, receipt)
		if err != nil {
			return false, err
		}
		call.answerAgain(l, q, u)
	case receipt != nil:
		// The outbox may send this copy again for days, so the receipt must last as long as if the copy had made it.
		if receipt.Code == codeOK && !q.identity.Direct && history.IsMessageRequest(q.identity.ID) && sent.After(receipt.Sent) && !sent.After(until) {
			partition.RenewReceipt(&l.state, in.addr, q.identity.ID, *receipt, sent, l.now, since, until)
		}
		l.answer(q, api.StartAnswer{Execution: receipt.Execution, Started: receipt.Started}, errorOf(receipt.Code))
	case sent.Before(since):
		// No [api.ExpiredError]: the caller cannot know that no other sender has had success.
		l.answer(q, api.StartAnswer{}, fmt.Errorf("%w: it was first sent at %s, and the partition's clock shows %s",
			api.ErrRequestExpired, sent.UTC().Format(time.RFC3339), l.now.Format(time.RFC3339)))
	case sent.After(until):
		q.done <- outcome{err: fmt.Errorf("%w: it was first sent at %s, which is more than a day ahead of the partition's clock", api.ErrInvalid, sent.UTC().Format(time.RFC3339))}
	default:
		return false, nil
	}
	return true, nil
}

// freeRefused frees the message ID of an update that a check has refused, and returns the receipt that answers the request
// then. An activity has the same ID each time that it asks, and the check may accept the update now.
func (q *request) freeRefused(l *loop, in *loadedInstance, receipt *partition.Receipt, since, until time.Time) (*partition.Receipt, error) {
	u, err := partition.ReadUpdateByReceipt(&l.state, in.addr, q.identity.ID, receipt)
	if err != nil || !u.Refused {
		return receipt, err
	}
	refused := &history.UpdateRequested{Request: q.identity.ID, Sent: receipt.Sent}
	if err := partition.FreeMessageID(&l.state, in.addr, refused, codeUnhandled, false, until); err != nil {
		return nil, err
	}
	return partition.ReadReceipt(&l.state, in.addr, q.identity.ID, q.identity.Sent, since, until)
}

// unlessLost returns the receipt, or takes it back if the open run lacks the message.
func (q *request) unlessLost(l *loop, in *loadedInstance, receipt *partition.Receipt, since, until time.Time) (*partition.Receipt, error) {
	sum := receipt.Sum
	if sum == nil { // of an update, or from an older release
		sum = l.answers.sumOf(q)
	}
	if lost, err := partition.TakeBackReceipt(&l.state, in.addr, in.record, q.identity.ID, receipt, sum, since, until); lost || err != nil {
		return nil, err
	}
	return receipt, nil
}

// sumOf returns what stands for the event or the update of a request with a message ID; nil: it has none.
func (an *answers) sumOf(q *request) []byte {
	if secret := an.cfg.secret(); len(secret) > 0 && history.IsMessageRequest(q.identity.ID) {
		switch r := q.command.(type) {
		case *raiseCommand:
			return partition.EventSum(secret, an.addressOf(q), r.Name, r.Data)
		case *updateCommand:
			return []byte(q.identity.ID)
		}
	}
	return nil
}

// retriesRun reports whether a later start with a message ID is to replace the run of its receipt, which has not completed.
func (q *request) retriesRun(r *partition.Record, receipt *partition.Receipt) bool {
	start, ok := q.command.(*startCommand)
	return ok && history.IsMessageRequest(q.identity.ID) && q.identity.Sent.After(receipt.Sent) && receipt.Code == codeOK &&
		r != nil && r.StartedAs() == receipt.Execution && r.Status.Ended() && r.Status != history.Completed && start.Reuse[r.Status] == api.ReuseReplace
}

// tiedToEndedRun returns the receipt of an unhandled update that cannot be tried again. One that has had an effect,
// such as the start of its run, may go only to that run.
func (q *request) tiedToEndedRun(l *loop, in *loadedInstance, since, until time.Time) (*partition.Receipt, error) {
	receipt, err := partition.ReadReceipt(&l.state, in.addr, q.identity.ID, time.Time{}, since, until)
	switch {
	case receipt == nil || !receipt.Started:
		return nil, err
	case in.record == nil || in.record.Status.Ended() || !in.record.IsExecution(receipt.Execution):
		return receipt, nil
	case q.orStart != nil:
		q.orStart.started = true
	}
	q.tied = true
	return nil, nil
}

// remember stores the answer to a request with an identity.
func (an *answers) remember(q *request, answer partition.Answer) {
	if q.identity.Receipt {
		receipt := partition.Receipt{Sent: q.identity.Sent, Answer: answer}
		if _, ok := q.command.(*raiseCommand); ok { // a repetition may have other bytes
			receipt.Sum = an.sumOf(q)
		}
		partition.SetReceipt(&an.state, an.addressOf(q), q.identity.ID, an.now, receipt)
		return
	}
	partition.SetAnswer(&an.state, an.addressOf(q), partition.ByMinute, q.identity.ID, q.identity.Sent, answer)
}

package leader

import (
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/internal/purged"
)

// answers remembers the answers to requests with an identity, so that a repeated request gets the
// same one.
type answers struct {
	*base
	pending      map[requestKey]bool // requests whose messages are only in memory
	deleteAt     time.Duration       // when old answers are deleted next, by the loop's uptime
	deleteBefore time.Time           // the answers to delete then: those to requests sent before
	updates      forgetting
	byTime       bool // an older release may have left answers under keys of the form [partition.ByTime]
	// purged says for each slot until when the requests were first sent whose answers were purged without
	// leaving one of the hashes; see [answers.refuseUntil].
	purged map[history.Slot]time.Time
	hashes *purged.Hashes

	replies *replies
	again   []input // see [answers.decideAgain]
}

// recover reads for which requests the answers were purged.
func (an *answers) recover() (err error) {
	if an.purged, err = partition.ReadPurged(&an.state, an.cfg.Partition); err != nil {
		return err
	}
	if an.hashes, err = purged.Open(&an.state, an.cfg.Partition); err != nil {
		return err
	}
	an.byTime, err = partition.HasAnswersByTime(&an.state, an.cfg.Partition)
	return err
}

// read returns the answer to a request, or nil if none is remembered.
func (an *answers) read(q *request, a partition.Address) (*partition.Answer, error) {
	if an.byTime {
		answer, err := partition.ReadAnswer(&an.state, a, partition.ByTime, q.identity.ID, q.identity.Sent)
		if err != nil || answer != nil {
			return answer, err
		}
	}
	return partition.ReadAnswer(&an.state, a, partition.ByMinute, q.identity.ID, q.identity.Sent)
}

// newMessage returns the message that a request gives its instance. The request is pending
// until the message is written or dropped.
func (an *answers) newMessage(q *request, body history.Body) *message {
	if q.orStart != nil && body.Kind() == history.KindExecutionStarted {
		return newMessage(an.now, body) // the message behind it answers the request
	}
	if q.identity.ID != "" {
		an.pending[q.key()] = true
	}
	m := newMessage(an.now, body)
	m.request = q
	return m
}

// messageWritten answers a request whose message the open entry writes.
func (an *answers) messageWritten(q *request, in *loadedInstance) {
	a := api.StartAnswer{Execution: in.record.Execution}
	if q.orStart != nil || q.identity.Receipt {
		a = api.StartAnswer{Execution: in.record.StartedAs(), Started: q.orStart != nil && q.orStart.started}
	}
	switch r := q.command.(type) {
	case *updateCommand, *callCommand:
		an.acceptUpdate(q, in)
		return
	case *startCommand:
		a = api.StartAnswer{Execution: r.Execution, Started: true}
	}
	an.conclude(q, a, nil)
}

// messageDropped answers a request whose instance ended before it took the message.
func (an *answers) messageDropped(q *request) {
	if an.decideAgain(q) {
		return
	}
	var err error
	switch r := q.command.(type) {
	case *updateCommand:
		an.concludeUpdate(q, r, nil, false)
		return
	case *raiseCommand:
		err = r.ended()
	case *completeCommand, *resolveCommand:
		err = api.ErrStale
	}
	an.conclude(q, api.StartAnswer{}, err)
}

// conclude answers a request and remembers the answer.
func (an *answers) conclude(q *request, a api.StartAnswer, err error) {
	if q.identity.ID != "" {
		delete(an.pending, q.key())
		an.remember(q, partition.Answer{Code: codeOf(err), Execution: a.Execution, Started: a.Started})
	}
	an.answer(q, a, err)
}

// addressOf returns the address under which the answer to a request is remembered: that of its instance.
// A purge must leave nothing with the name of the instance, so its answer stands under no name.
func (an *answers) addressOf(q *request) partition.Address {
	if _, ok := q.command.(*purgeCommand); ok {
		return partition.NewAddress(an.cfg.Partition, "", "")
	}
	return partition.NewAddress(an.cfg.Partition, q.instance.Hub, q.instance.ID)
}

// forgetting goes through the updates that were first sent long ago. Those without a reply stay while their
// instances live. There may be many, so it looks at one page at a time, and rests in between.
type forgetting struct {
	left  [][2][]byte   // ranges; nil: the look has ended
	next  time.Duration // when the next page is due, by the loop's uptime
	look  look          // the newest one
	ended look          // the newest one that has ended
}

// look goes once through the updates that were first sent before a time. When it has ended, none of them is
// remembered any more if its instance had ended when the look began.
type look struct{ began, before time.Time }

// updatesRest is how long the leader rests after a page of updates, as a multiple of the time that it took.
const updatesRest = 10

// due: old answers are deleted only when there is an entry anyway.
func (an *answers) due() time.Duration {
	switch {
	case an.state.open.empty():
		return never
	case an.updates.left != nil:
		return min(an.deleteAt, an.updates.next)
	}
	return an.deleteAt
}

// deleteOld deletes the answers that were outdated already at the last call, [api.AnswerGrace] ago.
// The partition's clock may jump, so only the monotonic clock can say how long that is.
func (an *answers) deleteOld() error {
	if an.uptime < an.deleteAt {
		return an.forgetUpdates()
	}
	before := an.deleteBefore
	an.deleteAt, an.deleteBefore = an.uptime+api.AnswerGrace, an.now.Add(-an.cfg.Limits.AnswerWindow)
	if before.IsZero() {
		return nil
	}
	an.acceptAgain(before)
	if err := an.hashes.Forget(&an.state, before); err != nil {
		return err
	}
	if err := partition.ForgetAnswers(&an.state, an.cfg.Partition, before); err != nil {
		return err
	}
	if err := partition.ForgetReceipts(&an.state, an.cfg.Partition, an.now.Add(-history.ReceiptAge)); err != nil {
		return err
	}
	if an.updates.left == nil {
		old := partition.OldUpdates(an.cfg.Partition, before)
		an.updates.left, an.updates.look = old[:], look{an.now, before}
		if err := an.forgetUpdates(); err != nil {
			return err
		}
	}
	if !an.byTime {
		return nil
	}
	var err error
	an.byTime, err = partition.HasAnswersByTime(&an.state, an.cfg.Partition)
	return err
}

// forgetUpdates deletes a page of updates.
func (an *answers) forgetUpdates() error {
	u, began := &an.updates, an.elapsed()
	for len(u.left) > 0 {
		next, err := partition.ForgetUpdates(&an.state, u.left[0][0], u.left[0][1])
		if err != nil {
			return err
		}
		if next != nil {
			u.left[0][0], u.next = next, an.uptime+updatesRest*(an.elapsed()-began)
			return nil
		}
		u.left = u.left[1:]
	}
	u.left, u.ended = nil, u.look
	return nil
}

// rememberedSince returns when the requests to an instance were first sent of which something may be
// remembered. A purge need not look further back. It would have to look into each minute in which any
// instance got an update that still has no reply.
func (ended look) rememberedSince(r *partition.Record) time.Time {
	if r.Status.Ended() && r.Completed.Before(ended.began) {
		return ended.before
	}
	return time.Time{}
}

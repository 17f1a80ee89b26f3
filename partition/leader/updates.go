package leader

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Update sends an update to an instance and waits for the reply. The leader remembers replies
// as it remembers answers: the same request again gets the same reply. If ctx is done first,
// the update goes on. Errors: [api.ErrNotFound], [api.ErrFull], and those of all requests.
func (l *Leader) Update(ctx context.Context, req api.UpdateRequest) (api.UpdateReply, error) {
	a, err := l.update(ctx, (*updateCommand)(&req), nil)
	return a.Reply, err
}

func (l *Leader) update(ctx context.Context, req *updateCommand, or *orStart) (a api.SendAnswer, _ error) {
	if err := l.loop.cfg.validateQuestion(req.Instance, req.Name, req.Input); err != nil {
		return a, err
	}
	if err := validateTarget(req.Instance, req.Identity); err != nil {
		return a, err
	}
	if err := history.ValidateMessageTags(req.Tags); err != nil {
		return a, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err := validateText(req.Identity.ID); err != nil || req.Identity.ID == "" {
		return a, fmt.Errorf("%w: an update needs a valid request ID; %q is not one", api.ErrInvalid, req.Identity.ID)
	}
	for {
		if a, err := l.awaitReply(ctx, req, or); a.Reply.Failure != withdrawn {
			gone := a.Reply.Failure != nil && a.Reply.Failure.Type == history.FailureReplyGone
			a.Reply.FreesID = a.Reply.Refused && !gone && req.Identity.ByActivity && req.Identity.Receipt
			return a, err
		}
	}
}

func (l *Leader) awaitReply(ctx context.Context, req *updateCommand, or *orStart) (a api.SendAnswer, _ error) {
	w := &replyWaiter{ref: req.Instance, request: req.Identity.ID, name: req.Name, told: make(chan api.UpdateReply, 1)}
	if err := l.loop.readers.replies.add(w); err != nil {
		return a, err
	}
	defer l.loop.readers.replies.remove(w)
	o, err := l.await(ctx, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: req, orStart: or, waiter: w})
	if err != nil {
		return a, err
	}
	a.Run.Execution = w.firstExecution // the loop is done with it
	if o.reply != nil {
		a.Reply = *o.reply
		return a, nil
	}
	a.Reply, err = receive(ctx, w.told, l.loop.readers.ended)
	return a, err
}

type updateCommand api.UpdateRequest

// known answers an update that came before. It returns false for a new one.
func (r *updateCommand) known(l *loop, q *request, in *loadedInstance) (bool, error) {
	u, err := partition.ReadUpdate(&l.state, in.addr, q.identity.ID, q.identity.Sent)
	if err != nil || u == nil {
		return false, err
	}
	r.answerAgain(l, q, in, u)
	return true, nil
}

// answerAgain answers an update with what is remembered of it.
func (r *updateCommand) answerAgain(l *loop, q *request, in *loadedInstance, u *partition.Update) {
	l.readers.replies.setRun(q.waiter, u.FirstExecution)
	switch {
	case u.Done:
		l.answerUpdate(q, &api.UpdateReply{Result: u.Result, Failure: u.Failure, Refused: u.Refused})
	case in.record == nil || !in.record.IsExecution(u.FirstExecution) || in.record.Status.Ended():
		l.answerUpdate(q, endedReply(r.Name))
	default:
		l.readers.replies.setRun(q.waiter, in.record.StartedAs())
		l.answerUpdate(q, nil)
	}
}

// do gives an update to an instance. The orchestrator decides whether it accepts the update.
func (r *updateCommand) do(l *loop, q *request, in *loadedInstance) error {
	switch {
	case in.record == nil:
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	case in.record.Status.Ended():
		// It may be the copy of one that an earlier leader has lost, or that a termination has withdrawn.
		sent, withdraws := q.identity.Sent, !in.record.TracksMessages() && in.record.Status == history.Terminated
		l.answers.concludeUpdate(q, r, in.record, sent.Before(in.record.Completed) && (withdraws || !sent.After(l.tookOver())))
		return nil
	}
	note := q.startNote(in)
	if err := l.instances.refuseMessage(in, history.Untaken{Name: r.Name, Update: true, Bytes: len(r.Input) + len(note)}); err != nil {
		q.done <- outcome{err: err}
		return nil
	}
	l.readers.replies.setRun(q.waiter, in.record.StartedAs())
	m := l.answers.newMessage(q, r.body())
	m.Event.Extra = note
	return l.instances.post(in, m)
}

func (r *updateCommand) body() history.Body {
	return &history.UpdateRequested{Request: r.Identity.ID, Sent: r.Identity.Sent, Name: r.Name, Input: r.Input, Tags: r.Tags}
}

// endedReply is the reply to an update of an orchestration that ended without one.
func endedReply(name string) *api.UpdateReply {
	return &api.UpdateReply{Failure: &history.Failure{
		Type: history.FailureEnded, Message: fmt.Sprintf("the orchestration ended before it replied to update %q", name), NonRetriable: true,
	}}
}

// lateReply is the reply to an update that came too late: the orchestration ended before an
// episode took it.
func lateReply(name string) *api.UpdateReply {
	return &api.UpdateReply{Refused: true, Failure: &history.Failure{
		Type: history.FailureEnded, Message: fmt.Sprintf("the orchestration has ended; update %q had no effect", name), NonRetriable: true,
	}}
}

// lostUntil returns [partition.Turn].LostUntil. Nothing records a lost turn, but its messages wait again, unless they
// were lost with their leader.
func (b *base) lostUntil(r *partition.Record, t partition.Turn) time.Time {
	forCode := func(m *partition.InboxMessage) bool { return m.Event.Body.Kind() != history.KindExecutionTerminated }
	switch {
	case t.Episode.Completion() == nil || t.OnlyQueued:
		return time.Time{}
	case r.IsSuspended():
		return later(r.Suspended, b.tookOver()) // an earlier leader may have lost a resumption
	case r.IsParked(), !t.ByServer && t.Episode.Decided[0].ID == history.NoID: // the latter replaces what the code has decided
		return b.now
	case t.ByServer && (r.Quiet || slices.ContainsFunc(t.Messages, forCode) || slices.ContainsFunc(t.Waiting, forCode)):
		return b.now
	}
	return b.tookOver()
}

// tookOver returns when this leader has followed another one; zero if it is the first.
func (b *base) tookOver() time.Time {
	last := b.clock.ContinuedFrom()
	if last.IsZero() {
		return last
	}
	return later(last, b.now.Add(-b.uptime))
}

// concludeUpdate answers an update for an instance that has ended, and remembers the reply. rec is
// nil if the update was dropped with other messages. lost is set if a lost turn may have had it.
func (an *answers) concludeUpdate(q *request, r *updateCommand, rec *partition.Record, lost bool) {
	delete(an.pending, q.key())
	reply := lateReply(r.Name)
	var first history.ExecutionID
	if rec != nil {
		first = rec.StartedAs()
	}
	if lost {
		reply = endedReply(r.Name)
		if q.identity.Receipt && rec.TracksMessages() { // a repetition may go only to this run
			an.remember(q, partition.Answer{Execution: first, Started: true, Code: codeUnhandled})
		}
	}
	err := partition.RecordReply(&an.state, an.addressOf(q), partition.ByMinute, first, &history.UpdateCompleted{
		Request: q.identity.ID, Sent: q.identity.Sent, Name: r.Name, Failure: reply.Failure,
	}, reply.Refused)
	if err != nil {
		an.broken = err
	}
	an.answerUpdate(q, reply)
}

// acceptUpdate lets the caller of an update wait for the reply: the open entry writes the update.
func (an *answers) acceptUpdate(q *request, in *loadedInstance) {
	if q.identity.Receipt || q.orStart != nil {
		an.remember(q, partition.Answer{Execution: in.record.StartedAs(), Started: q.tied || q.orStart != nil && q.orStart.started})
	}
	if q.identity.Receipt {
		if err := partition.ExpectReply(&an.state, in.addr, q.identity.ID, q.identity.Sent); err != nil {
			an.broken = err
		}
	}
	delete(an.pending, q.key())
	an.answerUpdate(q, nil)
}

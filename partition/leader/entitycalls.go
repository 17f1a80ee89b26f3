package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Call sends an operation to an entity and waits for its outcome. The operation stands in the same queue as signals.
// The leader remembers its reply as that of an update: the same request again gets the same reply. If ctx is done
// first, the operation still runs. Errors: [api.ErrFull], and those of all requests.
func (l *Leader) Call(ctx context.Context, req api.CallRequest) (history.OperationResult, error) {
	if err := l.loop.cfg.validateOperation(req.Entity, req.Identity, req.Operation, req.Input); err != nil {
		return history.OperationResult{}, err
	}
	if err := validateText(req.Identity.ID); err != nil || req.Identity.ID == "" {
		return history.OperationResult{}, fmt.Errorf("%w: a call needs a valid request ID; %q is not one", api.ErrInvalid, req.Identity.ID)
	}
	if req.MessageID != "" {
		var err error
		if req.Identity, err = req.Identity.OfMessage(history.KindEntityOperationCalled, req.Operation, req.MessageID); err != nil {
			return history.OperationResult{}, err
		}
	}
	req.Trace = req.Trace.Clean()
	rd := &l.loop.readers
	w := &replyWaiter{ref: req.Entity, request: req.Identity.ID, name: req.Operation, told: make(chan api.UpdateReply, 1)}
	if err := rd.replies.add(w); err != nil {
		return history.OperationResult{}, err
	}
	defer rd.replies.remove(w)
	o, err := l.await(ctx, &request{instance: req.Entity, identity: req.Identity, command: (*callCommand)(&req), waiter: w})
	var reply api.UpdateReply
	switch {
	case err != nil:
	case o.reply != nil:
		reply = *o.reply
	default:
		reply, err = receive(ctx, w.told, rd.ended)
	}
	return history.OperationResult{Result: reply.Result, Failure: reply.Failure, FreesID: reply.Refused && req.MessageID != ""}, err
}

type callCommand api.CallRequest

// known answers a call that came before. It returns false for a new one.
func (r *callCommand) known(l *loop, q *request, in *loadedInstance) (bool, error) {
	u, err := partition.ReadUpdate(&l.state, in.addr, q.identity.ID, q.identity.Sent)
	if err != nil || u == nil {
		return false, err
	}
	r.answerAgain(l, q, u)
	return true, nil
}

// answerAgain answers a call with what is remembered of it.
func (r *callCommand) answerAgain(l *loop, q *request, u *partition.Update) {
	if u.Done {
		l.answerUpdate(q, &api.UpdateReply{Result: u.Result, Failure: u.Failure, Refused: u.Refused})
	} else {
		l.answerUpdate(q, nil)
	}
}

func (r *callCommand) do(l *loop, q *request, in *loadedInstance) error {
	return l.postOperation(q, in, &history.EntityOperationCalled{
		Operation: r.Operation, Input: r.Input, Section: history.NoID, Trace: r.Trace, Request: q.identity.ID, Sent: q.identity.Sent,
	})
}

// tellOutcomes adds to the open entry what people and clients learn of a run that it records.
func (es *entities) tellOutcomes(in *loadedInstance, j *job) error {
	for i, result := range j.batch.Results {
		if reply := partition.ReplyToClient(j.messages[i].Event.Body, result); reply != nil {
			es.tellReply(in, reply, partition.FreeCallID(&es.state, in.addr, reply, result, es.now.Add(maxAheadOfClock)))
		}
	}
	return es.failedSignals.record(in, j)
}

// failCalls tells the clients that wait for an entity that their operations will not run.
func (d *hubDeletion) failCalls(in *loadedInstance) error {
	if err := d.instances.store(in); err != nil {
		return err
	}
	deleted := history.OperationResult{Failure: &history.Failure{
		Type: history.FailureTerminated, Message: "the task hub was deleted before the operation ran", NonRetriable: true,
	}}
	return partition.ScanInbox(&d.state, in.addr, func(m *partition.InboxMessage) bool {
		if reply := partition.ReplyToClient(m.Event.Body, deleted); reply != nil {
			d.tellReply(in, reply, true)
		}
		return true
	})
}

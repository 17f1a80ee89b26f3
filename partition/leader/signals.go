package leader

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Signal sends an operation to an entity. It returns when the operation is committed. Errors:
// [api.ErrFull], and those of all requests. As in Durable Functions, the operation may have no name.
func (l *Leader) Signal(ctx context.Context, req api.SignalRequest) error {
	if err := l.loop.cfg.validateOperation(req.Entity, req.Identity, cmp.Or(req.Operation, "unnamed"), req.Input); err != nil {
		return err
	}
	req.Trace = req.Trace.Clean()
	_, err := l.call(ctx, &request{instance: req.Entity, identity: req.Identity, command: (*signalCommand)(&req)})
	return err
}

// validateOperation checks a signal or a call.
func (c *Config) validateOperation(entity api.InstanceRef, id api.RequestIdentity, operation string, input history.Payload) error {
	if err := validateEntity(entity, id); err != nil {
		return err
	}
	if err := history.ValidateOperationName(operation); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return c.validatePayload("input", input)
}

type signalCommand api.SignalRequest

func (r *signalCommand) do(l *loop, q *request, in *loadedInstance) error {
	if r.OnlyRepeat { // a repeated request was answered before it came here
		q.done <- outcome{err: api.ErrNotFound}
		return nil
	}
	return l.postOperation(q, in, &history.EntityOperationSignaled{
		Operation: r.Operation, Input: r.Input, ScheduledTime: r.ScheduledTime, Trace: r.Trace,
	})
}

// postOperation gives the operation of a client to an entity. If the inbox is full, the request fails. No operation
// that was accepted is ever dropped to make room.
func (l *loop) postOperation(q *request, in *loadedInstance, operation history.Body) error {
	if b := backlogOf(in); b.operations >= int64(l.cfg.Limits.Events) || b.bytes >= int64(l.cfg.Limits.EventBytes) {
		q.done <- outcome{err: fmt.Errorf("%w: %s", api.ErrFull, b)}
		return nil
	}
	if name, _ := in.ref.ID.Entity(); in.record == nil && l.refuseIfBehind(q, "@"+name) {
		return nil
	}
	return l.entities.post(in, l.answers.newMessage(q, operation))
}

package leader

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Raise sends an external event. It returns when the event is committed. Errors: [api.ErrNotFound],
// [api.ErrFull], [api.ErrInvalid] if it is encrypted and for a worker, and those of all requests.
func (l *Leader) Raise(ctx context.Context, req api.RaiseRequest) error {
	_, err := l.raise(ctx, (*raiseCommand)(&req), nil)
	return err
}

func (l *Leader) raise(ctx context.Context, req *raiseCommand, or *orStart) (a api.StartAnswer, _ error) {
	if err := validateTarget(req.Instance, req.Identity); err != nil {
		return a, err
	}
	if err := cmp.Or(history.ValidateEventName(req.Name), history.ValidateMessageTags(req.Tags)); err != nil {
		return a, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err := l.loop.cfg.validatePayload("event", req.Data); err != nil {
		return a, err
	}
	req.Trace = req.Trace.Clean()
	return l.call(ctx, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: req, orStart: or})
}

var errEncryptedForWorker = fmt.Errorf("%w: the event is encrypted, but a worker runs the orchestration, and workers have no key; send it without the payload key", api.ErrInvalid)

type raiseCommand api.RaiseRequest

// ended returns the answer if the instance has ended before it took the event.
func (r *raiseCommand) ended() error {
	if r.RefuseEnded {
		return api.ErrEnded
	}
	return nil
}

// do gives the event to the instance, or refuses it if too many events wait. The caller may send a
// refused event again later, with the same identity.
func (r *raiseCommand) do(l *loop, q *request, in *loadedInstance) error {
	switch {
	case in.record == nil:
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	case in.record.Status.Ended():
		l.answers.conclude(q, api.StartAnswer{}, r.ended())
		return l.instances.noteLate(in, q)
	case in.record.Worker != nil && r.Data.Encrypted(): // the orchestration would fail
		q.done <- outcome{err: errEncryptedForWorker}
		return nil
	}
	note := q.startNote(in)
	if err := l.instances.refuseMessage(in, history.Untaken{Name: r.Name, Bytes: len(r.Data) + len(note)}); err != nil {
		q.done <- outcome{err: err}
		return nil
	}
	if err := l.timers.catchUp(in); err != nil { // a timer can make the event wait
		return err
	}
	if l.heldEvents.hold(q, in, r.Name, len(r.Data)) {
		return nil
	}
	m := l.answers.newMessage(q, r.body())
	m.Event.Extra = note
	return l.instances.post(in, m)
}

func (r *raiseCommand) body() history.Body {
	return &history.EventRaised{Name: r.Name, Input: r.Data, Trace: r.Trace, Tags: r.Tags}
}

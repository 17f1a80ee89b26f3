package leader

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Send returns when the event is committed, or the update has its reply. Errors: [api.ErrExists] if the instance has ended
// and must not be replaced, and those of [Leader.Start], [Leader.Raise] and [Leader.Update].
func (l *Leader) Send(ctx context.Context, req api.SendRequest) (a api.SendAnswer, err error) {
	start := req.Start
	start.Queue, start.Trace = cmp.Or(start.Queue, history.QueueOfTags(start.Tags)), start.Trace.Clean()
	if err := l.loop.cfg.validateStart(&start); err != nil {
		return a, err
	}
	if size := len(start.Input) + len(req.Data); size > history.MaxPayloadBytes { // one turn gets both
		return a, fmt.Errorf("%w: input and data have %d bytes; at most %d are allowed together", api.ErrTooLarge, size, history.MaxPayloadBytes)
	}
	digestInput(&start, &l.loop.cfg)
	for status, action := range start.Reuse {
		if action == api.ReuseReplace && !status.Ended() {
			return a, fmt.Errorf("%w: an open run gets the message, so only ended ones can be replaced", api.ErrInvalid)
		}
	}
	if req.Update {
		update := &updateCommand{Instance: start.Instance, Name: req.Name, Input: req.Data, Tags: req.Tags, Identity: start.Identity}
		return l.update(ctx, update, &orStart{start: startCommand{StartRequest: start}, message: update})
	}
	raise := &raiseCommand{Instance: start.Instance, Name: req.Name, Data: req.Data, Tags: req.Tags, Trace: start.Trace, Identity: start.Identity, RefuseEnded: true}
	a.Run, err = l.raise(ctx, raise, &orStart{start: startCommand{StartRequest: start}, message: raise})
	return a, err
}

// orStart is the part of a request that starts a run for its message. The command of the request is the message, except
// while the start is carried out or waits for its queue.
type orStart struct {
	start   startCommand
	message interface {
		command
		body() history.Body
	}
	started bool
}

// do starts a run, and stores the start and the message in one entry. last is the command with which the
// request has come.
func (o *orStart) do(l *loop, q *request, in *loadedInstance, last command) error {
	l.readers.replies.setRun(q.waiter, "") // the end of the old run is no reply
	start, before := o.start, in.record
	if before != nil && start.Reuse[before.Status] != api.ReuseReplace {
		l.answers.conclude(q, api.StartAnswer{}, api.ErrExists)
		return l.instances.noteLate(in, q)
	}
	if asked, ok := last.(*startCommand); ok {
		start = *asked // with the answer of its queue
	}
	q.command = &start
	if err := l.space.refuse(q.command, before != nil); err != nil {
		q.done <- outcome{err: err}
		return nil
	}
	if err := start.do(l, q, in); err != nil || in.record == before {
		return err
	}
	q.command, o.started = o.message, true
	l.readers.replies.setRun(q.waiter, start.Execution)
	if err := l.instances.post(in, l.answers.newMessage(q, o.message.body())); err != nil {
		return err
	}
	return l.instances.store(in)
}

// decideAgain takes back a request whose run has ended without its message, if it can start the next run.
func (an *answers) decideAgain(q *request) bool {
	if q.orStart == nil || q.orStart.started {
		return false
	}
	delete(an.pending, q.key())
	an.replies.setRun(q.waiter, "")
	an.again = append(an.again, q)
	return true
}

// takeBack puts the requests that are decided again before all later inputs.
func (l *loop) takeBack() {
	if len(l.answers.again) > 0 {
		l.taken, l.answers.again = slices.Concat(l.answers.again, l.taken), nil
	}
}

package leader

import (
	"cmp"
	"context"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Start starts an orchestration. It returns when the start is committed.
func (l *Leader) Start(ctx context.Context, req api.StartRequest) (api.StartAnswer, error) {
	if req.Queue == nil {
		req.Queue = history.QueueOfTags(req.Tags)
	}
	if err := l.loop.cfg.validateStart(&req); err != nil {
		return api.StartAnswer{}, err
	}
	req.Trace = req.Trace.Clean()
	digestInput(&req, &l.loop.cfg)
	return l.call(ctx, &request{instance: req.Instance, run: req.Replaces, identity: req.Identity, command: &startCommand{StartRequest: req}})
}

type startCommand struct {
	api.StartRequest
	answer   *history.QueueMessage // of the queue, if the start has waited for it; see [tentativeStarts]
	computed bool                  // the caller has computed the place from the declaration
}

// do starts the instance, or answers with the existing one as the reuse policy says.
func (r *startCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.record != nil && in.record.IsExecution(r.Execution) { // this request has started it
		l.answers.conclude(q, api.StartAnswer{Execution: r.Execution, Started: true}, nil)
		return nil
	}
	use, err := l.instances.findUse(in, r.RandomID, nil)
	if err != nil {
		return err
	}
	if use.run != nil {
		if refusal, err := r.refusal(l, q, in, use.run); err != nil {
			return err
		} else if refusal != nil {
			l.answers.conclude(q, api.StartAnswer{}, refusal)
			return nil
		}
	}
	if in.record != nil {
		switch r.Reuse[in.record.ShownStatus()] {
		case api.ReuseKeep:
			l.answers.conclude(q, api.StartAnswer{Execution: in.record.StartedAs(), Started: false}, nil)
			return nil
		case api.ReuseReplace:
		default:
			l.answers.conclude(q, api.StartAnswer{Execution: in.record.StartedAs(), Started: false}, api.ErrExists)
			return nil
		}
	}
	if in.record == nil && r.Replaces != "" { // a restart of an instance that was purged meanwhile, or that its schedule refuses
		l.answer(q, api.StartAnswer{}, api.ErrNotFound) // not remembered: the schedule may allow a later copy of the request
		return nil
	}
	if refusal, err := l.instances.refuseReplacement(in); err != nil {
		return err
	} else if refusal != nil {
		q.done <- outcome{err: refusal}
		return nil
	}
	if r.Refusal != nil {
		q.done <- outcome{err: r.Refusal}
		return nil
	}
	if !r.ScheduledStart.After(l.now) && r.answer == nil && l.refuseIfBehind(q, r.Name) {
		return nil
	}
	if refusal, err := r.refusePriority(l); err != nil {
		return err
	} else if refusal != nil {
		q.done <- outcome{err: refusal}
		return nil
	}
	if err := r.findQueue(l); err != nil {
		return err
	}
	if r.Queue != nil {
		if admitted, err := r.admit(l, q, in); err != nil || !admitted {
			return err
		}
	}
	mayRefuse := !r.replacesQueued(in)
	running := in.record != nil && !in.record.Status.Ended()
	if running {
		if err := l.episodes.terminate(in, l.episodes.newTermination(nil, true)); err != nil {
			return err
		}
	}
	started := r.started()
	if r.Timeout > 0 {
		started.Deadline = later(l.now, r.ScheduledStart).Add(r.Timeout)
	}
	before := in.record
	seed, err := l.instances.createSeeded(in, joinSchedule(r.Scheduled, in.ref.ID, started), use)
	if err != nil {
		return err
	}
	if err := l.lanes.tellReopened(in, before); err != nil {
		return err
	}
	in.record.Input = r.InputDigest
	r.noteRestart(in)
	m := l.answers.newMessage(q, started)
	if m.Event.Extra = seed; r.ScheduledStart.After(l.now) {
		return l.episodes.scheduleStart(in, m)
	}
	if r.Queue != nil {
		in.record.Place.Unchecked = !r.computed && !r.Queue.LacksKey() && r.answer != nil && r.answer.Op != history.QueueGrant // see planCheck
		return l.episodes.enqueue(in, m, r.answer, mayRefuse)
	}
	if err := l.instances.post(in, m); err != nil {
		return err
	}
	if running || r.Scheduled != nil { // the entry that ends the old execution, or tells the schedule, must have the new start, too
		return l.instances.store(in)
	}
	return nil
}

// started returns the first event of the run, without its deadline.
func (r *startCommand) started() *history.ExecutionStarted {
	return &history.ExecutionStarted{
		Name: r.Name, Version: r.Version, Input: r.Input, ExecutionID: r.Execution,
		ScheduledStart: r.ScheduledStart, Trace: r.Trace, Tags: r.Tags, Queue: r.Queue,
	}
}

// create gives an instance a new execution, which replaces one that has ended. The caller must
// give the instance the message with started next. An unknown key is taken out of started.
func (is *instances) create(in *loadedInstance, started *history.ExecutionStarted) {
	if in.record != nil {
		in.replaced = in.record
		in.tail = nil
	}
	if in.record = partition.NewRecord(started, is.now); started.Queue.LacksKey() {
		started.Queue = nil
	}
	if in.replaced != nil && in.replaced.KeptForCheck() {
		in.record.InheritChecks(in.replaced)
	}
	if p := in.record.Place; p != nil {
		p.Ticket.Number = is.lanes.lastTicket(in.ref.Hub, p.Entry.Queue)
	}
	in.record.Listing = partition.ToBeListed
	if before := cmp.Or(in.replaced, in.previous); before != nil { // an entry must not delete and write the same key
		in.record.NextMessage, in.record.Prepended = before.NextMessage, before.Prepended
	}
	in.fresh = true
	in.inboxLoaded = true
}

// scheduleStart stores the message that starts an instance until its timer fires.
func (ep *episodes) scheduleStart(in *loadedInstance, start *message) error {
	if err := ep.instances.removeReplaced(in); err != nil {
		return err
	}
	if err := ep.lanes.send(partition.BookPlace(in.addr, in.record, ep.now)); err != nil {
		return err
	}
	timer, err := partition.ScheduleStart(&ep.state, in.addr, in.record, &start.InboxMessage)
	if err != nil {
		return err
	}
	ep.instances.markWritten(in, []*message{start})
	in.messages, in.inboxLoaded = nil, false
	ep.timers.add(timer)
	return nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

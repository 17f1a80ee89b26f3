package leader

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Fork starts a fork. It returns when that is committed. Errors: [api.ErrExists], [api.ErrNotForkable], and
// those of all requests. A request that was answered before gets the same answer, even without Past.
func (l *Leader) Fork(ctx context.Context, req api.ForkRequest) (api.StartAnswer, error) {
	if err := validateTarget(req.Instance, req.Identity); err != nil {
		return api.StartAnswer{}, err
	}
	c := &forkCommand{ForkRequest: req}
	c.fork, c.problem = partition.ReadFork(req.Past, req.Payloads, req.Of)
	return l.call(ctx, &request{instance: req.Instance, identity: req.Identity, command: c})
}

type forkCommand struct {
	api.ForkRequest
	fork    *partition.Fork
	problem error // why there is none
}

func (r *forkCommand) do(l *loop, q *request, in *loadedInstance) error {
	use, err := l.instances.findUse(in, false, nil)
	switch {
	case err != nil:
		return err
	case in.record == nil && use.run != nil:
		l.answers.conclude(q, api.StartAnswer{}, alreadyRan(use.run))
		return nil
	case in.record != nil:
		l.answers.conclude(q, api.StartAnswer{Execution: in.record.StartedAs()}, api.ErrExists)
		return nil
	case r.problem != nil:
		q.done <- outcome{err: r.problem}
		return nil
	case r.Refusal != nil:
		q.done <- outcome{err: r.Refusal}
		return nil
	case l.refuseIfBehind(q, r.fork.Started(r.Execution, l.now).Name):
		return nil
	}
	if err := l.episodes.fork(in, r); err != nil {
		return err
	}
	l.answers.conclude(q, api.StartAnswer{Execution: r.Execution, Started: true}, nil)
	return nil
}

// fork writes a new instance with the history of another one, and lets it run on from there.
func (ep *episodes) fork(in *loadedInstance, r *forkCommand) error {
	ep.instances.create(in, joinSchedule(r.Scheduled, in.ref.ID, r.fork.Started(r.Execution, ep.now)))
	if p := in.record.Place; p != nil {
		p.Age = r.QueueAge
	}
	if ep.cfg.formatLevel() >= history.RerunLevel {
		in.record.ForkOf = r.Of
	}
	for _, release := range r.Releases {
		in.record.Releases.TouchedBy(release)
	}
	r.fork.Release, r.fork.Home = r.Writer, r.Home
	var err error
	if r.fork.Declared, err = ep.instances.declared.now(ep.base, workOfRun(in)); err != nil {
		return err
	}
	fx, err := r.fork.Write(&ep.state, in.addr, in.record, ep.now)
	if err != nil {
		return err
	}
	if err := ep.lanes.tellReopened(in, nil); err != nil {
		return err
	}
	ep.addTail(in, r.fork.Rows...)
	in.addTailPayloads(r.fork.Payloads)
	in.messages, in.inboxLoaded = nil, false
	ep.instances.markWritten(in, nil)
	e := ep.state.open
	e.notices = append(e.notices, &notice{instance: in.ref, state: describe(in.ref, in.record), started: r.Execution, began: true, ran: true})
	return ep.runOn(in, fx)
}

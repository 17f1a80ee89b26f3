package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Suspend suspends an instance. Once it has returned, no decision of the code is recorded. Messages
// wait meanwhile: events, updates, results of activities, timers that are due, and a request to
// cancel it. Attempts of activities that run go on, but no other attempt begins. Queries are answered.
//
// Errors: [api.ErrNotFound], and those of all requests.
func (l *Leader) Suspend(ctx context.Context, req api.SuspendRequest) error {
	return l.steerBetweenLocals(ctx, req.Reason, request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*suspendCommand)(&req)})
}

// steerBetweenLocals is [Leader.steer] for a request that may get [errLocalRuns] for some time.
func (l *Leader) steerBetweenLocals(ctx context.Context, reason string, q request) error {
	patience, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		q.sparesLocal = patience.Err() == nil
		if err := l.steer(ctx, reason, new(q)); !errors.Is(err, errLocalRuns) {
			return err
		}
		time.Sleep(settlePause) // until the attempt is recorded; the loop keeps no waiting requests
	}
}

// errLocalRuns says that a request would now lose the outcome of a local attempt, which a saga would then undo.
var errLocalRuns = errors.New("a local activity runs")

// Resume resumes an instance. Errors: [api.ErrSuspendedAbove], and as for [Leader.Suspend].
func (l *Leader) Resume(ctx context.Context, req api.ResumeRequest) error {
	return l.steer(ctx, req.Reason, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: (*resumeCommand)(&req)})
}

// steer executes a request that has nothing but a reason to check.
func (l *Leader) steer(ctx context.Context, reason string, q *request) error {
	if err := validateTarget(q.instance, q.identity); err != nil {
		return err
	}
	if err := history.ValidateReason(reason); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	_, err := l.call(ctx, q)
	return err
}

type suspendCommand api.SuspendRequest

func (r *suspendCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	}
	if q.sparesLocal && in.runsLocal() {
		in.suspendsSoon = true
		delete(l.answers.pending, q.key())
		l.answers.answer(q, api.StartAnswer{}, errLocalRuns)
		return nil
	}
	if rec := in.record; !rec.Status.Ended() && (!rec.SuspendedItself() || r.Recurse && !rec.SuspendsChildren) {
		before := rec.PassedDown(in.ref.ID)
		if !rec.SuspendedItself() {
			if err := l.episodes.suspend(in, r.Reason); err != nil {
				return err
			}
		}
		rec.SuspendsChildren = r.Recurse
		if err := l.episodes.passSuspensionDown(in, before); err != nil {
			return err
		}
	}
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}

type resumeCommand api.ResumeRequest

func (r *resumeCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil
	}
	switch rec := in.record; {
	case rec.SuspendedItself():
		before := rec.PassedDown(in.ref.ID)
		if rec.Above.By != "" {
			rec.SuspendsChildren, rec.OnlyAbove = false, true
		} else if err := l.episodes.resume(in, r.Reason); err != nil {
			return err
		}
		if err := l.episodes.passSuspensionDown(in, before); err != nil {
			return err
		}
	case rec.Above.By != "":
		l.answer(q, api.StartAnswer{}, fmt.Errorf("%w; resume %q instead", api.ErrSuspendedAbove, rec.Above.By))
		return nil
	}
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}

// deliverSuspension tells a child which suspension covers it now, or reminds an instance of one that is due.
func (dl *delivery) deliverSuspension(in *loadedInstance, sent *partition.OutboxMessage, above history.SuspendedAbove, m *message) error {
	if in.record == nil || !in.record.IsExecution(sent.ToExecution) || in.record.Status.Ended() {
		dl.discard(m)
		return nil
	}
	if in.fresh {
		if err := dl.instances.store(in); err != nil {
			return err
		}
	}
	if sent.From == sent.To {
		above = in.record.Above
	}
	if err := dl.episodes.followAncestor(in, above); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

// followAncestor records which ancestor's suspension covers an instance, and stops or wakes it accordingly.
func (ep *episodes) followAncestor(in *loadedInstance, above history.SuspendedAbove) error {
	rec := in.record
	before := rec.PassedDown(in.ref.ID)
	switch rec.Above = above; {
	case rec.SuspensionDue() && !in.runsLocal():
		if err := ep.suspend(in, above.Text()); err != nil {
			return err
		}
		rec.OnlyAbove = true
	case rec.OnlyAbove && above.By == "":
		if err := ep.resume(in, fmt.Sprintf("its ancestor %q no longer holds it", before.By)); err != nil {
			return err
		}
	}
	return ep.passSuspensionDown(in, before)
}

// remindOfSuspension is called when an episode has returned. Its instance may have no further turn, which would stop it.
func (ep *episodes) remindOfSuspension(in *loadedInstance) error {
	if in.record == nil || !in.record.SuspensionDue() {
		return nil
	}
	return ep.lanes.send([]partition.OutboxMessage{partition.SuspensionReminder(in.addr, in.record)})
}

// passSuspensionDown completes each change of an instance's suspensions; see [partition.PassSuspensionDown].
func (ep *episodes) passSuspensionDown(in *loadedInstance, before history.SuspendedAbove) error {
	return ep.delivery.tellChildren(partition.PassSuspensionDown(&ep.state, in.addr, in.record, before))
}

// suspend suspends an instance. If an episode runs, its result will be ignored, and its messages
// wait again.
func (ep *episodes) suspend(in *loadedInstance, reason string) error {
	if in.job != nil && in.job.queries == nil {
		ep.dropJob(in)
	}
	in.suspendsSoon = false
	ep.parking.probeAnother(in)
	ep.cfg.Executor.Forget(ep.instances.key(in))
	if err := ep.stepAside(in); err != nil {
		return err
	}
	row, err := partition.Suspend(&ep.state, in.addr, in.record, reason, inboxMessages(in.messages), ep.now)
	if err != nil {
		return err
	}
	ep.addTail(in, row)
	ep.activities.recovery.hold(in)
	if in.record.Status == history.Pending {
		e := ep.state.open
		e.notices = append(e.notices, &notice{instance: in.ref, state: describe(in.ref, in.record), started: in.record.StartedAs()})
	}
	ep.instances.markWritten(in, in.messages)
	return nil
}

// resume resumes an instance. If it is parked, it is tried again: the reason may be gone by now.
func (ep *episodes) resume(in *loadedInstance, reason string) error {
	row, err := partition.Resume(&ep.state, in.addr, in.record, reason, ep.now)
	if err != nil {
		return err
	}
	ep.addTail(in, row)
	// The workers may have changed meanwhile.
	in.extraTurn = in.record.Quiet
	if !in.record.StartArmed || !in.record.ScheduledStart.After(ep.now) { // else its timer is still to fire
		ep.instances.requestTurn(in)
	}
	return ep.activities.recovery.release(in)
}

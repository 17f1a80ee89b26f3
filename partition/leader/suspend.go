package leader

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// SuspendRequest keeps the code of an instance from running until a [ResumeRequest]. An instance that
// is suspended already, or has ended, stays as it is, and the request succeeds.
type SuspendRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   string
	Identity RequestIdentity
}

// ResumeRequest lets the code of a suspended instance run again. Any other instance stays as it is,
// and the request succeeds.
type ResumeRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   string
	Identity RequestIdentity
}

// Suspend suspends an instance. Once it has returned, no decision of the code is recorded. Messages
// wait meanwhile: events, updates, results of activities, timers that are due, and a request to
// cancel it. Attempts of activities that run go on, but no other attempt begins. Queries are answered.
//
// Errors: [ErrNotFound], and those of all requests.
func (l *Leader) Suspend(ctx context.Context, req SuspendRequest) error {
	patience, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for {
		q := &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: &req, sparesLocal: patience.Err() == nil}
		if err := l.steer(ctx, req.Reason, q); !errors.Is(err, errLocalRuns) {
			return err
		}
		time.Sleep(settlePause) // until the attempt is recorded; the loop keeps no waiting suspensions
	}
}

// errLocalRuns says that a suspension would now lose the outcome of a local attempt, which a saga would then undo.
var errLocalRuns = errors.New("a local activity runs")

// Resume resumes an instance. Errors: as for [Leader.Suspend].
func (l *Leader) Resume(ctx context.Context, req ResumeRequest) error {
	return l.steer(ctx, req.Reason, &request{instance: req.Instance, run: req.Run, identity: req.Identity, command: &req})
}

// steer executes a request that has nothing but a reason to check.
func (l *Leader) steer(ctx context.Context, reason string, q *request) error {
	if err := validateTarget(q.instance, q.identity); err != nil {
		return err
	}
	if err := history.ValidateReason(reason); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	_, err := l.call(ctx, q)
	return err
}

func (r *SuspendRequest) do(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		l.answers.conclude(q, StartAnswer{}, ErrNotFound)
		return nil
	}
	if q.sparesLocal && in.runsLocal() {
		in.suspendsSoon = true
		delete(l.answers.pending, q.key())
		l.answers.answer(q, StartAnswer{}, errLocalRuns)
		return nil
	}
	if !in.record.Status.Ended() && !in.record.IsSuspended() {
		if err := l.episodes.suspend(in, r.Reason); err != nil {
			return err
		}
	}
	l.answers.conclude(q, StartAnswer{}, nil)
	return nil
}

func (r *ResumeRequest) do(l *loop, q *request, in *loadedInstance) error {
	if in.record == nil {
		l.answers.conclude(q, StartAnswer{}, ErrNotFound)
		return nil
	}
	if in.record.IsSuspended() {
		if err := l.episodes.resume(in, r.Reason); err != nil {
			return err
		}
	}
	l.answers.conclude(q, StartAnswer{}, nil)
	return nil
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
	row, err := partition.Suspend(&ep.state, in.addr, in.record, reason, inboxMessages(in.messages), ep.now)
	if err != nil {
		return err
	}
	ep.addTail(in, row)
	ep.activities.hold(in)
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
	return ep.activities.release(in)
}

package leader

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// CompleteByToken completes an attempt of an activity by its token. It returns when that is
// committed. Errors: [api.ErrStale] if the attempt is no longer needed, and those of all requests.
func (l *Leader) CompleteByToken(ctx context.Context, req api.CompleteRequest) error {
	ref := api.InstanceRef{Hub: req.Token.Hub, ID: req.Token.Instance}
	if err := validateTarget(ref, req.Identity); err != nil {
		return err
	}
	if err := l.loop.cfg.validateOutcome(req.Result, req.Failure); err != nil {
		return err
	}
	_, err := l.call(ctx, &request{instance: ref, identity: req.Identity, command: (*completeCommand)(&req)})
	return err
}

// HeartbeatByToken says that an attempt is still being worked on, and saves its progress. It
// returns when that is committed. Errors: as for [Leader.CompleteByToken].
func (l *Leader) HeartbeatByToken(ctx context.Context, req api.HeartbeatRequest) error {
	ref := api.InstanceRef{Hub: req.Token.Hub, ID: req.Token.Instance}
	if err := validateTarget(ref, api.RequestIdentity{}); err != nil {
		return err
	}
	if len(req.Progress) > history.MaxProgressBytes {
		return fmt.Errorf("%w: progress of %d bytes; at most %d are allowed", api.ErrTooLarge, len(req.Progress), history.MaxProgressBytes)
	}
	_, err := l.call(ctx, &request{instance: ref, command: (*heartbeatCommand)(&req), identity: api.RequestIdentity{ByActivity: true}})
	return err
}

// expectCompletionByToken records that an attempt will be completed by its token. From then on it
// needs no node and no memory.
func (ac *activities) expectCompletionByToken(a *attempt, r *result) error {
	ac.saveProgress(a, r.Progress)
	scheduled, err := ac.scheduledOf(a)
	if err != nil {
		return err
	}
	var closes time.Time
	if scheduled.Timeout > 0 {
		closes = ac.now.Add(max(scheduled.Timeout-r.Ran, 0))
	}
	a.row.Attempts = ac.attemptsWith(a, history.Attempt{End: ac.now})
	ac.timers.addAll(partition.RecordOutside(&ac.state, a.instance.addr, a.id.TaskID, a.row, a.id.Fence, closes, ac.now))
	ac.detach(a)
	ac.state.open.recorded = append(ac.state.open.recorded, resultNotice{r.recorded, nil})
	return nil
}

type completeCommand api.CompleteRequest

func (r *completeCommand) do(l *loop, q *request, in *loadedInstance) error {
	a, err := q.attempt(l, in, r.Token)
	if a == nil {
		return err
	}
	if a.state == attemptRunning {
		l.state.open.cancel = append(l.state.open.cancel, cancellation{a.id, "it was completed by its token"})
	} else {
		in.attach(a)
	}
	f := cmp.Or(a.row.StreamRefusal(a.id.Fence), r.Failure.Bounded())
	l.activities.permits.tellLimiter(a, nil, f)
	switch {
	case f == nil:
		return l.activities.finishAttempt(a, l.answers.newMessage(q, &history.TaskCompleted{TaskID: a.id.TaskID, Result: r.Result}))
	case l.activities.retry(a, f):
		l.answers.conclude(q, api.StartAnswer{}, nil)
		return nil
	}
	return l.activities.finish(a, l.answers.newMessage(q, &history.TaskFailed{TaskID: a.id.TaskID, Failure: f}))
}

type heartbeatCommand api.HeartbeatRequest

func (r *heartbeatCommand) do(l *loop, q *request, in *loadedInstance) error {
	a, err := q.attempt(l, in, r.Token)
	if a == nil {
		return err
	}
	if a.row.Canceled { // nothing else tells it to end; its result is still taken
		l.answers.conclude(q, api.StartAnswer{}, api.ErrStale)
		return nil
	}
	l.activities.recordHeartbeat(a, r.Progress)
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}

// attempt returns the attempt that a token names. It returns nil if there is nothing more to do
// for the request now: it failed, it waits for the survey, or the attempt is no longer needed.
func (q *request) attempt(l *loop, in *loadedInstance, t history.AttemptToken) (*attempt, error) {
	a, early, err := l.activities.attemptByToken(in, t)
	switch {
	case err != nil:
		return nil, err
	case early:
		q.postpone(l)
		return nil, nil
	case a == nil:
		return nil, q.refuseStale(l, in, t)
	}
	return a, nil
}

// attemptByToken returns the attempt that a token names, or nil if it is no longer needed. The
// attempt either runs on a node or waits for completion by its token; in the second case it
// is not attached to its instance. early says that the answer is not known before the survey
// is over.
func (ac *activities) attemptByToken(in *loadedInstance, t history.AttemptToken) (a *attempt, early bool, err error) {
	if in.record == nil || in.record.Status.Ended() || in.record.Execution != t.Execution {
		return nil, false, nil
	}
	fence := t.Fence
	if a := in.attempts[t.TaskID]; a != nil {
		if a.id.Fence == fence && a.state == attemptRunning {
			return a, false, nil
		}
		return nil, ac.mayBeAdopted(in, a.row, fence) && a.state != attemptFinished, nil
	}
	row, err := ac.pendingRow(in, t.TaskID)
	if err != nil || row == nil {
		return nil, false, err
	}
	if row.Outside != fence {
		return nil, ac.mayBeAdopted(in, row, fence), nil
	}
	a = ac.newAttempt(in, t.TaskID, row)
	a.id.Fence = fence
	return a, false, nil
}

// mayBeAdopted reports whether the survey may still find an attempt of an earlier leader.
func (ac *activities) mayBeAdopted(in *loadedInstance, row *partition.Activity, fence history.Fence) bool {
	return ac.recovery.surveys(in.ref.Hub) && fence.Epoch < ac.epoch && row.Outside.IsZero() &&
		fence.Compare(row.LastFailed) > 0
}

// postpone makes a request wait until the survey is over.
func (q *request) postpone(l *loop) {
	if !l.activities.recovery.postpone(q) {
		q.done <- outcome{err: api.ErrOverloaded}
	}
}

// refuseStale answers that an attempt is no longer needed, once what makes it so is committed.
func (q *request) refuseStale(l *loop, in *loadedInstance, t history.AttemptToken) (err error) {
	if a := in.attempts[t.TaskID]; a != nil && a.state == attemptFinished {
		err = l.instances.store(in)
	} else {
		err = l.activities.ruleOut(in, t)
	}
	if err != nil {
		return err
	}
	l.stats.StaleResults++
	l.answers.conclude(q, api.StartAnswer{}, api.ErrStale)
	return nil
}

// ruleOut keeps later leaders from adopting an attempt that this one has given up. They would wait for a completion by
// its token, which its owner does not send again after a refusal.
func (ac *activities) ruleOut(in *loadedInstance, t history.AttemptToken) (err error) {
	if in.record == nil || in.record.Status.Ended() || in.record.Execution != t.Execution || t.Fence.Epoch > ac.epoch {
		return nil
	}
	var row *partition.Activity
	if a := in.attempts[t.TaskID]; a != nil {
		row = a.row
	} else if row, err = ac.pendingRow(in, t.TaskID); err != nil || row == nil {
		return err
	}
	if t.Fence.Compare(row.LastFailed) <= 0 {
		return nil
	}
	if row.HasWriter() && row.Writing.Fence == t.Fence {
		err = ac.retractLost(in.ref, t.TaskID, row)
	}
	partition.RecordRuledOut(&ac.state, in.addr, t.TaskID, row, t.Fence)
	return err
}

package leader

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition"
)

// RetryNow ends the back-off of an activity, and any hold of it or its name. It returns when that is committed. Errors:
// [api.ErrNotFound], an [api.ErrStale] that says what the activity does if it is not in a back-off, and
// those of all requests.
func (l *Leader) RetryNow(ctx context.Context, req api.RetryNowRequest) error {
	return l.repair(ctx, req.Activity, req.Identity, (*retryNowCommand)(&req))
}

// Resolve ends a pending activity by hand. It returns when that is committed. Errors: [api.ErrNotFound],
// [api.ErrStale] if the activity is not pending, and those of all requests.
func (l *Leader) Resolve(ctx context.Context, req api.ResolveRequest) error {
	if err := l.loop.cfg.validateOutcome(req.Result, req.Failure); err != nil {
		return err
	}
	return l.repair(ctx, req.Activity, req.Identity, (*resolveCommand)(&req))
}

func (l *Leader) repair(ctx context.Context, of api.PendingActivity, who api.RequestIdentity, c command) error {
	validate, stale := validateTarget, notPending
	if _, resolves := c.(*resolveCommand); resolves && of.Instance.ID.IsEntity() && of.TaskID == history.NoID {
		validate, stale = validateEntity, notHeld
	}
	if err := validate(of.Instance, who); err != nil {
		return err
	}
	_, err := l.call(ctx, &request{instance: of.Instance, run: of.Run, identity: who, command: c})
	var busy *busyActivity
	if errors.Is(err, api.ErrStale) && !errors.As(err, &busy) {
		return stale // the answer was remembered, without its text
	}
	return err
}

// busyActivity is an [api.ErrStale] that says what an activity does instead of waiting.
type busyActivity struct{ text string }

func (e *busyActivity) Error() string { return e.text }
func (e *busyActivity) Unwrap() error { return api.ErrStale }

var notPending = &busyActivity{"it is not pending: it has ended, or the current execution has no activity with this number"}

type retryNowCommand api.RetryNowRequest

func (r *retryNowCommand) do(l *loop, q *request, in *loadedInstance) error {
	a, err := q.pendingActivity(l, in, r.Activity.TaskID)
	if a == nil {
		return err
	}
	if a.state != attemptRunning && l.activities.mayRun(a) {
		q.postpone(l)
		return nil
	}
	due, runs := a.state == attemptQueued || !a.row.NextAttempt.After(l.now), a.state == attemptRunning
	released := !runs && a.row.Outside.IsZero() && l.cfg.Warden != nil && l.cfg.Warden.Release(activityWork(a.id.Hub, a.row))
	if err := refuseRetry(in.record, a.row, runs, due && !released); err != nil {
		l.answers.conclude(q, api.StartAnswer{}, err)
		return nil
	}
	if !due {
		l.timers.addAll(partition.EndBackoff(&l.state, in.addr, a.id.TaskID, a.row, l.now))
	}
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return nil
}

// refuseRetry says what an activity does, unless it is in a back-off.
func refuseRetry(rec *partition.Record, a *partition.Activity, runs, due bool) error {
	var doing string
	switch {
	case a.Canceled:
		doing = "was canceled, and none follows"
	case runs:
		doing = "runs"
	case !a.Outside.IsZero():
		doing = "waits for completion by its token"
	case !due:
		return nil
	case rec.IsSuspended():
		doing = "waits until the orchestration is resumed"
	case a.Losses.Level >= suspicion.Suspect:
		doing = "waits for a trial, because processes have ended while it ran"
	default:
		doing = "waits for a node with room"
	}
	return &busyActivity{fmt.Sprintf("%q is not in a back-off: attempt %d %s", a.Name, a.Attempt, doing)}
}

type resolveCommand api.ResolveRequest

func (r *resolveCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.entity != nil {
		return r.resolveOperation(l, q, in)
	}
	a, err := q.pendingActivity(l, in, r.Activity.TaskID)
	if a == nil {
		return err
	}
	// Nobody will hear how an attempt ends that a node or an outside worker has now, or that an earlier leader began.
	unclear := !l.activities.notes.isUnsent(a) && (a.state == attemptRunning || !a.row.NextAttempt.After(l.now))
	if a.state == attemptRunning {
		l.state.open.cancel = append(l.state.open.cancel, cancellation{a.id, "the activity was resolved by hand"})
	}
	l.activities.ensureAttached(a)
	if r.Failure == nil {
		return l.activities.finish(a, l.answers.newMessage(q, &history.TaskCompleted{TaskID: a.id.TaskID, Result: r.Result}))
	}
	f := *r.Failure.Bounded()
	f.NonRetriable = true
	f.MayHaveActed = f.MayHaveActed || unclear
	return l.activities.finish(a, l.answers.newMessage(q, &history.TaskFailed{TaskID: a.id.TaskID, Failure: &f}))
}

// pendingActivity returns the activity that a request is for. If it is not pending, the request is
// answered, and the result is nil.
func (q *request) pendingActivity(l *loop, in *loadedInstance, taskID int32) (*attempt, error) {
	if in.record == nil {
		l.answers.conclude(q, api.StartAnswer{}, api.ErrNotFound)
		return nil, nil
	}
	a, err := l.activities.pending(in, taskID)
	if err != nil || a != nil && a.state != attemptFinished {
		return a, err
	}
	if a != nil { // its end must be committed before anybody hears of it
		if err := l.instances.store(in); err != nil {
			return nil, err
		}
	}
	l.answers.conclude(q, api.StartAnswer{}, notPending)
	return nil, nil
}

// pending returns a pending activity, or nil. If it was only in the state, it is not attached to its
// instance.
func (ac *activities) pending(in *loadedInstance, taskID int32) (*attempt, error) {
	if a := in.attempts[taskID]; a != nil {
		return a, nil
	}
	row, err := ac.pendingRow(in, taskID)
	if err != nil || row == nil {
		return nil, err
	}
	if in.record == nil {
		return nil, withoutRecord(in.ref, taskID)
	}
	a := ac.newAttempt(in, taskID, row)
	a.id.Fence = row.Outside
	return a, nil
}

// mayRun reports whether the survey may still find that a node runs an activity.
func (ac *activities) mayRun(a *attempt) bool {
	return ac.recovery.mayBeFound(a.id.Hub, a.row) && a.instance.attempts[a.id.TaskID] != a && a.row.Outside.IsZero() && !a.row.NextAttempt.After(ac.now)
}

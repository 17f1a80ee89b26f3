package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// After a [history.TaskCancelRequested], an activity gets no further attempt, but stays pending until its outcome is
// known or its grace is over. An attempt that is lost meanwhile still counts as running: its host may only be cut off,
// and may yet deliver the result.

// surveyGrace is added to a grace that ends during the survey, because a node may hold the result.
const surveyGrace = time.Second

// askToEnd acts on the requests of a turn. Outcomes that are known at once are stored with the turn, because the next
// leader could not tell that these activities never began. That is for one page; the others are read from the state.
func (ac *activities) askToEnd(in *loadedInstance, asked []partition.Task) error {
	ended := false
	for i, task := range asked {
		a, err := ac.pending(in, task.ID)
		if err != nil {
			return err
		}
		if a == nil || a.state == attemptFinished {
			continue
		}
		a.row = task.Activity
		if i >= rowsPerPage && a.state != attemptRunning && !a.recordingIntent {
			ac.detach(a)
			continue
		}
		if err := ac.settleCanceled(a); err != nil {
			return err
		}
		ended = ended || a.state == attemptFinished
	}
	if len(asked) > rowsPerPage {
		ac.recovery.readAgain(in)
	}
	if !ended {
		return nil
	}
	return ac.instances.store(in)
}

// settleCanceled ends a canceled activity if no function of it can run. Otherwise it begins to wait for that.
func (ac *activities) settleCanceled(a *attempt) error {
	switch {
	case a.state == attemptRunning:
		ac.tellIfCanceled(a)
	case !a.row.Outside.IsZero(): // its token may still complete it
	case ac.notes.isUnsent(a) && !a.row.MayHaveActed:
		return ac.failCanceled(a)
	case ac.mayRun(a): // it is adopted or recovered after the survey
	default:
		ac.watchFunctions(a)
		ac.detach(a)
	}
	return nil
}

// recoverCanceled is [activityRecovery.recover] for a canceled activity.
func (ac *activities) recoverCanceled(ref api.InstanceRef, taskID int32) error {
	in, err := ac.instances.load(ref)
	if err != nil {
		return err
	}
	a, err := ac.pending(in, taskID)
	if a == nil {
		return err
	}
	return ac.settleCanceled(a)
}

// tellIfCanceled tells the host of a running attempt of the request, if there is one, once that is committed.
func (ac *activities) tellIfCanceled(a *attempt) {
	if a.row.Canceled && ac.cfg.AskToEnd != nil {
		id, reason := a.id, a.row.CancelReason
		ac.whenCommitted(func() { ac.cfg.AskToEnd(id, reason) })
	}
}

// gaveUp reports whether a host has ended an attempt without the outcome of its function.
func gaveUp(f *history.Failure) bool {
	return f != nil && (f.Type == history.FailureTimeout || f.Type == history.FailureCanceled)
}

// watchFunctions lets the grace of a canceled activity end early, when no function of it runs any more.
func (ac *activities) watchFunctions(a *attempt) {
	t := a.row.GraceTimer(a.instance.addr, a.id.TaskID)
	t.Step = &history.AwaitedStep{TaskID: a.id.TaskID, Name: a.row.Name}
	ac.timers.watch(t)
}

// endGraceEarly ends a canceled activity of which no function runs.
func (ac *activities) endGraceEarly(in *loadedInstance, taskID int32) error {
	a, err := ac.pending(in, taskID)
	switch {
	case a == nil || a.state == attemptFinished || !a.row.Outside.IsZero():
		return err
	case a.state == attemptRunning:
		err = ac.fail(a, unknownAfterCancel(a, "its attempt has ended without a result"))
	default:
		err = ac.failCanceled(a)
	}
	if err != nil {
		return err
	}
	return ac.proposeIfFull()
}

// endGrace ends a canceled activity whose time is up.
func (ac *activities) endGrace(a *attempt) error {
	if ac.mayRun(a) {
		ac.timers.addAll(partition.ExtendGrace(&ac.state, a.instance.addr, a.id.TaskID, a.row, ac.now.Add(surveyGrace)))
		return nil
	}
	if ac.notes.isUnsent(a) && !a.row.MayHaveActed {
		return ac.failCanceled(a)
	}
	ac.ensureAttached(a)
	return ac.fail(a, closeTimeout(a))
}

// failCanceled ends a canceled activity of which no attempt runs.
func (ac *activities) failCanceled(a *attempt) error {
	ac.ensureAttached(a)
	return ac.fail(a, &history.Failure{Type: history.FailureCanceled, NonRetriable: true, MayHaveActed: !ac.notes.neverBegan(a),
		Message: fmt.Sprintf("activity %q was canceled", a.row.Name)})
}

func unknownAfterCancel(a *attempt, why string) *history.Failure {
	return &history.Failure{Type: history.FailureOutcomeUnknown, NonRetriable: true, MayHaveActed: true,
		Message: fmt.Sprintf("activity %q was canceled, and %s", a.row.Name, why)}
}

// describeCanceled changes the cause of an activity that was asked to end. It keeps where the attempt is.
func describeCanceled(c *history.Cause, a *partition.Activity) {
	c.State, c.Until, c.Reason = history.ActivityCanceled, a.CloseBy, a.CancelReason
	c.LastFailure, c.SealedFailure, c.Code, c.Subject, c.Limiter = "", "", "", "", nil
}

package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// fireLimit acts on the timer of an activity's time limit.
func (ac *activities) fireLimit(in *loadedInstance, t partition.Timer) error {
	a, err := ac.pending(in, t.ID)
	if a == nil || a.state == attemptFinished {
		return err
	}
	// A timer whose time is not in the row is outdated.
	switch {
	case a.row.Canceled:
		if a.row.CloseBy.Equal(t.Due) {
			return ac.endGrace(a)
		}
	case t.Kind == partition.CloseByTimer && a.row.CloseBy.Equal(t.Due):
		ac.ensureAttached(a)
		return ac.fail(a, closeTimeout(a))
	case t.Kind == partition.OutsideTimer && a.row.OutsideDeadline.Equal(t.Due):
		return ac.timeOutByToken(a, t)
	case t.Kind == partition.StartByTimer && a.row.StartBy.Equal(t.Due):
		return ac.checkStarted(a)
	}
	return nil
}

// timeOutByToken ends an attempt that was not completed by its token in time, or had no
// heartbeat for too long.
func (ac *activities) timeOutByToken(a *attempt, t partition.Timer) error {
	if !a.row.OutsideLimit.Equal(t.Due) && t.Due.Add(-a.row.Options.HeartbeatTimeout).Before(ac.thawed) {
		ac.recordHeartbeat(a, nil) // in place of those that a freeze may have refused
		return nil
	}
	ac.ensureAttached(a)
	f := timeoutFailure("attempt %d of activity %q was not completed by its token in time", a.row.Attempt, a.row.Name)
	if !a.row.OutsideLimit.Equal(t.Due) {
		f = timeoutFailure("attempt %d of activity %q sent no heartbeat for %v", a.row.Attempt, a.row.Name, a.row.Options.HeartbeatTimeout)
	}
	if ac.retry(a, f) {
		return nil
	}
	return ac.fail(a, f)
}

// checkStarted fails an activity if no node has begun its attempt in time.
func (ac *activities) checkStarted(a *attempt) error {
	switch {
	case a.state == attemptRunning:
		partition.RecordBegun(&ac.state, a.instance.addr, a.id.TaskID, a.row)
		return nil
	case a.state != attemptQueued && (a.state != attemptCommitting || a.hasIntent()):
		return nil
	case a.instance.record.IsStopped():
		return nil // it has the full time again when the instance is resumed
	case a.instance.attempts[a.id.TaskID] != a && ac.recovery.mayBeFound(a.id.Hub, a.row):
		return nil // a node may run it; if none does, it is found after the survey
	}
	ac.ensureAttached(a)
	return ac.fail(a, startTimeout(a))
}

// ensureAttached adds an activity to its instance if it was only in the state.
func (ac *activities) ensureAttached(a *attempt) {
	if a.instance.attempts[a.id.TaskID] == nil {
		a.instance.attach(a)
	}
}

// restartQueueTimeout gives an attempt that comes back from a node the full time again to
// find another one.
func (ac *activities) restartQueueTimeout(a *attempt) {
	if a.row.Options == nil || a.row.Options.ScheduleToStart == 0 {
		return
	}
	ac.timers.addAll(partition.RecordRequeued(&ac.state, a.instance.addr, a.id.TaskID, a.row, ac.now))
}

// isPast reports whether a time limit has passed. The zero time is no limit.
func isPast(limit, now time.Time) bool { return !limit.IsZero() && !limit.After(now) }

// startTimeout is the failure of an activity that no node has begun in time.
func startTimeout(a *attempt) *history.Failure {
	needs := ""
	if use := limiterUseOf(a.row); use != nil {
		needs = fmt.Sprintf("; it needs a permit of limiter %q", use.Limiter)
	}
	return timeoutFailure("no node began attempt %d of activity %q within %v%s", a.row.Attempt, a.row.Name, a.row.Options.ScheduleToStart, needs)
}

func closeTimeout(a *attempt) *history.Failure {
	if a.row.Canceled {
		return unknownAfterCancel(a, "has not returned within its grace")
	}
	return timeoutFailure("activity %q took longer than %v with all its attempts", a.row.Name, a.row.Options.ScheduleToClose)
}

func timeoutFailure(format string, args ...any) *history.Failure {
	return &history.Failure{Type: history.FailureTimeout, Message: fmt.Sprintf(format, args...)}
}

package partition

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// RetryAt returns when the next attempt of a pending activity begins after one has failed, or
// false if the activity is not tried again.
func (a *Activity) RetryAt(now time.Time, f *history.Failure) (next time.Time, again bool) {
	if f.IsUnencodedOutput() { // the function has acted, and only its result is missing
		return history.UntilOperator, true
	}
	if a.Options != nil && a.Options.AtMostOnce && (f.Type == history.FailureTimeout || f.MayHaveActed) || a.BoundOnce && f.OutcomeUnclear() {
		return time.Time{}, false // the attempt may have had its effect
	}
	next, again = a.Retry.Next(a.Attempt, a.First, now, f)
	if again && !a.CloseBy.IsZero() && !next.Before(a.CloseBy) && !next.Equal(history.UntilRepair) { // a repair may come in time
		return time.Time{}, false
	}
	return next, again
}

// AwaitsRepair reports whether a pending activity has used up its attempts, or has lost its output.
func (a *Activity) AwaitsRepair() bool { return history.IsRepairWait(a.NextAttempt) }

// WhyRepair returns why an activity [Activity.AwaitsRepair].
func (a *Activity) WhyRepair() reason.Code {
	switch {
	case a.Retry.AwaitsResult():
		return reason.WrongResult
	case a.NextAttempt.Equal(history.UntilOperator):
		return reason.Unencoded
	}
	return reason.KeepsFailing
}

// ScheduleRetry schedules the next attempt of a pending activity after the attempt with
// this fence failed. It returns the timers that were armed.
func ScheduleRetry(s Store, a Address, taskID int32, activity *Activity, next time.Time, f *history.Failure, fence history.Fence) []Timer {
	return activity.update(s, a, taskID, func() {
		activity.Attempt++
		if fence.Compare(activity.LastFailed) > 0 { // a newer attempt may have been ruled out
			activity.LastFailed = fence
		}
		activity.NextAttempt = next
		activity.LastFailure = FailureText(f)
		activity.Outside, activity.OutsideDeadline, activity.OutsideLimit = history.Fence{}, time.Time{}, time.Time{}
		activity.MayHaveBegun = history.Fence{}
		activity.MayHaveActed = activity.MayHaveActed || f.OutcomeUnclear()
		activity.setLimits(next)
	})
}

// EndBackoff lets the next attempt of a pending activity begin now. It returns the timers that were
// armed.
func EndBackoff(s Store, a Address, taskID int32, activity *Activity, now time.Time) []Timer {
	return activity.update(s, a, taskID, func() {
		if activity.AwaitsRepair() {
			activity.Losses.Programs = nil
		}
		activity.NextAttempt = rows.NormalTime(now)
		if n := len(activity.Attempts); n > 0 {
			activity.Attempts[n-1].Retry = activity.NextAttempt
		}
		activity.setLimits(now)
	})
}

// FailureText describes a failure in one short line.
func FailureText(f *history.Failure) string { return f.Brief() }

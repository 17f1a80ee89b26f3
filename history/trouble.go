package history

import (
	"slices"
	"time"
)

// An activity fails either with the answer of its service, or with trouble. The host that ran the function decides
// that, and marks trouble with an inner failure. Every release stores and sends the mark unchanged, and reads it as an
// unknown outcome. Hosts that set no mark keep their own rule: all their errors are answers.
const failureTrouble = "trouble"

// AsTrouble returns a copy of f with the mark that it is not the answer of a service, so the attempt may have acted.
func (f *Failure) AsTrouble() *Failure {
	if f.hasMark(failureTrouble) {
		return f
	}
	with := f.marked(failureTrouble, "the outcome of the activity is unknown")
	with.Inner[len(with.Inner)-1].Code = "reprise.outcome_unknown"
	return with
}

// IsTrouble reports whether an attempt has the mark of [Failure.AsTrouble], or has timed out after its start.
func (f *Failure) IsTrouble() bool {
	cut := func(inner *Failure) bool { return inner.Message == leftOutText && inner.HasTrouble() } // see [Failure.Bounded]
	return !f.NonRetriable && (f.hasMark(failureTrouble) || slices.ContainsFunc(f.Inner, cut) || f.Type == FailureTimeout && !f.NotBegun())
}

// HasTrouble reports whether f, or a failure that it wraps, has the mark of [Failure.AsTrouble].
func (f *Failure) HasTrouble() bool {
	return !f.each(func(one *Failure) bool { return one.Type != failureTrouble })
}

// DefaultAttempts is after how many attempts with trouble an activity without a policy of its own waits for a repair.
// After the repair, it gets as many again.
const DefaultAttempts = 30

// UntilRepair is the time of the next attempt of an activity that waits for a repair: for a new release, or for an
// operator. It never comes.
var UntilRepair = time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)

// defaultWaits spreads [DefaultAttempts] over a day.
var defaultWaits = RetryPolicy{First: time.Second, Backoff: 2, MaxInterval: 80 * time.Minute}

// Three policies have no number of attempts. Do not change them.
var (
	// DefaultRetry repeats only trouble. A leader of release 0.6 makes one attempt.
	DefaultRetry = &RetryPolicy{}
	// AwaitRepair is for a task that no host gets. It stands for a local activity that waits for a repair, because only
	// a pending task can be woken or resolved. A repair ends it with [FailureRepaired]. It needs [RepairLevel].
	AwaitRepair = &RetryPolicy{MaxAttempts: -1}
	// AwaitResult is an [AwaitRepair] for an activity that has got a result from outside which does not fit.
	AwaitResult = &RetryPolicy{MaxAttempts: -2}
)

// FailureRepaired is the type with which a task with [AwaitRepair] tells the code to try again.
const FailureRepaired = "repaired"

// RepairLevel is the format level from which jobs can retry and resolve activities, and local ones wait for a repair.
const RepairLevel = 8

// IsDefault reports whether p is [DefaultRetry]. It returns false for nil.
func (p *RetryPolicy) IsDefault() bool { return p != nil && p.MaxAttempts == 0 }

// AwaitsResult reports whether p is [AwaitResult]. It returns false for nil.
func (p *RetryPolicy) AwaitsResult() bool {
	return p != nil && p.MaxAttempts == AwaitResult.MaxAttempts
}

// AwaitsRepair reports whether p is [AwaitRepair] or [AwaitResult]. It returns false for nil.
func (p *RetryPolicy) AwaitsRepair() bool { return p != nil && p.MaxAttempts < 0 }

// anyAnswer is in the NonRetryable of a policy that repeats only trouble. It needs format level 8.
const anyAnswer = "reprise.any_answer"

// RepeatsTrouble reports whether p is [DefaultRetry], or that cut short. It returns false for nil.
func (p *RetryPolicy) RepeatsTrouble() bool {
	return p.IsDefault() || p != nil && slices.Contains(p.NonRetryable, anyAnswer)
}

// CutShort returns a policy that follows p for some attempts, and then gives up. It returns nil if p gives up by itself.
func (p *RetryPolicy) CutShort(attempts int) (short *RetryPolicy) {
	switch {
	case p.IsDefault():
		short = new(defaultWaits)
		short.NonRetryable = []string{anyAnswer}
	case p != nil && p.MaxAttempts == EndlessAttempts && p.Total == 0:
		short = new(*p)
	default:
		return nil
	}
	short.MaxAttempts = attempts
	return short
}

// nextByDefault is [RetryPolicy.Next] for [DefaultRetry].
func nextByDefault(attempt int, now time.Time, f *Failure) (next time.Time, again bool) {
	switch attempt %= DefaultAttempts; {
	case !f.IsTrouble():
		return time.Time{}, false
	case attempt == 0:
		return UntilRepair, true
	case f.RetryAfter() > 0:
		return now.Add(f.RetryAfter()), true
	}
	return now.Add(defaultWaits.interval(attempt)), true
}

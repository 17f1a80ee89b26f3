package history

import "time"

// An activity whose function has succeeded, but whose output could not be encoded, waits for an operator. The host that
// ran the function says so with a mark. A new release does not end that wait, because the function would act again.
const failureUnencoded = "unencoded"

// AsUnencodedOutput returns a copy of f with that mark.
func (f *Failure) AsUnencodedOutput() *Failure {
	return f.marked(failureUnencoded, "the function has succeeded")
}

// IsUnencodedOutput reports whether an attempt has the mark of [Failure.AsUnencodedOutput].
func (f *Failure) IsUnencodedOutput() bool { return f.hasMark(failureUnencoded) }

// UntilOperator is [UntilRepair] for such an activity. It needs no format level: for a leader of release 0.6, it is a long
// back-off, which an operator ends with the same commands.
var UntilOperator = UntilRepair.AddDate(0, 0, 1)

// IsRepairWait reports whether the time of a next attempt is [UntilRepair] or [UntilOperator].
func IsRepairWait(next time.Time) bool { return next.Equal(UntilRepair) || next.Equal(UntilOperator) }

// AwaitOperator is [AwaitRepair] for such an activity. Do not change it.
var AwaitOperator = &RetryPolicy{MaxAttempts: -3}

// AwaitsOperator reports whether p is [AwaitOperator]. It returns false for nil.
func (p *RetryPolicy) AwaitsOperator() bool {
	return p != nil && p.MaxAttempts == AwaitOperator.MaxAttempts
}

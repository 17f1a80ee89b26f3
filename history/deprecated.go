package history

// ActivityState says where a pending activity is.
//
// Deprecated: Use [CauseState].
type ActivityState = CauseState

// MaxFinalCodesBytes bounds RetryPolicy.NonRetryable.
//
// Deprecated: Use [MaxNonRetryableBytes].
const MaxFinalCodesBytes = MaxNonRetryableBytes

// LeavesOpen reports whether the work that failed may have had an effect.
//
// Deprecated: Use [Failure.OutcomeUnclear].
func (f *Failure) LeavesOpen() bool { return f.OutcomeUnclear() }

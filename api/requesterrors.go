package api

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The errors with which a leader answers requests. Test for them with errors.Is, or decide by [CodeOf]. Other SDKs
// match the text of ErrExists.
var (
	// ErrNotLeading: this node does not lead the partition, or no longer. The outcome of a
	// request that was under way is unknown.
	ErrNotLeading = Errorf(CodeNotLeading, "this node does not lead the partition")
	// ErrExists: the ID belongs to an instance that the reuse policy protects.
	ErrExists = Errorf(CodeExists, "orchestration instance already exists")
	// ErrOtherOrchestrator: see [StartRequest].SameOrchestrator. Nothing was done.
	ErrOtherOrchestrator = Errorf(CodeOtherOrchestrator, "the ID belongs to a run of another orchestrator")
	// ErrOtherInput: the start would use the run that has its ID, but that has got another input. Nothing was done.
	ErrOtherInput = Errorf(CodeOtherInput, "the ID belongs to a run with another input")
	// ErrAlreadyRan: retention has deleted a run with the ID, which the reuse policy protects. Nothing was done.
	ErrAlreadyRan = Errorf(CodeAlreadyRan, "orchestration instance already exists: a run with this ID has ended, and retention has deleted it")
	// ErrNotFound: there is no such instance.
	ErrNotFound = Errorf(CodeNotFound, "no such instance")
	// ErrRetired is the [ErrNotFound] of a status, if retention has left only the mark of the ID.
	ErrRetired = fmt.Errorf("%w any more, but its run has happened", ErrNotFound)
	// ErrRequestExpired: the request was first sent before the window in which answers are
	// remembered. This copy was not executed; whether an earlier one was is unknown.
	ErrRequestExpired = Errorf(CodeRequestExpired, "the request is too old; whether an earlier copy of it was executed is unknown")
	// ErrOverloaded: the leader has done nothing, because too much waits. Try again later.
	ErrOverloaded = Errorf(CodeOverloaded, "partition is overloaded")
	// ErrTooLarge: a payload is over the limit.
	ErrTooLarge = Errorf(CodeTooLarge, "payload is too large")
	// ErrFull: too many events or operations wait for the instance.
	ErrFull = Errorf(CodeFull, "too many messages wait for the instance")
	// ErrInvalid: the request makes no sense; the wrapping error says why.
	ErrInvalid = Errorf(CodeInvalid, "invalid request")
	// ErrEnded: the instance has ended and takes no events. The event had no effect.
	ErrEnded = Errorf(CodeEnded, "the instance has ended")
	// ErrNotEnded: the instance has not ended, or the entity is in use. Nothing was done.
	ErrNotEnded = Errorf(CodeNotEnded, "the instance has not ended")
	// ErrRefused: the state of the cluster does not allow the request; the wrapping error says why. Nothing was done.
	ErrRefused = Errorf(CodeRefused, "refused")
	// ErrSuspendedAbove: the instance has no suspension of its own, but that of an ancestor covers it. Nothing was done.
	ErrSuspendedAbove = Errorf(CodeRefused, "the instance is suspended with an ancestor")
	// ErrStepsToCheck: a purge would forget steps whose effects a person must check. Nothing was done.
	ErrStepsToCheck = Errorf(CodeRefused, "the instance has steps to check")
	// ErrNotRewindable: the instance has no step to go back to, or cannot repeat what it did. Nothing was done.
	ErrNotRewindable = history.ErrNotRewindable
	// ErrNotRestarted: a restart would repeat steps, and that is not allowed. Nothing was done.
	ErrNotRestarted = Errorf(CodeRefused, "the restart is refused")
	// ErrNotForkable: a new instance cannot begin with that part of the history. Nothing was done.
	ErrNotForkable = history.ErrNotForkable
	// ErrReplaced: the request is for a run of the instance that a later start has replaced.
	// Nothing was done.
	ErrReplaced = Errorf(CodeReplaced, "another start has replaced the instance")
	// ErrStale: the result belongs to an attempt that is not wanted any more.
	ErrStale = Errorf(CodeStale, "attempt is stale")
	// ErrQueueFull: the queue has refused the start. Nothing was done.
	ErrQueueFull = Errorf(CodeQueueFull, "the queue is full")
	// ErrNoQueue: the start has only the name of a queue, and nobody has declared it. Nothing was done.
	ErrNoQueue = Errorf(CodeNoQueue, "the queue is not declared")
	// ErrFrozen: the request was refused because the cluster is frozen, or about to be. It had no effect.
	ErrFrozen = Errorf(CodeFrozen, "the cluster is frozen, and accepts no change; try again later")
	// ErrPaused: the request was refused because the cluster is paused. Nothing was done.
	ErrPaused = Errorf(CodePaused, `the cluster is paused after its restore; nothing runs until "reprise cluster resume"`)
	// ErrNoSpace: the request was refused because the disks are nearly full. Nothing was done.
	ErrNoSpace = Errorf(CodeNoSpace, "too little space on the disks of the cluster")
	// ErrCursor says that a cursor is no place in the stream.
	ErrCursor = history.ErrCursor
	// ErrIndex says that a [WriteRequest] leaves a gap, or has other items than those stored at its index.
	ErrIndex = history.ErrIndex
	// ErrHubLimit: a limit of the task hub refuses the start. Nothing was done. It is a [LimitError].
	ErrHubLimit = Errorf(CodeLimited, "the task hub takes no start now")
)

// ExpiredError is an [ErrRequestExpired] with the partition's clock. The caller gets it only
// after that clock is committed: from then on no copy of the request is ever executed. A caller
// that knows that no earlier copy was executed either may send the request again with this
// clock as its time. So a partition whose clock is ahead still serves callers whose clock is
// right.
type ExpiredError struct{ Clock time.Time }

func (e *ExpiredError) Error() string { return ErrRequestExpired.Error() }

// Unwrap makes it an [ErrRequestExpired].
func (e *ExpiredError) Unwrap() error { return ErrRequestExpired }

// LimitError says which limit of a task hub refuses a start, and when a new try may succeed.
type LimitError struct {
	Limit      string // for people
	RetryAfter time.Duration
}

func (e *LimitError) Error() string { return ErrHubLimit.Error() + ": " + e.Limit }

// Unwrap makes it an [ErrHubLimit], and an [Error] with its RetryAfter.
func (e *LimitError) Unwrap() error { return withRetryAfter(ErrHubLimit, e.RetryAfter) }

// OverloadError is an [ErrOverloaded] that says that the request had no effect, and when to try again.
// A leader speaks only for the copy that it has refused. Code that repeats requests must not pass the
// error on after a try whose outcome is unknown.
type OverloadError struct {
	// Reason says what waits, such as `turns of "order" wait for 800ms`.
	Reason string
	// RetryAfter is how long the caller should wait before it tries again.
	RetryAfter time.Duration
}

func (e *OverloadError) Error() string {
	return fmt.Sprintf("%v: %s; nothing was done; try again in %v", ErrOverloaded, e.Reason, e.RetryAfter)
}

// Unwrap makes it an [ErrOverloaded], and an [Error] with its RetryAfter.
func (e *OverloadError) Unwrap() error { return withRetryAfter(ErrOverloaded, e.RetryAfter) }

func withRetryAfter(sentinel error, after time.Duration) error {
	return &Error{Code: sentinel.(*Error).Code, Message: sentinel.Error(), RetryAfter: after, Err: sentinel}
}

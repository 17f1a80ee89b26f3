package history

import (
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// TaskCancelRequested decides to ask an activity to end. The context of a running attempt is
// canceled, and no attempt follows. The activity stays pending until it has one of these outcomes:
//
//   - What its function has returned, before the request or within the grace.
//   - [FailureCanceled], if no attempt runs. It comes at once with the mark [FailureNotBegun]. Or it has MayHaveActed,
//     and comes when the functions of earlier attempts have returned.
//   - [FailureOutcomeUnknown] if the attempt is lost, or has not returned within the grace.
type TaskCancelRequested struct {
	TaskID int32
	Reason string
	Grace  time.Duration
}

// Kind implements [Body].
func (*TaskCancelRequested) Kind() Kind { return KindTaskCancelRequested }

func (b *TaskCancelRequested) fields(c *pack.Codec) {
	c.Array(3)
	pack.Number(c, &b.TaskID)
	pack.Text(c, &b.Reason)
	pack.Number(c, &b.Grace)
}

func (b *TaskCancelRequested) describe(l *line) {
	l.id(b.TaskID).quoted("reason", b.Reason).duration("grace", b.Grace)
}

// ActivityCanceled is the state of an activity between its [TaskCancelRequested] and its outcome. Until is the end of the
// grace, and Reason that of the request.
const ActivityCanceled CauseState = "canceled"

// IsCancellation reports whether f only passes a cancellation on: that of a call, or of a context. It returns false for nil.
func (f *Failure) IsCancellation() bool {
	return f != nil && (f.Type == FailureCanceled || f.Code == "reprise.canceled" || f.Code == "context.canceled")
}

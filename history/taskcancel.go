package history

import (
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// TaskCancelRequested decides to ask an activity to end. It needs [EditionLevel]. The context of a running attempt is
// canceled, and no attempt follows. The activity stays pending until it has one of these outcomes:
//
//   - What its function has returned, before the request or within the grace.
//   - [FailureCanceled], at once, if no attempt runs. It has the mark [FailureNotBegun], or else MayHaveActed.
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

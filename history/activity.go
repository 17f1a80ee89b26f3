package history

import (
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

type (
	// TaskScheduled decides that an activity is to run.
	TaskScheduled struct {
		Name    string
		Version string
		Input   Payload
		Retry   *RetryPolicy  // nil: one attempt
		Timeout time.Duration // of one attempt, from start to end; 0: none
		Trace   Trace
		Tags    map[string]string
		Options *TaskOptions // nil: none
		// SinceFirst is how many IDs ago the first attempt was scheduled, if the code of the
		// orchestrator retries the activity. All attempts share the idempotency key of the
		// first one. 0: this is the first.
		SinceFirst int32
		// Earlier is the number of attempts before this event, and Progress is what they
		// saved; nil: nothing.
		Earlier  int32
		Progress Payload
		// Key is the same in all attempts. It does not count if a rewind or a fork has given the activity another one.
		Key StepKey
	}

	// TaskCompleted arrives when an activity returned a result.
	TaskCompleted struct {
		TaskID int32
		Result Payload
		// Attempts are the recorded attempts, oldest first. They stay in the cluster; clients see them in
		// the timeline.
		Attempts []Attempt
	}

	// TaskFailed arrives when an activity failed and is not tried again.
	TaskFailed struct {
		TaskID  int32
		Failure *Failure
		// Progress is what the attempts saved, if the code of the orchestrator may retry the
		// activity; nil: nothing.
		Progress Payload
		Attempts []Attempt // as in [TaskCompleted]
	}

	// TaskCanceled decides that the result of a scheduled activity is not needed any
	// more. The activity is no longer pending. A running attempt is told the reason.
	TaskCanceled struct {
		TaskID int32
		Reason string
		// Attempts are as in [AbandonedTask]. The leader adds them.
		Attempts []Attempt
	}

	// LocalTaskRun records how an attempt of a local activity ended. The attempt ran
	// inside the episode, so no event arrives for it.
	LocalTaskRun struct {
		Name    string
		Attempt int32 // from 1
		Result  Payload
		Failure *Failure // nil if it succeeded
	}
)

// Kind implements Body.
func (*TaskScheduled) Kind() Kind { return KindTaskScheduled }
func (*TaskCompleted) Kind() Kind { return KindTaskCompleted }
func (*TaskFailed) Kind() Kind    { return KindTaskFailed }
func (*TaskCanceled) Kind() Kind  { return KindTaskCanceled }
func (*LocalTaskRun) Kind() Kind  { return KindLocalTaskRun }

func (b *TaskScheduled) fields(c *pack.Codec) {
	c.Array(pack.Count(7, b.Options != nil, b.Trace.State != "", b.SinceFirst != 0, b.Earlier != 0, b.Progress != nil, !b.Key.IsZero()), 7, 8, 9, 10, 11, 12, 13)
	pack.Text(c, &b.Name)
	pack.Text(c, &b.Version)
	pack.Binary(c, &b.Input)
	pointer(c, &b.Retry)
	pack.Number(c, &b.Timeout)
	pack.Text(c, &b.Trace.Parent)
	tagsField(c, &b.Tags)
	pointer(c, &b.Options)
	pack.Text(c, &b.Trace.State)
	pack.Number(c, &b.SinceFirst)
	pack.Number(c, &b.Earlier)
	pack.Binary(c, &b.Progress)
	b.Key.field(c)
}

func (b *TaskCompleted) fields(c *pack.Codec) {
	c.Array(pack.Count(2, len(b.Attempts) > 0), 2, 3)
	pack.Number(c, &b.TaskID)
	pack.Binary(c, &b.Result)
	list(c, &b.Attempts)
}

func (b *TaskFailed) fields(c *pack.Codec) {
	c.Array(pack.Count(2, b.Progress != nil, len(b.Attempts) > 0), 2, 3, 4)
	pack.Number(c, &b.TaskID)
	pointer(c, &b.Failure)
	pack.Binary(c, &b.Progress)
	list(c, &b.Attempts)
}

func (b *TaskCanceled) fields(c *pack.Codec) {
	c.Array(pack.Count(2, len(b.Attempts) > 0), 1, 2, 3)
	pack.Number(c, &b.TaskID)
	pack.Text(c, &b.Reason)
	list(c, &b.Attempts)
}

func (b *LocalTaskRun) fields(c *pack.Codec) {
	c.Array(4)
	pack.Text(c, &b.Name)
	pack.Number(c, &b.Attempt)
	pack.Binary(c, &b.Result)
	pointer(c, &b.Failure)
}

func (b *TaskScheduled) describe(l *line) {
	l.quoted("", b.Name).quoted("version", b.Version).payload("input", b.Input)
	if b.Retry != nil && b.Retry.MaxAttempts == EndlessAttempts {
		l.word("attempts=endless")
	} else if b.Retry.AwaitsResult() {
		l.word("awaits-result")
	} else if b.Retry.AwaitsRepair() {
		l.word("awaits-repair")
	} else if b.Retry != nil && !b.Retry.IsDefault() {
		l.number("attempts", b.Retry.MaxAttempts)
	}
	l.duration("timeout", b.Timeout)
	b.Options.describe(l)
	l.flag("again", b.SinceFirst != 0)
	l.tags(b.Tags)
}

func (b *TaskCompleted) describe(l *line) { l.id(b.TaskID).payload("result", b.Result) }
func (b *TaskFailed) describe(l *line)    { l.id(b.TaskID).failure(b.Failure) }
func (b *TaskCanceled) describe(l *line)  { l.id(b.TaskID).quoted("reason", b.Reason) }

func (b *LocalTaskRun) describe(l *line) {
	l.quoted("", b.Name)
	if b.Attempt > 1 {
		l.number("attempt", int(b.Attempt))
	}
	l.payload("result", b.Result).failure(b.Failure)
}

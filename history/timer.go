package history

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

type (
	// TimerCreated decides that a timer is to fire.
	TimerCreated struct {
		FireAt time.Time
		// Step makes the timer a grace: it fires earlier when no function of the step runs any more.
		Step *AwaitedStep
	}

	// TimerFired arrives when a timer is due by the partition's clock.
	TimerFired struct {
		TimerID int32
		FireAt  time.Time
		// NotBegun is set for the grace of a canceled activity that never began; see [FailureNotBegun].
		NotBegun bool
	}

	// TimerCanceled decides that a timer is not needed any more.
	TimerCanceled struct{ TimerID int32 }
)

// TimerName returns the name of the timer that the event creates, or "". A note that cannot be read has none.
func (e Event) TimerName() string {
	if _, ok := e.Body.(*TimerCreated); !ok {
		return ""
	}
	note, _ := e.Note()
	return note.Timer
}

// AwaitedStep is an activity or a sub-orchestration that has ended, although its functions may still run.
type AwaitedStep struct {
	TaskID int32  `json:"taskId"`
	Name   string `json:"name"`
	// Child is set for a sub-orchestration. The functions are those of its activities then.
	Child InstanceID `json:"child,omitempty"`
	// Local is set if the cluster cannot find what still runs: a local activity, or a request that a function has given
	// up on. The grace takes its full time.
	Local bool `json:"local,omitempty"`
}

// RequestsTimer names the grace for the requests of an [AwaitedStep]. That for its functions has no name. It is stored.
const RequestsTimer = "wait for requests"

// StepRunsOn is the state of a timer that is the grace of an [AwaitedStep]. The reason names the step.
const StepRunsOn CauseState = "step-runs-on"

// The names of the timers that cancel work when they fire. They are stored.
const (
	FinishLimitTimer  = "limit for unfinished work"
	SectionGraceTimer = "grace of a critical section"
	SectionWaitTimer  = "limit for the wait for a critical section"
	CleanupLimitTimer = "limit for cleanup"
)

// WorkFinishes is the state of these timers. The reason names the work.
const WorkFinishes CauseState = "work-finishes"

// String names the functions for people.
func (s *AwaitedStep) String() string {
	if s.Child != "" {
		return fmt.Sprintf("the activities of sub-orchestration %q", s.Child)
	}
	return fmt.Sprintf("activity %q", s.Name)
}

func (s *AwaitedStep) fields(c *pack.Codec) {
	c.Array(4)
	pack.Number(c, &s.TaskID)
	pack.Text(c, &s.Name)
	pack.Text(c, &s.Child)
	c.Bool(&s.Local)
}

// Kind implements Body.
func (*TimerCreated) Kind() Kind  { return KindTimerCreated }
func (*TimerFired) Kind() Kind    { return KindTimerFired }
func (*TimerCanceled) Kind() Kind { return KindTimerCanceled }

func (b *TimerCreated) fields(c *pack.Codec) {
	c.Array(pack.Count(1, b.Step != nil), 1, 2)
	c.Time(&b.FireAt)
	pointer(c, &b.Step)
}

func (b *TimerFired) fields(c *pack.Codec) {
	c.Array(pack.Count(2, b.NotBegun), 2, 3)
	pack.Number(c, &b.TimerID)
	c.Time(&b.FireAt)
	c.Bool(&b.NotBegun)
}

func (b *TimerCanceled) fields(c *pack.Codec) {
	c.Array(1)
	pack.Number(c, &b.TimerID)
}

func (b *TimerCreated) describe(l *line) {
	if l.time("fires", b.FireAt); b.Step != nil {
		l.quoted("grace-of", b.Step.Name)
	}
}

func (b *TimerFired) describe(l *line)    { l.id(b.TimerID).flag("not-begun", b.NotBegun) }
func (b *TimerCanceled) describe(l *line) { l.id(b.TimerID) }

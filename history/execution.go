package history

import (
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

// EarlierExecution is an execution whose history is kept: because a rewind or a restart has replaced it, because of
// [HubSettings].KeepExecutions, or because it has a [StepToCheck].
type EarlierExecution struct {
	ID      ExecutionID `json:"executionId"`
	Version string      `json:"version,omitempty"`
	Ended   time.Time   `json:"ended"`
	Events  int64       `json:"events"`
	Bytes   int64       `json:"bytes"` // as stored
	// ReplacedBy is rewind or restart, if one of them has replaced it. Only then the fields below are set.
	ReplacedBy Action `json:"replacedBy,omitempty" msgpack:",omitempty"`
	// Next is the execution that has taken its place.
	Next ExecutionID `json:"next,omitempty" msgpack:",omitempty"`
	// Status is how it had ended.
	Status Status `json:"status,omitzero" msgpack:",omitempty"`
	// Release has run its orchestrator last.
	Release string `json:"release,omitempty" msgpack:",omitempty"`
	// Job is the job that has rewound it together with the runs below it, if one has. Only nodes see it.
	Job InstanceID `json:"-" msgpack:",omitempty"`
	// Point stands for the words with which the operator has named the point of that rewind. Only nodes see it.
	Point string `json:"-" msgpack:",omitempty"`
}

type (
	// OrchestratorStarted begins every episode. The time of this event is the
	// orchestrator's clock during the episode.
	OrchestratorStarted struct{}

	// ExecutionStarted is the first event that arrives at an execution.
	ExecutionStarted struct {
		Name        string
		Version     string
		Input       Payload
		ExecutionID ExecutionID
		Parent      *ParentInstance // nil: nobody is told of the end
		// ScheduledStart is when the first episode may run. Zero: at once.
		ScheduledStart time.Time
		Trace          Trace
		Tags           map[string]string
		// Deadline is when the orchestration is canceled if it has not ended. Zero: never.
		Deadline time.Time
		// ForkOf is set in the history of a fork: the event was copied from this instance.
		ForkOf InstanceID
		// ReplacesEnded lets a start by another instance replace any ended instance with the ID. Code on
		// workers expects that.
		ReplacesEnded bool
		// Queue is where the run needs a place. Nil: nowhere.
		Queue *QueueEntry
	}

	// ExecutionCompleted ends an execution. Normally it is the last decision of the
	// orchestrator. If the server ended the execution, the event has an ID only if it
	// answers an [ExecutionTerminated]. With the status [ContinuedAsNew] the instance
	// continues with a new execution, whose input is Result.
	ExecutionCompleted struct {
		Status  Status
		Result  Payload
		Failure *Failure
		// NextVersion is the version of the new execution. Empty: it stays the same.
		NextVersion string
		// Abandoned are activities with failed attempts that were still open. The leader adds them.
		Abandoned []AbandonedTask
	}

	// ExecutionTerminated arrives when a client, or the parent, terminates the instance.
	ExecutionTerminated struct {
		Reason  Payload
		Recurse bool // also terminates the children
	}

	// ExecutionCancelRequested arrives when the orchestrator is asked to end. Its waits
	// return, and it may clean up. Only the first request counts.
	ExecutionCancelRequested struct{ Reason string }
)

// Kind implements Body.
func (OrchestratorStarted) Kind() Kind       { return KindOrchestratorStarted }
func (*ExecutionStarted) Kind() Kind         { return KindExecutionStarted }
func (*ExecutionCompleted) Kind() Kind       { return KindExecutionCompleted }
func (*ExecutionTerminated) Kind() Kind      { return KindExecutionTerminated }
func (*ExecutionCancelRequested) Kind() Kind { return KindExecutionCancelRequested }

func (OrchestratorStarted) fields(c *pack.Codec) { c.Array(0) }

// Detached reports whether no orchestration waits for the end.
func (b *ExecutionStarted) Detached() bool { return b.Parent == nil || b.Parent.Operation != "" }

func (b *ExecutionStarted) fields(c *pack.Codec) {
	c.Array(pack.Count(9, b.Trace.State != "", b.ForkOf != "", b.ReplacesEnded, b.Queue != nil), 8, 9, 10, 11, 12, 13)
	pack.Text(c, &b.Name)
	pack.Text(c, &b.Version)
	pack.Binary(c, &b.Input)
	pack.Text(c, &b.ExecutionID)
	pointer(c, &b.Parent)
	c.Time(&b.ScheduledStart)
	pack.Text(c, &b.Trace.Parent)
	tagsField(c, &b.Tags)
	c.Time(&b.Deadline)
	pack.Text(c, &b.Trace.State)
	pack.Text(c, &b.ForkOf)
	c.Bool(&b.ReplacesEnded)
	pointer(c, &b.Queue)
}

func (b *ExecutionCompleted) fields(c *pack.Codec) {
	c.Array(pack.Count(3, b.NextVersion != "", len(b.Abandoned) > 0), 3, 4, 5)
	pack.Number(c, &b.Status)
	pack.Binary(c, &b.Result)
	pointer(c, &b.Failure)
	pack.Text(c, &b.NextVersion)
	list(c, &b.Abandoned)
}

func (b *ExecutionTerminated) fields(c *pack.Codec) {
	c.Array(2)
	pack.Binary(c, &b.Reason)
	c.Bool(&b.Recurse)
}

func (b *ExecutionCancelRequested) fields(c *pack.Codec) {
	c.Array(1)
	pack.Text(c, &b.Reason)
}

func (OrchestratorStarted) describe(*line) {}

func (b *ExecutionStarted) describe(l *line) {
	l.quoted("", b.Name).quoted("version", b.Version).payload("input", b.Input)
	if b.Parent != nil {
		l.quoted("parent", string(b.Parent.Instance)).quoted("tells", b.Parent.Operation)
	}
	l.time("scheduled", b.ScheduledStart).time("deadline", b.Deadline).tags(b.Tags).quoted("fork-of", string(b.ForkOf))
	b.Queue.describe(l)
}

func (b *ExecutionCompleted) describe(l *line) {
	l.word(b.Status.String()).payload("result", b.Result).failure(b.Failure).quoted("version", b.NextVersion)
}

func (b *ExecutionTerminated) describe(l *line) { l.payload("reason", b.Reason) }

func (b *ExecutionCancelRequested) describe(l *line) { l.quoted("reason", b.Reason) }

package history

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/pack"
)

type (
	// SubOrchestrationInstanceCreated decides that another orchestration, a child, is to
	// be started. Its execution ID follows from this execution's, see [ChildExecution].
	SubOrchestrationInstanceCreated struct {
		Instance InstanceID
		Name     string
		Version  string
		Input    Payload
		// Detached: the child has no parent. This execution does not wait for its end, and
		// does not take the child with it when it is canceled or terminated.
		Detached bool
		Trace    Trace
		Tags     map[string]string
		// Timeout is how long after this decision the child is canceled if it has not
		// ended. 0: never.
		Timeout time.Duration
		// TellEnd is the operation of the deciding entity that gets the [Outcome] of the detached
		// child. Empty: nobody is told. Only entities decide this.
		TellEnd string
		// ScheduledStart and ReplacesEnded are as in [ExecutionStarted]. Only entities decide them.
		ScheduledStart time.Time
		ReplacesEnded  bool
		// Queue is where the child needs a place. Nil: where its tags say, or nowhere.
		Queue *QueueEntry
		// Generated is set if Instance is the [StepKey.Child] of this decision, so that no instance has had it before.
		Generated bool
	}

	// SubOrchestrationInstanceCompleted arrives when a child completed.
	SubOrchestrationInstanceCompleted struct {
		TaskID int32
		Result Payload
	}

	// SubOrchestrationInstanceFailed arrives when a child failed, was terminated, or
	// could not be started.
	SubOrchestrationInstanceFailed struct {
		TaskID  int32
		Failure *Failure
	}

	// SubOrchestrationInstanceCanceled decides that a child is not needed any more: it is
	// terminated with its own children. With Request the child is only asked to end
	// ([ExecutionCancelRequested]), and this execution still waits for its end.
	SubOrchestrationInstanceCanceled struct {
		TaskID  int32
		Request bool
		Reason  string
		// Instance is any orchestration that an entity asks to end. Then TaskID is [NoID].
		Instance InstanceID
	}
)

// Kind implements Body.
func (*SubOrchestrationInstanceCreated) Kind() Kind   { return KindSubOrchestrationInstanceCreated }
func (*SubOrchestrationInstanceCompleted) Kind() Kind { return KindSubOrchestrationInstanceCompleted }
func (*SubOrchestrationInstanceFailed) Kind() Kind    { return KindSubOrchestrationInstanceFailed }
func (*SubOrchestrationInstanceCanceled) Kind() Kind  { return KindSubOrchestrationInstanceCanceled }

func (b *SubOrchestrationInstanceCreated) fields(c *pack.Codec) {
	c.Array(pack.Count(8, b.Trace.State != "", b.TellEnd != "", !b.ScheduledStart.IsZero(), b.ReplacesEnded, b.Queue != nil, b.Generated), 7, 8, 9, 10, 11, 12, 13, 14)
	pack.Text(c, &b.Instance)
	pack.Text(c, &b.Name)
	pack.Text(c, &b.Version)
	pack.Binary(c, &b.Input)
	c.Bool(&b.Detached)
	pack.Text(c, &b.Trace.Parent)
	tagsField(c, &b.Tags)
	pack.Number(c, &b.Timeout)
	pack.Text(c, &b.Trace.State)
	pack.Text(c, &b.TellEnd)
	c.Time(&b.ScheduledStart)
	c.Bool(&b.ReplacesEnded)
	pointer(c, &b.Queue)
	c.Bool(&b.Generated)
}

func (b *SubOrchestrationInstanceCompleted) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.TaskID)
	pack.Binary(c, &b.Result)
}

func (b *SubOrchestrationInstanceFailed) fields(c *pack.Codec) {
	c.Array(2)
	pack.Number(c, &b.TaskID)
	pointer(c, &b.Failure)
}

func (b *SubOrchestrationInstanceCanceled) fields(c *pack.Codec) {
	c.Array(pack.Count(3, b.Instance != ""), 1, 3, 4)
	pack.Number(c, &b.TaskID)
	c.Bool(&b.Request)
	pack.Text(c, &b.Reason)
	pack.Text(c, &b.Instance)
}

func (b *SubOrchestrationInstanceCreated) describe(l *line) {
	l.quoted("", b.Name).quoted("version", b.Version).quoted("instance", string(b.Instance)).payload("input", b.Input)
	l.flag("detached", b.Detached).quoted("tells", b.TellEnd).time("scheduled", b.ScheduledStart).duration("timeout", b.Timeout).tags(b.Tags)
	b.Queue.describe(l)
}

func (b *SubOrchestrationInstanceCompleted) describe(l *line) {
	l.id(b.TaskID).payload("result", b.Result)
}

func (b *SubOrchestrationInstanceFailed) describe(l *line) { l.id(b.TaskID).failure(b.Failure) }

func (b *SubOrchestrationInstanceCanceled) describe(l *line) {
	if b.Instance == "" {
		l.id(b.TaskID)
	}
	l.quoted("instance", string(b.Instance)).flag("request", b.Request).quoted("reason", b.Reason)
}

// Adoption says how an orchestration takes over a child that its instance has started before, in place of a new start.
// It gets the outcome of that run, also if that has ended already.
type Adoption struct {
	// Rewinds lets a child that has ended without a result go back first, like that of a rewound parent.
	Rewinds bool
	// Undone is for that rewind. Only if it allows repeats does a child that was purged start from the beginning.
	Undone Undone
	// Slots and OnlyAside tell a part of a batch how many items it may run at a time after that rewind, and which.
	Slots     int
	OnlyAside bool
}

func (a *Adoption) fields(c *pack.Codec) {
	c.Array(4)
	c.Bool(&a.Rewinds)
	pack.Text(c, &a.Undone)
	pack.Number(c, &a.Slots)
	c.Bool(&a.OnlyAside)
}

// ParentInstance names an instance and one of its decisions: the one that started a child,
// called an entity or asked for its lock. The outcome goes there.
type ParentInstance struct {
	Name      string
	Instance  InstanceID
	Execution ExecutionID
	TaskID    int32
	// Depth is how many orchestrations wait above the child, from 1.
	Depth int32
	// Operation is set if the parent is an entity. It does not wait for the child, but gets the
	// [Outcome] as a signal for this operation.
	Operation string
	// Places lists the queues of the orchestrations that wait above the child. Only partitions read it.
	Places string `json:"-" msgpack:"-"`
}

func (p *ParentInstance) fields(c *pack.Codec) {
	c.Array(pack.Count(5, p.Operation != "", p.Places != ""), 4, 5, 6, 7)
	pack.Text(c, &p.Name)
	pack.Text(c, &p.Instance)
	pack.Text(c, &p.Execution)
	pack.Number(c, &p.TaskID)
	pack.Number(c, &p.Depth)
	pack.Text(c, &p.Operation)
	pack.Text(c, &p.Places)
}

// MaxDepth is how deep sub-orchestrations nest. A child below it is not started, and its
// parent gets a failure. This ends a recursion without an end.
const MaxDepth = 10_000

// ChildExecution returns the execution ID of the child that an execution starts with the
// decision of the given ID. A start that is sent twice has the same ID, so it is
// recognised.
func ChildExecution(parent ExecutionID, decision int32) ExecutionID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s:%d", parent, decision))
	return ExecutionID(hex.EncodeToString(sum[:16]))
}

// NextExecution returns the ID of the execution that follows when e continues as new.
func NextExecution(e ExecutionID) ExecutionID { return derivedExecution(e, ":next") }

func derivedExecution(e ExecutionID, how string) ExecutionID {
	sum := sha256.Sum256([]byte(string(e) + how))
	return ExecutionID(hex.EncodeToString(sum[:16]))
}

// ChildInstance returns the instance ID of a child whose parent chose none, and has no [Seed]. Its length
// does not grow with the depth of nesting.
func ChildInstance(parent ExecutionID, decision int32) InstanceID {
	return InstanceID(fmt.Sprintf("%s:%04x", parent, decision))
}

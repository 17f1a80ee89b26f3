package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// InstanceRef names an instance.
type InstanceRef struct {
	Hub history.TaskHub
	ID  history.InstanceID
}

// String returns the task hub and the ID, as logs and errors show them.
func (r InstanceRef) String() string { return string(r.Hub) + "/" + string(r.ID) }

// Run is the execution with which an instance was started. It names the instance from that start
// to the end, also when it continues as new. A request with a Run fails with [ErrReplaced] if
// another start has replaced the instance. The zero value is whatever instance has the ID.
type Run history.ExecutionID

// Check returns [ErrReplaced] if the instance was started as another execution.
func (r Run) Check(startedAs history.ExecutionID) error {
	if r == "" || r == Run(startedAs) {
		return nil
	}
	return ErrReplaced
}

// Instance describes an instance. Lists send many between nodes, so what is mostly empty is left out.
type Instance struct {
	Ref            InstanceRef
	Execution      history.ExecutionID
	Name           string
	Version        string `msgpack:",omitempty"`
	Status         history.Status
	Created        time.Time
	Updated        time.Time
	Completed      time.Time       // zero: it has not ended
	ScheduledStart time.Time       `msgpack:",omitempty"`
	Input          history.Payload // only if payloads were asked for, like the next two
	Output         history.Payload
	CustomStatus   history.Payload
	Failure        *history.Failure        `msgpack:",omitempty"`
	Tags           map[string]string       `msgpack:",omitempty"`
	Parent         *history.ParentInstance `msgpack:",omitempty"` // is told its end; nil: there is none
	HistoryEvents  int64
	// Causes say why the instance stands still. There are none if it has ended. Waiting has the text of each.
	Causes  []history.Cause `msgpack:",omitempty"`
	Waiting []string        `msgpack:",omitempty"`
	// Sections are the decisions that began the critical sections which the instance has not left.
	Sections []int32 `msgpack:",omitempty"`
	// Untaken are the oldest events and updates that have arrived and that the code has not taken.
	Untaken []history.Untaken `msgpack:",omitempty"`
	// HasDroppedEvents is set if events for its ID have found no open run, and are still kept. It is not set in lists,
	// or if the run has completed.
	HasDroppedEvents bool `msgpack:",omitempty"`
	// ToCheck are steps whose effect a person must check. They stay after the end. A last item may count further ones.
	ToCheck []history.StepToCheck `msgpack:",omitempty"`
	// KeptForCheck is set if it has ended, and retention leaves it because of these steps.
	KeptForCheck bool `msgpack:",omitempty"`
	// Parked is the reason why the instance cannot continue by itself. Empty: it can.
	Parked string `msgpack:",omitempty"`
	// Edition is the number of the rules that its history records. 0: it records none.
	Edition int `msgpack:",omitempty"`
	// Restarts are the runs that restarts have replaced.
	Restarts []history.RestartedRun `msgpack:",omitempty"`
	// Ancestors are some orchestrations above the parent. FirstCreated is when the oldest run began that this one has
	// replaced.
	Ancestors    []history.InstanceID `msgpack:",omitempty"`
	FirstCreated time.Time            `msgpack:",omitempty"`
	// ForkOf is the instance from which this one was forked.
	ForkOf history.InstanceID `msgpack:",omitempty"`
	// HasBatch is set if it has started a batch. For one that was started before format level 8, it is set at its end.
	HasBatch bool `msgpack:",omitempty"`
	// Earlier are the executions before this one whose histories are kept, oldest first. Lists leave them out.
	Earlier []history.EarlierExecution `msgpack:",omitempty"`
	// Deadline is when the orchestration is canceled if it has not ended. Zero: never.
	Deadline time.Time `msgpack:",omitempty"`
	// CancelRequested is when a client or another instance asked the orchestration to end, for
	// CancelReason. It is zero if there was no such request, and after the end.
	CancelRequested time.Time `msgpack:",omitempty"`
	CancelReason    string    `msgpack:",omitempty"`
	// Suspended is when the instance was suspended, for SuspendReason. Zero: it is not suspended.
	Suspended     time.Time `msgpack:",omitempty"`
	SuspendReason string    `msgpack:",omitempty"`
	// SuspendsChildren is set if its own suspension covers its children.
	SuspendsChildren bool `msgpack:",omitempty"`
	// OnWorker is set if workers of the Durable Task protocol run the execution.
	OnWorker bool `msgpack:",omitempty"`
	// Quiet is set if such a worker has taken the last turn with code that lacks recorded steps.
	Quiet bool `msgpack:",omitempty"`
	// Release has run the orchestrator last. OtherReleases have run earlier turns, attempts or children.
	Release       string   `msgpack:",omitempty"`
	OtherReleases []string `msgpack:",omitempty"`
	// BelowSaga tells release 0.6 that a saga above the instance may have undone steps. It is set for each child.
	BelowSaga bool `msgpack:",omitempty"`
	// Queue is where the run needs a place, without the limits. Nil: nowhere.
	Queue *history.QueueEntry `msgpack:",omitempty"`
	// Workers names connected workers that can continue it. The node that answers the client adds them.
	Workers []string `msgpack:"-"`
	// Begun is set if its code has run. Unlike the status, it tells that of a suspended instance, too. Only the leader
	// knows it.
	Begun bool `msgpack:"-" json:"-"`
}

// Bytes returns about how many bytes an instance takes in an answer.
func (in *Instance) Bytes() int {
	n := len(in.Input) + len(in.Output) + len(in.CustomStatus) + in.Failure.Bytes() + history.TagBytes(in.Tags)
	for _, text := range in.Waiting {
		n += len(text)
	}
	for _, release := range in.OtherReleases {
		n += len(release)
	}
	return n + len(in.Release)
}

// StaysWithRelease reports whether the run and its calls belong to the release that has made its inputs.
func (in Instance) StaysWithRelease() bool { return in.Edition > 0 }

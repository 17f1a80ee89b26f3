package api

import (
	"encoding/json"
	"time"

	"github.com/reprise-run/reprise/history"
)

// RunStatus describes an instance of an orchestration to callers. In JSON, its payloads have the form of a [Value].
type RunStatus struct {
	ID        history.InstanceID  `json:"instanceId"`
	Execution history.ExecutionID `json:"executionId"`
	Name      string              `json:"name"`
	Version   string              `json:"version,omitempty"`
	Status    history.Status      `json:"status"`
	Created   time.Time           `json:"created"`
	Updated   time.Time           `json:"updated"`
	// Completed is when it ended; zero if it has not.
	Completed      time.Time         `json:"completed,omitzero"`
	ScheduledStart time.Time         `json:"scheduledStart,omitzero"`
	Input          history.Payload   `json:"input,omitzero"`
	Output         history.Payload   `json:"output,omitzero"`
	CustomStatus   history.Payload   `json:"customStatus,omitzero"`
	Failure        *history.Failure  `json:"failure,omitempty"`
	Tags           map[string]string `json:"tags,omitempty"`
	// Parent is the orchestration that waits for this one, or the entity that is told its end; empty if
	// there is neither.
	Parent history.InstanceID `json:"parent,omitempty"`
	// Queue is the queue in which it needs a place, and QueueKey its key there; empty if there is none.
	Queue    string `json:"queue,omitempty"`
	QueueKey string `json:"queueKey,omitempty"`
	// Priority is its priority in the queue.
	Priority int `json:"priority,omitempty"`

	// The Go client does not set the fields below in the answer to a wait.

	// HistoryEvents is the number of events in the history of the current execution.
	HistoryEvents int64 `json:"historyEvents"`
	// ForkOf is the orchestration from which this one was forked; empty if it is no fork.
	ForkOf history.InstanceID `json:"forkOf,omitempty"`
	// Earlier are the executions before the current one whose histories are kept, oldest first. The status of one of them
	// has the same list.
	Earlier []history.EarlierExecution `json:"earlier,omitempty"`
	// Causes say why the instance stands still. Waiting has the same as text for people.
	Causes  []history.Cause `json:"causes,omitempty"`
	Waiting []string        `json:"waiting,omitempty"`
	// Untaken are the oldest events and updates that have arrived and that the code has not taken.
	Untaken []history.Untaken `json:"untaken,omitempty"`
	// ToCheck are steps whose effect a person must check. They stay after the end. A last item may count further ones.
	ToCheck []history.StepToCheck `json:"toCheck,omitempty"`
	// KeptForCheck is set if the orchestration has ended, and retention leaves it because of these steps.
	KeptForCheck bool `json:"keptForCheck,omitempty"`
	// Release names the release of your code that ran the orchestrator last; empty if it has no name. OtherReleases have
	// run its activities, its children or earlier turns: the last 16, oldest first.
	Release       string   `json:"release,omitempty"`
	OtherReleases []string `json:"otherReleases,omitempty"`
	// Parked is why the instance cannot continue until something changes, such as the code
	// on the nodes. It is empty if the instance can continue.
	Parked string `json:"parked,omitempty"`
	// Deadline is when the cluster cancels the orchestration if it has not ended; zero if
	// there is no deadline.
	Deadline time.Time `json:"deadline,omitzero"`
	// CancelRequested is when a client or the parent canceled the orchestration; zero if
	// that has not happened, or if the orchestration has ended. One that has completed anyway keeps it.
	CancelRequested time.Time `json:"cancelRequested,omitzero"`
	CancelReason    string    `json:"cancelReason,omitempty"`
	// Suspended is when the instance was suspended, for SuspendReason; zero if it is not suspended.
	Suspended     time.Time `json:"suspended,omitzero"`
	SuspendReason string    `json:"suspendReason,omitempty"`
	// OnWorker is set if workers of the Durable Task protocol run the execution. Until it ends, Workers names up to
	// 10 connected ones that can continue it.
	OnWorker bool     `json:"onWorker,omitempty"`
	Workers  []string `json:"workers,omitempty"`
}

// RunStatus returns what callers get to see of an instance.
func (in *Instance) RunStatus() RunStatus {
	s := RunStatus{
		ID: in.Ref.ID, Execution: in.Execution, Name: in.Name, Version: in.Version, Status: in.Status,
		Created: in.Created.UTC(), Updated: in.Updated.UTC(), Completed: in.Completed.UTC(), ScheduledStart: in.ScheduledStart.UTC(),
		Input: in.Input, Output: in.Output, CustomStatus: in.CustomStatus, Failure: in.Failure, Tags: in.Tags,
		HistoryEvents: in.HistoryEvents, ForkOf: in.ForkOf, Earlier: in.Earlier, Causes: in.Causes, Waiting: in.Waiting, Untaken: in.Untaken,
		ToCheck: in.ToCheck, KeptForCheck: in.KeptForCheck, Release: in.Release, OtherReleases: in.OtherReleases,
		Parked: in.Parked, Deadline: in.Deadline.UTC(), CancelRequested: in.CancelRequested.UTC(), CancelReason: in.CancelReason,
		Suspended: in.Suspended.UTC(), SuspendReason: in.SuspendReason, OnWorker: in.OnWorker, Workers: in.Workers,
	}
	if in.Parent != nil {
		s.Parent = in.Parent.Instance
	}
	if in.Queue != nil {
		s.Queue, s.QueueKey, s.Priority = in.Queue.Queue, in.Queue.Key, in.Queue.Priority
	}
	return s
}

// AsEarlier returns the item of Earlier that the status describes; nil if it describes the current execution.
func (s RunStatus) AsEarlier() *history.EarlierExecution {
	for _, e := range s.Earlier {
		if e.ID == s.Execution {
			return &e
		}
	}
	return nil
}

// jsonForm returns a struct through which encoding/json reads and writes the status, with its payloads as values.
func (s *RunStatus) jsonForm() any {
	type fields RunStatus
	return &struct {
		*fields
		Input        payloadAt `json:"input,omitzero"`
		Output       payloadAt `json:"output,omitzero"`
		CustomStatus payloadAt `json:"customStatus,omitzero"`
	}{(*fields)(s), payloadAt{(*Value)(&s.Input)}, payloadAt{(*Value)(&s.Output)}, payloadAt{(*Value)(&s.CustomStatus)}}
}

// payloadAt points to a payload. Unlike a plain pointer, it also gets the JSON value null.
type payloadAt struct{ *Value }

func (p payloadAt) IsZero() bool { return *p.Value == nil }

// MarshalJSON implements [json.Marshaler].
func (s RunStatus) MarshalJSON() ([]byte, error) { return Encode(s.jsonForm()) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *RunStatus) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, s.jsonForm()) }

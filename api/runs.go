package api

import (
	"encoding/json"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// The operations that start an orchestration, and read it. The Go client has faster calls of its own for them.
var (
	Start = declare[StartParams, Started](Operation{
		Name: "Start", Need: Operator, Effect: Changes, Adds: true,
		Summary: "Starts an orchestration. Over HTTP, it refuses the name of an orchestrator that nobody runs.",
	})
	GetInstance = declare[InstanceParams, RunStatus](Operation{
		Name: "GetInstance", Need: Reader,
		Summary: "Returns the status of an orchestration, with its input, its output and what it waits for.",
	})
	Wait = declare[WaitParams, RunStatus](Operation{
		Name: "Wait", Need: Reader, Waits: true,
		Summary: "Returns the status of an orchestration when it has ended, whether it has completed or not.",
	})
	GetHistory = declare[HistoryParams, HistoryEvents](Operation{
		Name: "GetHistory", Need: Reader,
		Summary: "Returns a page of the events in the history of an orchestration.",
	})
)

// NewRun describes a run that is to be started.
type NewRun struct {
	// Name is that of the orchestrator, exactly as its code spells it.
	Name    string            `json:"name"`
	Version string            `json:"version,omitempty"`
	Input   Value             `json:"input,omitzero"`
	Tags    map[string]string `json:"tags,omitempty"`
	// Queue is the queue in which the run waits for a place.
	Queue string `json:"queue,omitempty"`
	// QueueKey is its key in the queue.
	QueueKey string `json:"queueKey,omitempty"`
	// Priority is its priority in the queue, from -100 to 100. A higher one gets its place first.
	Priority int `json:"priority,omitempty"`
	// QueueLimits declares the queue, as its code would. Without it, a program or an operator must have declared it.
	QueueLimits *history.QueueLimits `json:"queueLimits,omitempty"`
	// StartAt is when the code may begin.
	StartAt time.Time `json:"startAt,omitzero"`
	// Delay says the same as a duration from now, such as "90s" or "7d".
	Delay schedule.Duration `json:"delay,omitempty"`
	// Timeout is how long after its start the run is canceled if it has not ended.
	Timeout schedule.Duration `json:"timeout,omitempty"`
	// ReplaceExisting lists the statuses in which a run with the same ID is deleted, so that all steps run again.
	ReplaceExisting []history.Status `json:"replaceExisting,omitempty"`
}

// Starts returns the description itself. Each request that may start a run has this method.
func (r NewRun) Starts() *NewRun { return &r }

// StartParams is the request of [Start].
type StartParams struct {
	// ID is that of the new instance. Empty: the node chooses one. If a run has the ID, the start fails, unless it may use
	// or replace that run.
	ID history.InstanceID `json:"instanceId,omitempty"`
	NewRun
	// Once makes the start safe to repeat: it uses the run that has the ID, if that has the same orchestrator and input,
	// and is not replaced.
	Once bool `json:"once,omitempty"`
	Message
}

// Started says which run a start has begun or found.
type Started struct {
	ID history.InstanceID `json:"instanceId"`
	// Run is the execution with which it was started. It tells this run from a later one with the same ID.
	Run history.ExecutionID `json:"executionId"`
	// Started is false if the run was there before.
	Started bool `json:"started"`
}

// InstanceParams is the request of [GetInstance].
type InstanceParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Execution is an earlier one whose history is kept. Empty: the current one.
	Execution history.ExecutionID `json:"executionId,omitempty"`
}

// WaitParams is the request of [Wait].
type WaitParams struct {
	ID history.InstanceID `json:"instanceId"`
	// UntilBegun waits only until its code has begun.
	UntilBegun bool `json:"untilBegun,omitempty"`
}

// HistoryParams is the request of [GetHistory].
type HistoryParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Execution is an earlier one whose history is kept. Empty: the current one.
	Execution history.ExecutionID `json:"executionId,omitempty"`
	// Cursor is that of the page before.
	Cursor string `json:"cursor,omitempty"`
}

// HistoryEvents is a page of a history.
type HistoryEvents struct {
	Execution history.ExecutionID `json:"executionId"`
	Events    []HistoryEvent      `json:"events,omitempty"`
	// Cursor asks for the next page. It is empty on the last page.
	Cursor string `json:"cursor,omitempty"`
}

// HistoryEvent is an event in a history.
type HistoryEvent struct {
	// Position is 1 for the first event. One that a rewind has removed has none.
	Position int64 `json:"position,omitempty"`
	// ID is the number of a decision, to which its outcome refers. It is -1 for other events.
	ID   int32     `json:"id"`
	Time time.Time `json:"time"`
	// Type is the kind of the event, such as TaskScheduled.
	Type  string `json:"type"`
	Input Value  `json:"input,omitzero"`
	// Result is that of a step or of the orchestration, or the reason of a termination.
	Result  Value            `json:"result,omitzero"`
	Failure *history.Failure `json:"failure,omitempty"`
	// Fields is an object with all else that the event says, such as name and taskId.
	Fields json.RawMessage `json:"fields,omitempty"`
	// Removed are the events that this rewind has taken out of the history.
	Removed []HistoryEvent `json:"removed,omitempty"`
}

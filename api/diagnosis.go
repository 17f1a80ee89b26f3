package api

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/timeline"
	"github.com/reprise-run/reprise/why"
)

// The operations that explain a task hub, an orchestration or an entity.
var (
	GetOverview = declare[OverviewParams, history.Overview](Operation{
		Name: "GetOverview", Need: Reader, Slow: true,
		Summary: "Says what needs a person in a task hub, grouped by cause, the worst first.",
	})
	GetCodeInUse = declare[None, CodeInUse](Operation{
		Name: "GetCodeInUse", Need: Reader, Slow: true,
		Summary: "Counts the orchestrations that have not ended, by name and version.",
	})
	ListWorkers = declare[None, WorkerList](Operation{
		Name: "ListWorkers", Need: Reader, Slow: true,
		Summary: "Lists the workers of a task hub that are connected or may still answer.",
	})
	Why = declare[AnyInstance, why.Answer](Operation{
		Name: "Why", Need: Reader, Slow: true,
		Summary: "Says why an orchestration or an entity does not move, and what to do about it.",
	})
	GetTimeline = declare[TimelineParams, timeline.Timeline](Operation{
		Name: "GetTimeline", Need: Reader,
		Summary: "Says when the steps of an orchestration ran, with the attempts of its activities.",
	})
	GetHistoryLines = declare[HistoryLinesParams, timeline.Lines](Operation{
		Name: "GetHistoryLines", Need: Reader,
		Summary: "Returns a page of the history of an orchestration, as lines for people.",
	})
	DescribeEntity = declare[OneEntity, history.EntityDetail](Operation{
		Name: "DescribeEntity", Need: Reader,
		Summary: "Describes an entity with its lock, the operations that wait for it, and its failed signals.",
	})
)

// OverviewParams is the request of [GetOverview].
type OverviewParams struct {
	// LastHour adds the counts for each minute of the last hour.
	LastHour bool `json:"lastHour,omitempty"`
}

// OneInstance is a request that only names an orchestration.
type OneInstance struct {
	ID history.InstanceID `json:"instanceId"`
}

// OneEntity is a request that only names an entity.
type OneEntity struct {
	// ID has the form @name@key.
	ID history.InstanceID `json:"entityId"`
}

// AnyInstance is a request that only names an orchestration or an entity.
type AnyInstance struct {
	// ID is that of an orchestration, or @name@key for an entity.
	ID history.InstanceID `json:"instanceId" or:"entityId"`
}

// CodeInUse is the answer of [GetCodeInUse].
type CodeInUse struct {
	Uses []history.CodeUse `json:"uses,omitempty"`
}

// WorkerList is the answer of [ListWorkers]. The workers of a node that does not answer are missing.
type WorkerList struct {
	Workers []history.Worker `json:"workers,omitempty"`
}

// TimelineParams is the request of [GetTimeline].
type TimelineParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Execution is an earlier one whose history is kept. Empty: the current one.
	Execution history.ExecutionID `json:"executionId,omitempty"`
	timeline.Query
}

// HistoryLinesParams is the request of [GetHistoryLines].
type HistoryLinesParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Execution is an earlier one whose history is kept. Empty: the current one.
	Execution history.ExecutionID `json:"executionId,omitempty"`
	timeline.LineQuery
}

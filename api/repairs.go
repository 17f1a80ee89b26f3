package api

import "github.com/reprise-run/reprise/history"

// The operations that help work along which cannot continue by itself. [PreviewRetry], [PreviewResolve] and
// [PreviewChange] are their dry runs.
var (
	RetryActivity = declare[TaskParams, None](Operation{
		Name: "RetryActivity", Need: Operator, Effect: Changes,
		Summary: "Lets the next attempt of an activity begin now, or gives held code a try.",
	})
	ResolveActivity = declare[ResolveParams, None](Operation{
		Name: "ResolveActivity", Need: Operator, Effect: Changes,
		Summary: "Ends a pending activity, or the held operation of an entity, with a result or a final failure.",
	})
	LetFail = declare[AnyInstance, None](Operation{
		Name: "LetFail", Need: Operator, Effect: Changes,
		Summary: "Lets an orchestration, or the next operation of an entity, fail that is parked for a panic.",
	})
)

// TaskParams names a pending activity, or code that is held because it may end the process.
type TaskParams struct {
	// ID is that of an orchestration, or @name@key for an entity.
	ID history.InstanceID `json:"instanceId" or:"entityId"`
	// Task is the number of the activity, which its cause and the timeline show. Leave it out for held code.
	Task *int32 `json:"taskId,omitempty"`
}

// TaskID returns the number of the activity, or [history.NoID].
func (p TaskParams) TaskID() int32 {
	if p.Task == nil {
		return history.NoID
	}
	return *p.Task
}

// ResolveParams is the request of [ResolveActivity] and [PreviewResolve]. It has one of Result, NoResult and Failure.
type ResolveParams struct {
	TaskParams
	// Result is what the activity returns.
	Result Value `json:"result,omitzero"`
	// NoResult lets it succeed without a value.
	NoResult bool `json:"noResult,omitempty"`
	// Failure lets it fail instead, without another attempt.
	Failure *history.Failure `json:"failure,omitempty"`
}

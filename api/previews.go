package api

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// The dry runs. They change and reserve nothing. If a change is not possible, would change nothing, or needs another role,
// the answer has a refusal; that is not an error.
var (
	PreviewChange = declare[PreviewParams, history.Preview](Operation{
		Name: "PreviewChange", Need: Reader, Slow: true,
		Summary: "Says what an action would do to an orchestration now; for a rewind, a restart or a fork, with the plan of each step.",
	})
	PreviewRetry = declare[TaskParams, history.Preview](Operation{
		Name: "PreviewRetry", Need: Reader,
		Summary: "Says what the retry of an activity or of held code would do.",
	})
	PreviewResolve = declare[ResolveParams, history.Preview](Operation{
		Name: "PreviewResolve", Need: Reader,
		Summary: "Says what would happen if an activity, or the held operation of an entity, were resolved by hand.",
	})
	GetRefusals = declare[OneInstance, Refusals](Operation{
		Name: "GetRefusals", Need: Reader,
		Summary: "Says which actions the status of an orchestration or the caller's role does not allow, and why.",
	})
)

// PreviewParams is the request of [PreviewChange].
type PreviewParams struct {
	// ID is that of an orchestration. For purge and let-fail, it may be @name@key for an entity.
	ID history.InstanceID `json:"instanceId" or:"entityId"`
	history.Change
	// NewID is the ID that a restart or a fork would give the new instance.
	NewID history.InstanceID `json:"newInstanceId,omitempty"`
}

// Refusals is the answer of [GetRefusals]. A preview may refuse more.
type Refusals struct {
	// ByAction has a sentence for each action that is not possible. A restart means one under the same ID, and a
	// rewind one without a point.
	ByAction map[history.Action]string `json:"refusals"`
}

// NeedOf returns what a caller needs for an action on orchestrations.
func NeedOf(action history.Action) Need {
	if actions.Of(action).Admin {
		return Admin
	}
	return Operator
}

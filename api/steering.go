package api

import (
	"fmt"
	"strconv"

	"github.com/reprise-run/reprise/history"
)

// The operations that change the course of one orchestration. Each returns when its change is committed.
// [PreviewChange] is their dry run.
var (
	Cancel = declare[ReasonParams, None](Operation{
		Name: "Cancel", Need: Operator, Effect: Changes,
		Summary: "Asks an orchestration to end, so that its code can clean up.",
	})
	Terminate = declare[TerminateParams, None](Operation{
		Name: "Terminate", Need: Operator, Effect: Deletes, Slow: true,
		Summary: "Ends an orchestration and its sub-orchestrations without running their code.",
	})
	Suspend = declare[SuspendParams, None](Operation{
		Name: "Suspend", Need: Operator, Effect: Changes,
		Summary: "Keeps the code of an orchestration and its sub-orchestrations from running until it is resumed.",
	})
	Resume = declare[ReasonParams, None](Operation{
		Name: "Resume", Need: Operator, Effect: Changes,
		Summary: "Lets the code of a suspended orchestration run again.",
	})
	Rewind = declare[RewindParams, None](Operation{
		Name: "Rewind", Need: Operator, Effect: Changes, Slow: true,
		Summary: "Lets an orchestration run on from before its failure, or from any step that you name.",
	})
	Restart = declare[RestartParams, OneInstance](Operation{
		Name: "Restart", Need: Operator, Effect: Deletes, Adds: true, Slow: true,
		Summary: "Starts an orchestration again with its old input, which repeats all its steps.",
	})
	Fork = declare[ForkParams, Forked](Operation{
		Name: "Fork", Need: Operator, Effect: Changes, Adds: true, Slow: true,
		Summary: "Starts an orchestration that begins with a part of another one's history.",
	})
	Purge = declare[PurgeParams, Purged](Operation{
		Name: "Purge", Need: Admin, Effect: Deletes, Slow: true,
		Summary: "Deletes an orchestration that has ended, or an entity that is not in use.",
	})
)

// ReasonParams is the request of [Cancel] and [Resume].
type ReasonParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Reason says why, in at most 1024 bytes.
	Reason string `json:"reason,omitempty"`
}

// TerminateParams is the request of [Terminate].
type TerminateParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Reason becomes the output of the orchestration. It is usually a text.
	Reason Reason `json:"reason,omitzero"`
	// WithoutChildren lets the sub-orchestrations run on.
	WithoutChildren bool `json:"withoutChildren,omitempty"`
}

// Reason has the JSON form of a [Value], but is no payload: nodes put it into their own texts, so nobody encrypts it.
type Reason []byte

// MarshalJSON implements [json.Marshaler].
func (r Reason) MarshalJSON() ([]byte, error) { return Value(r).MarshalJSON() }

// UnmarshalJSON implements [json.Unmarshaler].
func (r *Reason) UnmarshalJSON(data []byte) error { return (*Value)(r).UnmarshalJSON(data) }

// SuspendParams is the request of [Suspend].
type SuspendParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Reason is for people. The status and the history show it.
	Reason string `json:"reason,omitempty"`
	// WithoutChildren lets the sub-orchestrations run on.
	WithoutChildren bool `json:"withoutChildren,omitempty"`
}

// RewindParams is the request of [Rewind].
type RewindParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Reason is for people. The history shows it.
	Reason string `json:"reason,omitempty"`
	// Undone says what happens to steps that a saga has undone: redo or keep. Without it, they refuse the rewind.
	// Append "+repeats", also to the empty text, to accept that a step may act twice.
	Undone history.Undone `json:"undone,omitempty"`
	// Guard has your decisions for single steps, and the step to which the run goes back.
	Guard *history.Guard `json:"guard,omitempty"`
}

// RestartParams is the request of [Restart]. The answer has the ID of the new instance.
type RestartParams struct {
	ID history.InstanceID `json:"instanceId"`
	// AllowRepeats accepts that steps run again which may have acted. Without it, such a step refuses the restart.
	AllowRepeats bool `json:"allowRepeats,omitempty"`
	// NewID is the ID of the new instance. Without it or RandomID, the new instance replaces the old one.
	NewID history.InstanceID `json:"newInstanceId,omitempty"`
	// RandomID lets the node choose a new ID, if NewID is empty.
	RandomID bool `json:"randomId,omitempty"`
}

// ForkParams is the request of [Fork].
type ForkParams struct {
	// ID is that of the original, which stays as it is.
	ID history.InstanceID `json:"instanceId"`
	// Event is the position of the last event that the fork may have from the original. The first one is 1.
	Event int64 `json:"event,omitempty"`
	// Guard names the first step that runs again, instead of an event. It may also confirm the redo of undone steps.
	Guard *history.Guard `json:"guard,omitempty"`
	// NewID is the ID of the fork. Empty: the node chooses one.
	NewID history.InstanceID `json:"newInstanceId,omitempty"`
	// Undone says what happens to steps that a saga has undone after the event: redo, keep or the empty text. Append
	// "+repeats" to accept that the fork may repeat or undo steps of its original.
	Undone history.Undone `json:"undone,omitempty"`
}

// Forked is what [Fork] has started.
type Forked struct {
	ID history.InstanceID `json:"instanceId"`
	// Event is the position of the last event that the fork has from the other orchestration.
	Event int `json:"event"`
}

// PurgeParams is the request of [Purge].
type PurgeParams struct {
	// ID is that of an orchestration, or @name@key for an entity.
	ID history.InstanceID `json:"instanceId" or:"entityId"`
	// Recursive also purges the sub-orchestrations that have ended, at any depth.
	Recursive bool `json:"recursive,omitempty"`
}

// Purged is the answer of [Purge].
type Purged struct {
	// Count is how many instances were deleted.
	Count int64 `json:"purged"`
}

// Change returns the fork as a change. It is not valid with both an event and a step.
func (p ForkParams) Change() (history.Change, error) {
	c := history.Change{Action: history.Fork, Undone: p.Undone, Guard: p.Guard.With()}
	if c.HasPoint() && p.Event != 0 {
		return c, fmt.Errorf("%w: a fork begins at an event or at a step; give one", ErrInvalid)
	}
	if !c.HasPoint() {
		c.Guard.From, c.Guard.Pick = strconv.FormatInt(p.Event, 10), history.PickEvent
	}
	return c, nil
}

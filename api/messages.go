package api

import (
	"fmt"
	"reflect"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The operations that talk to running code. The Go client has faster calls of its own for them.
var (
	RaiseEvent = declare[EventParams, Raised](Operation{
		Name: "RaiseEvent", Need: Operator, Effect: Changes, Adds: true,
		Summary: "Sends an event to an orchestration that has not ended.",
	})
	Query = declare[QueryParams, Reply](Operation{
		Name: "Query", Need: Reader, Waits: true,
		Summary: "Asks the code of an orchestration a question, which changes nothing.",
	})
	Update = declare[EventParams, Reply](Operation{
		Name: "Update", Need: Operator, Effect: Changes, Waits: true,
		Summary: "Asks the code of an orchestration to do something, and waits for its reply.",
	})

	SignalEntity = declare[SignalParams, None](Operation{
		Name: "SignalEntity", Need: Operator, Effect: Changes, Adds: true,
		Summary: "Sends an operation to an entity, and does not wait for its result.",
	})
	CallEntity = declare[EntityCallParams, Reply](Operation{
		Name: "CallEntity", Need: Operator, Effect: Changes, Waits: true,
		Summary: "Runs an operation of an entity, and waits for its result.",
	})
	GetEntity = declare[OneEntity, EntityState](Operation{
		Name: "GetEntity", Need: Reader,
		Summary: "Returns the state of an entity, if it has one.",
	})
	ListEntities = declare[EntitiesParams, EntityList](Operation{
		Name: "ListEntities", Need: Reader, Slow: true,
		Summary: "Returns a page of the entities of a task hub.",
	})

	CompleteActivity = declare[CompletionParams, None](Operation{
		Name: "CompleteActivity", Need: Worker, Effect: Changes,
		Summary: "Completes an activity that finishes outside the cluster.",
	})
	FailActivity = declare[FailureParams, None](Operation{
		Name: "FailActivity", Need: Worker, Effect: Changes,
		Summary: "Fails an attempt of an activity that finishes outside the cluster; its retry policy applies.",
	})
)

// Message is a part of the requests that can have a message ID.
type Message struct {
	// MessageID makes the request safe to repeat, also from another process: for seven days, one with the same instance,
	// name and message ID has no effect, and gets the first answer.
	MessageID string `json:"messageId,omitempty"`
}

func (m *Message) message() *Message { return m }

// TakesMessageID reports whether the request of the operation has a [Message].
func (o *Operation) TakesMessageID() bool {
	return reflect.PointerTo(o.Request).Implements(reflect.TypeFor[hasMessage]())
}

type hasMessage interface{ message() *Message }

// WithMessageID returns a copy of a request that has a [Message], with an ID. The error is [ErrInvalid] if it has another one.
func WithMessageID(request any, id string) (any, error) {
	changed := reflect.New(reflect.TypeOf(request))
	changed.Elem().Set(reflect.ValueOf(request))
	m := changed.Interface().(hasMessage).message()
	if m.MessageID != "" && m.MessageID != id {
		return nil, fmt.Errorf("%w: the request has two message IDs", ErrInvalid)
	}
	m.MessageID = id
	return changed.Elem().Interface(), nil
}

// EventParams is the request of [RaiseEvent] and [Update].
type EventParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Name is that of the event or the update.
	Name  string `json:"name"`
	Input Value  `json:"input,omitzero"`
	// Tags belong to the message, not to the run.
	Tags map[string]string `json:"tags,omitempty"`
	Message
	// Start begins a run for the message if the ID has none, or has an ended one that is to be replaced.
	Start *NewRun `json:"start,omitempty"`
}

// Starts returns the run that the message may start, or nil.
func (p EventParams) Starts() *NewRun { return p.Start }

// Raised is the answer of [RaiseEvent].
type Raised struct {
	// Run is the execution with which the receiver was started. It is set if the request has a start.
	Run history.ExecutionID `json:"executionId,omitempty"`
	// Started is set if the event has begun a new run.
	Started bool `json:"started,omitempty"`
}

// QueryParams is the request of [Query].
type QueryParams struct {
	ID history.InstanceID `json:"instanceId"`
	// Name is that of the query.
	Name  string `json:"name"`
	Input Value  `json:"input,omitzero"`
}

// Reply is what the code has answered.
type Reply struct {
	Result Value `json:"result,omitzero"`
	// Failure is the error that the code has returned instead of a result.
	Failure *history.Failure `json:"failure,omitempty"`
	// Refused is set if the check of an update has refused it, so that it had no effect.
	Refused bool `json:"refused,omitempty"`
}

// EntityCallParams is the request of [CallEntity].
type EntityCallParams struct {
	// ID has the form @name@key.
	ID        history.InstanceID `json:"entityId"`
	Operation string             `json:"operation"`
	Input     Value              `json:"input,omitzero"`
	Message
}

// SignalParams is the request of [SignalEntity].
type SignalParams struct {
	EntityCallParams
	// At is the earliest time at which the operation runs.
	At time.Time `json:"at,omitzero"`
}

// EntityState describes an entity.
type EntityState struct {
	ID history.InstanceID `json:"entityId"`
	// Exists is set if it has a state.
	Exists bool  `json:"exists"`
	State  Value `json:"state,omitzero"`
	// Modified is when its last operation was recorded.
	Modified time.Time `json:"modified,omitzero"`
	// Backlog counts the operations and lock requests that wait.
	Backlog int `json:"backlog,omitempty"`
	// LockedBy is the orchestration whose critical section holds it.
	LockedBy history.InstanceID `json:"lockedBy,omitempty"`
}

// EntitiesParams is the request of [ListEntities].
type EntitiesParams struct {
	// Prefix is the beginning of the IDs, such as @account@.
	Prefix string `json:"prefix,omitempty"`
	// From selects the entities that were last modified at or after this time.
	From time.Time `json:"modifiedFrom,omitzero"`
	// To selects those that were last modified before this time.
	To time.Time `json:"modifiedTo,omitzero"`
	// Payloads adds the states.
	Payloads bool `json:"payloads,omitempty"`
	// Transient adds entities without a state, such as those that are only locked.
	Transient bool `json:"transient,omitempty"`
	// Limit bounds the length of the page. It is 100 by default, and at most 1000.
	Limit int `json:"limit,omitempty"`
	// Cursor is that of the page before.
	Cursor string `json:"cursor,omitempty"`
}

// EntityList is a page of entities.
type EntityList struct {
	Entities []EntityState `json:"entities,omitempty"`
	// Cursor asks for the next page. It is empty on the last page.
	Cursor string `json:"cursor,omitempty"`
}

// CompletionParams is the request of [CompleteActivity].
type CompletionParams struct {
	// Token is that of the attempt. The call must name its task hub.
	Token  string `json:"token"`
	Result Value  `json:"result,omitzero"`
}

// FailureParams is the request of [FailActivity].
type FailureParams struct {
	// Token is that of the attempt. The call must name its task hub.
	Token   string           `json:"token"`
	Failure *history.Failure `json:"failure"`
}

// Attempt reads the token of an attempt. It must be of the call's task hub, because the caller was admitted to that one.
func (c Call) Attempt(text string) (history.AttemptToken, error) {
	token, err := history.ParseAttemptToken(text)
	if err != nil {
		return token, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if token.Hub != c.Hub {
		return token, fmt.Errorf("%w: the token is of task hub %q; name it in the parameter taskHub", ErrInvalid, token.Hub)
	}
	return token, nil
}

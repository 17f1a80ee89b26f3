package api

import (
	"fmt"
	"reflect"

	"github.com/reprise-run/reprise/history"
)

// The operations that talk to the code of an orchestration. The Go client has faster calls of its own for them.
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

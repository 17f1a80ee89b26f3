package api

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// RaiseRequest sends an external event to an instance.
type RaiseRequest struct {
	Instance InstanceRef
	Run      Run
	Name     string
	Data     history.Payload
	Tags     map[string]string `msgpack:",omitempty"`
	history.Trace
	Identity RequestIdentity
	// RefuseEnded makes the request fail with [ErrEnded] if the instance has ended. Otherwise the
	// event is dropped, and the request succeeds.
	RefuseEnded bool
}

// UpdateRequest asks an orchestrator to do something and to reply. It must have an identity.
type UpdateRequest struct {
	Instance InstanceRef
	Run      Run
	Name     string
	Input    history.Payload
	Tags     map[string]string `msgpack:",omitempty"`
	Identity RequestIdentity
}

// UpdateReply is what the orchestrator replied. A failure has the type
// [history.FailureNoHandler] if the orchestrator does not handle the update, and
// [history.FailureEnded] if the orchestration ended without a reply.
type UpdateReply struct {
	Result  history.Payload
	Failure *history.Failure
	// Refused is set if the update had no effect, and no rewind delivers it.
	Refused bool
	// FreesID is set if the update has not used up its message ID.
	FreesID bool `msgpack:",omitempty"`
}

// SendRequest sends an event or an update to the open run of an instance, or else to a new one.
type SendRequest struct {
	// Start also has the instance, the trace and the identity of the message. Its policy may only replace an
	// instance that has ended. Nil replaces none.
	Start  StartRequest
	Update bool // false: it is an event
	Name   string
	Data   history.Payload
	Tags   map[string]string `msgpack:",omitempty"` // of the message
}

// SendAnswer says which run has got the message. Started is set only for events.
type SendAnswer struct {
	Run   StartAnswer
	Reply UpdateReply
}

// QueryRequest asks an orchestration a question. It changes nothing.
type QueryRequest struct {
	Instance InstanceRef
	Run      Run
	Name     string
	Input    history.Payload
}

// QueryAnswer is the answer of the orchestration's code. Failure is set if it refuses.
type QueryAnswer = contract.QueryAnswer

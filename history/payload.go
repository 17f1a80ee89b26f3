package history

import "reflect"

// Payload is a value that user code gave or gets, encoded by the user's codec (JSON by
// default). Reprise treats it as bytes. A nil Payload is absent, which is not the same as an
// empty one.
type Payload []byte

// MaxPayloadBytes is the largest input, result or message that is accepted.
const MaxPayloadBytes = 32 << 20

// MaxStateBytes is the largest custom status, and the largest state of an entity. Each turn has these besides its
// other payloads.
const MaxStateBytes = 16 << 20

// OldPayloadBytes is the largest payload below the format level [LargePayloadsLevel]. It stays the limit where stored
// histories depend on it: for what an execution sends that has begun there, or that is written in another language.
const OldPayloadBytes = 16 << 20

// LargePayloadsLevel is the format level from which all nodes take payloads of [MaxPayloadBytes].
const LargePayloadsLevel = 8

// PayloadBytes returns how many bytes the payloads of events have, omitted ones included.
func PayloadBytes(events []Event) int {
	n := 0
	for i := range events {
		n += len(PayloadOf(events[i].Body)) + int(events[i].Omitted)
	}
	return n
}

// PayloadOf returns the payload of an event, or nil. The data of failures and reasons are
// not payloads.
func PayloadOf(body Body) Payload {
	if p := payloadField(body); p != nil {
		return *p
	}
	if b, ok := body.(*ExecutionRewound); ok && b.Start != nil {
		return b.Start.Input
	}
	return nil
}

// WithPayload returns the event with a copy of its body that has this payload. An event whose body has no field for
// a payload stays as it is.
func (e Event) WithPayload(p Payload) Event {
	if payloadField(e.Body) == nil {
		return e
	}
	body := newBodies[e.Body.Kind()]()
	reflect.ValueOf(body).Elem().Set(reflect.ValueOf(e.Body).Elem())
	*payloadField(body) = p
	e.Body, e.Omitted = body, 0
	return e
}

// WithoutPayload returns the event with its payload omitted.
func (e Event) WithoutPayload() Event {
	if p := payloadField(e.Body); p != nil && len(*p) > 0 {
		e = e.WithPayload(nil)
		e.Omitted = int32(len(*p))
	}
	return e
}

// IsSent reports whether the code has made the payload of the event, if there is one. A replay makes it again,
// so it needs only the size and a sum, unless its [Note] says Recalled.
func (e Event) IsSent() bool { return e.ID != NoID && e.Body.Kind() != KindLocalTaskRun }

func payloadField(body Body) *Payload {
	switch b := body.(type) {
	case *ExecutionStarted:
		return &b.Input
	case *ExecutionCompleted:
		return &b.Result
	case *TaskScheduled:
		return &b.Input
	case *TaskCompleted:
		return &b.Result
	case *TaskFailed:
		return &b.Progress
	case *LocalTaskRun:
		return &b.Result
	case *SubOrchestrationInstanceCreated:
		return &b.Input
	case *SubOrchestrationInstanceCompleted:
		return &b.Result
	case *EventSent:
		return &b.Input
	case *EventRaised:
		return &b.Input
	case *EntityOperationSignaled:
		return &b.Input
	case *EntityOperationCalled:
		return &b.Input
	case *EntityOperationCompleted:
		return &b.Result
	case *UpdateRequested:
		return &b.Input
	case *UpdateCompleted:
		return &b.Result
	}
	return nil
}

// ValueFilesLevel is the format level from which large values are stored beside the log.
const ValueFilesLevel = 8

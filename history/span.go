package history

import "time"

// Span describes a finished piece of work for tracing: an execution of an orchestration, an
// activity with all its attempts, an operation of an entity, or an external event that an
// orchestration took. Work without a trace has no span.
type Span struct {
	Kind      SpanKind
	Hub       TaskHub
	Instance  InstanceID
	Execution ExecutionID
	Name      string
	Version   string
	// Trace is the span itself, Parent the span that it is a part of. Link is another span
	// that it belongs to, maybe in another trace: for an event, the execution that took it.
	Trace, Parent, Link Trace
	// Began and Ended are times of the partition's clock.
	//
	//   - An execution begins with its first episode, at its scheduled start, or when the
	//     execution before it continued as new.
	//   - An operation begins with the run that is recorded, and ends when that is recorded.
	//   - An event begins when it arrives at the execution, and ends when the code takes it.
	Began, Ended time.Time
	// Status says how the work ended.
	Status Status
	// Failure has only a type and a code. Its message is one of the two, because that of the error may quote a payload.
	Failure *Failure
	// TaskID and Attempts are the ID of an activity and how many attempts it had.
	TaskID   int32
	Attempts int
}

// SpanKind says what a [Span] describes.
type SpanKind string

// The kinds of spans.
const (
	OrchestrationSpan SpanKind = "orchestration"
	ActivitySpan      SpanKind = "activity"
	OperationSpan     SpanKind = "operation"
	EventSpan         SpanKind = "event"
)

package workers

import (
	"encoding/binary"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// This file encodes by hand what nearly every step sends. The protobuf library takes several times as long, because
// it finds the type of an event by reflection. Tests compare the two.

// encoder appends the fields of a protobuf message. Like the library, it leaves out zeros and empty texts.
// It does not check for UTF-8: names and IDs were validated before they were recorded.
type encoder struct{ data []byte }

func (e *encoder) number(field protowire.Number, n int64) {
	if n != 0 {
		e.data = protowire.AppendVarint(protowire.AppendTag(e.data, field, protowire.VarintType), uint64(n))
	}
}

func (e *encoder) text(field protowire.Number, s string) {
	if s != "" {
		e.data = protowire.AppendString(protowire.AppendTag(e.data, field, protowire.BytesType), s)
	}
}

// message appends a nested message, whose fields are written by a function.
func (e *encoder) message(field protowire.Number, fields func()) {
	e.data = append(protowire.AppendTag(e.data, field, protowire.BytesType), 0) // most lengths need one byte
	start := len(e.data)
	fields()
	var room [binary.MaxVarintLen64]byte
	length := protowire.AppendVarint(room[:0], uint64(len(e.data)-start))
	e.data = slices.Replace(e.data, start-1, start, length...)
}

// joined appends a nested message from two encoded parts. Unlike [encoder.message], it never moves them.
func (e *encoder) joined(field protowire.Number, a, b []byte) {
	e.data = protowire.AppendVarint(protowire.AppendTag(e.data, field, protowire.BytesType), uint64(len(a)+len(b)))
	e.data = append(append(e.data, a...), b...)
}

// wrappedText appends a StringValue, unless it is empty.
func (e *encoder) wrappedText(field protowire.Number, s string) {
	if s != "" {
		e.message(field, func() { e.text(1, s) })
	}
}

// payload appends a BytesValue, unless it is empty; see [trimPayload].
func (e *encoder) payload(field protowire.Number, p history.Payload) {
	if len(p) > 0 {
		e.message(field, func() { e.data = protowire.AppendBytes(protowire.AppendTag(e.data, 1, protowire.BytesType), p) })
	}
}

// time appends a Timestamp.
func (e *encoder) time(field protowire.Number, t time.Time) {
	e.message(field, func() {
		e.number(1, t.Unix())
		e.number(2, int64(t.Nanosecond()))
	})
}

// orchestratorRequest appends the fields of an OrchestratorRequest, without its events.
func (e *encoder) orchestratorRequest(key contract.ExecutionKey, w *history.WorkerState) {
	e.text(1, string(key.Instance))
	e.wrappedText(2, string(key.Execution))
	e.message(5, func() { // entityParameters
		e.message(1, func() {}) // entityMessageReorderWindow is zero: messages to entities arrive in order
	})
	if w != nil && w.Span != "" {
		e.message(8, func() { // orchestrationTraceContext
			e.wrappedText(1, w.Span)
			if !w.SpanBegan.IsZero() {
				e.time(2, w.SpanBegan)
			}
		})
	}
}

// property appends an entry to the properties of an OrchestratorRequest.
func (e *encoder) property(name, value string) {
	e.message(7, func() {
		e.text(1, name)
		e.message(2, func() { // stringValue is part of a oneof, so it is sent even if it is empty
			e.data = protowire.AppendString(protowire.AppendTag(e.data, 3, protowire.BytesType), value)
		})
	})
}

// encodesByHand reports whether [encoder.event] can encode an event.
func encodesByHand(event history.Event) bool {
	switch b := event.Body.(type) {
	case history.OrchestratorStarted, *history.TaskCompleted:
		return len(event.Extra) == 0
	case *history.TaskScheduled:
		return len(event.Extra) == 0 && len(b.Tags) == 0 && b.Trace.Parent == ""
	}
	return false
}

// event appends the fields of a HistoryEvent, without those that only Reprise knows.
// actionID is [wire.SDKHistory.ActionID].
func (e *encoder) event(event history.Event, actionID func(decision int32) int32) {
	e.number(1, int64(event.ID))
	e.time(2, event.Time)
	switch b := event.Body.(type) {
	case *history.TaskScheduled:
		e.message(6, func() { // taskScheduled
			e.text(1, b.Name)
			e.wrappedText(2, b.Version)
		})
	case *history.TaskCompleted:
		e.message(7, func() { // taskCompleted
			e.number(1, int64(actionID(b.TaskID)))
			e.payload(2, b.Result)
		})
	case history.OrchestratorStarted:
		e.message(14, func() {}) // orchestratorStarted
	}
}

// activityRequest appends the fields of an ActivityRequest, without its tags and its trace.
func (e *encoder) activityRequest(task *contract.ActivityTask, id int32) {
	e.text(1, task.Name)
	e.wrappedText(2, task.Version)
	e.payload(3, task.Input)
	e.message(4, func() { // orchestrationInstance
		e.text(1, string(task.Attempt.Instance))
		e.wrappedText(2, string(task.Attempt.Execution))
	})
	e.number(5, int64(id))
}

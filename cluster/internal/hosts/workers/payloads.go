package workers

import (
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// unlessEmpty returns a payload for a worker; nil if it is empty. JavaScript and Python send an empty text for
// "nothing", and .NET fails to read that as JSON.
func unlessEmpty(payload []byte) *wrapperspb.BytesValue {
	if len(payload) == 0 {
		return nil
	}
	return wrapperspb.Bytes(payload)
}

// callInput returns the input of a call. If that is too large, the call fails. The history then keeps only as
// much as shows that, cut between two characters.
func callInput(m *wrapperspb.BytesValue) history.Payload {
	input := wire.Payload(m)
	for end := history.OldPayloadBytes + 1; end < len(input); end++ {
		if utf8.RuneStart(input[end]) || end == history.OldPayloadBytes+utf8.UTFMax {
			return input[:end]
		}
	}
	return input
}

// trimPayload removes the payload of an event if it is empty (see [unlessEmpty]), or if a replay does not need it:
// the code computes its inputs and tags again, and SDKs compare only IDs and names. recalled is set for the step of a
// saga, whose undo needs the recorded input. If such a step had none, an empty one tells it from one that was removed.
func trimPayload(m *durabletask.HistoryEvent, recalled bool) {
	dropIfEmpty := func(payload **wrapperspb.BytesValue) {
		if len((*payload).GetValue()) == 0 {
			*payload = nil
		}
	}
	ifRecalled := func(input *wrapperspb.BytesValue) *wrapperspb.BytesValue {
		if !recalled {
			return nil
		}
		return wrapperspb.Bytes(input.GetValue())
	}
	switch t := m.GetEventType().(type) {
	case *durabletask.HistoryEvent_TaskScheduled:
		t.TaskScheduled.Input, t.TaskScheduled.Tags = ifRecalled(t.TaskScheduled.Input), nil
	case *durabletask.HistoryEvent_SubOrchestrationInstanceCreated:
		t.SubOrchestrationInstanceCreated.Input, t.SubOrchestrationInstanceCreated.Tags = ifRecalled(t.SubOrchestrationInstanceCreated.Input), nil
	case *durabletask.HistoryEvent_EntityOperationCalled:
		t.EntityOperationCalled.Input = nil
	case *durabletask.HistoryEvent_EntityOperationSignaled:
		t.EntityOperationSignaled.Input = nil
	case *durabletask.HistoryEvent_EventSent:
		t.EventSent.Input = nil
	case *durabletask.HistoryEvent_TaskFailed:
		t.TaskFailed.Progress = nil // SDKs do not know the field
	case *durabletask.HistoryEvent_ExecutionStarted:
		dropIfEmpty(&t.ExecutionStarted.Input)
	case *durabletask.HistoryEvent_EventRaised:
		dropIfEmpty(&t.EventRaised.Input)
	case *durabletask.HistoryEvent_TaskCompleted:
		dropIfEmpty(&t.TaskCompleted.Result)
	case *durabletask.HistoryEvent_SubOrchestrationInstanceCompleted:
		dropIfEmpty(&t.SubOrchestrationInstanceCompleted.Result)
	case *durabletask.HistoryEvent_EntityOperationCompleted:
		dropIfEmpty(&t.EntityOperationCompleted.Output)
	}
}

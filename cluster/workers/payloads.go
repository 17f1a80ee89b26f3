package workers

import (
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/reprise-run/reprise/api/durabletask"
)

// unlessEmpty returns a payload for a worker; nil if it is empty. JavaScript and Python send an empty text for
// "nothing", and .NET fails to read that as JSON.
func unlessEmpty(payload []byte) *wrapperspb.BytesValue {
	if len(payload) == 0 {
		return nil
	}
	return wrapperspb.Bytes(payload)
}

// dropEmptyPayload does the same to the events whose payload the code reads.
func dropEmptyPayload(m *durabletask.HistoryEvent) {
	drop := func(payload **wrapperspb.BytesValue) { *payload = unlessEmpty((*payload).GetValue()) }
	switch t := m.GetEventType().(type) {
	case *durabletask.HistoryEvent_ExecutionStarted:
		drop(&t.ExecutionStarted.Input)
	case *durabletask.HistoryEvent_EventRaised:
		drop(&t.EventRaised.Input)
	case *durabletask.HistoryEvent_TaskCompleted:
		drop(&t.TaskCompleted.Result)
	case *durabletask.HistoryEvent_SubOrchestrationInstanceCompleted:
		drop(&t.SubOrchestrationInstanceCompleted.Result)
	case *durabletask.HistoryEvent_EntityOperationCompleted:
		drop(&t.EntityOperationCompleted.Output)
	}
}

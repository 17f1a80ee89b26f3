package history

import "fmt"

// Kind numbers the bodies of events. The numbers are stored and never reused.
type Kind uint8

// Numbers below 64 are the field numbers of the events in the Durable Task protocol's
// HistoryEvent. Events from 64 on are Reprise's own. They are never sent to a Durable Task SDK.
const (
	KindExecutionStarted                  Kind = 3
	KindExecutionCompleted                Kind = 4
	KindExecutionTerminated               Kind = 5
	KindTaskScheduled                     Kind = 6
	KindTaskCompleted                     Kind = 7
	KindTaskFailed                        Kind = 8
	KindSubOrchestrationInstanceCreated   Kind = 9
	KindSubOrchestrationInstanceCompleted Kind = 10
	KindSubOrchestrationInstanceFailed    Kind = 11
	KindTimerCreated                      Kind = 12
	KindTimerFired                        Kind = 13
	KindOrchestratorStarted               Kind = 14
	KindEventSent                         Kind = 16
	KindEventRaised                       Kind = 17
	KindContinueAsNew                     Kind = 20 // never recorded: [ExecutionCompleted] says it
	KindExecutionSuspended                Kind = 21
	KindExecutionResumed                  Kind = 22
	KindEntityOperationSignaled           Kind = 23
	KindEntityOperationCalled             Kind = 24
	KindEntityOperationCompleted          Kind = 25
	KindEntityOperationFailed             Kind = 26
	KindEntityLockRequested               Kind = 27
	KindEntityLockGranted                 Kind = 28
	KindEntityUnlockSent                  Kind = 29
	KindExecutionRewound                  Kind = 30

	KindTimerCanceled                    Kind = 64
	KindTaskCanceled                     Kind = 65
	KindSubOrchestrationInstanceCanceled Kind = 66
	KindExecutionCancelRequested         Kind = 67
	KindPatchApplied                     Kind = 68
	KindUpdateRequested                  Kind = 69
	KindUpdateCompleted                  Kind = 70
	KindLocalTaskRun                     Kind = 72
	KindEntityOperationCanceled          Kind = 73
	KindPlaceReleased                    Kind = 74
	KindPlaceRequested                   Kind = 75
	KindPlaceGranted                     Kind = 76
	KindQueueMessage                     Kind = 77 // never recorded
	KindSagaAbove                        Kind = 78 // never recorded
	KindTaskCancelRequested              Kind = 79
	KindSuspendedAbove                   Kind = 80 // never recorded
)

// kindNames are what programs see: "reprise history -o json" prints them as the types of
// events. They are those of the Durable Task protocol where that has the event. A name
// never changes, whatever the Go type is called.
var kindNames = map[Kind]string{
	KindExecutionStarted:                  "ExecutionStarted",
	KindExecutionCompleted:                "ExecutionCompleted",
	KindExecutionTerminated:               "ExecutionTerminated",
	KindTaskScheduled:                     "TaskScheduled",
	KindTaskCompleted:                     "TaskCompleted",
	KindTaskFailed:                        "TaskFailed",
	KindSubOrchestrationInstanceCreated:   "SubOrchestrationInstanceCreated",
	KindSubOrchestrationInstanceCompleted: "SubOrchestrationInstanceCompleted",
	KindSubOrchestrationInstanceFailed:    "SubOrchestrationInstanceFailed",
	KindTimerCreated:                      "TimerCreated",
	KindTimerFired:                        "TimerFired",
	KindOrchestratorStarted:               "OrchestratorStarted",
	KindEventSent:                         "EventSent",
	KindEventRaised:                       "EventRaised",
	KindContinueAsNew:                     "ContinueAsNew",
	KindExecutionSuspended:                "ExecutionSuspended",
	KindExecutionResumed:                  "ExecutionResumed",

	KindEntityOperationSignaled:  "EntityOperationSignaled",
	KindEntityOperationCalled:    "EntityOperationCalled",
	KindEntityOperationCompleted: "EntityOperationCompleted",
	KindEntityOperationFailed:    "EntityOperationFailed",
	KindEntityLockRequested:      "EntityLockRequested",
	KindEntityLockGranted:        "EntityLockGranted",
	KindEntityUnlockSent:         "EntityUnlockSent",
	KindEntityOperationCanceled:  "EntityOperationCanceled",
	KindExecutionRewound:         "ExecutionRewound",

	KindTimerCanceled:                    "TimerCanceled",
	KindTaskCanceled:                     "TaskCanceled",
	KindSubOrchestrationInstanceCanceled: "SubOrchestrationInstanceCanceled",
	KindExecutionCancelRequested:         "ExecutionCancelRequested",
	KindPatchApplied:                     "PatchApplied",
	KindUpdateRequested:                  "UpdateRequested",
	KindUpdateCompleted:                  "UpdateCompleted",
	KindLocalTaskRun:                     "LocalTaskRun",
	KindPlaceReleased:                    "PlaceReleased",
	KindPlaceRequested:                   "PlaceRequested",
	KindPlaceGranted:                     "PlaceGranted",
	KindQueueMessage:                     "QueueMessage",
	KindSagaAbove:                        "SagaAbove",
	KindTaskCancelRequested:              "TaskCancelRequested",
	KindSuspendedAbove:                   "SuspendedAbove",
}

// String returns the name of the kind, which is stable.
func (k Kind) String() string {
	if name, ok := kindNames[k]; ok {
		return name
	}
	return fmt.Sprintf("Kind(%d)", uint8(k))
}

// newBodies make the empty bodies of all kinds that this version knows.
var newBodies = [...]func() Body{
	KindExecutionStarted:                  newBody[ExecutionStarted],
	KindExecutionCompleted:                newBody[ExecutionCompleted],
	KindExecutionTerminated:               newBody[ExecutionTerminated],
	KindTaskScheduled:                     newBody[TaskScheduled],
	KindTaskCompleted:                     newBody[TaskCompleted],
	KindTaskFailed:                        newBody[TaskFailed],
	KindSubOrchestrationInstanceCreated:   newBody[SubOrchestrationInstanceCreated],
	KindSubOrchestrationInstanceCompleted: newBody[SubOrchestrationInstanceCompleted],
	KindSubOrchestrationInstanceFailed:    newBody[SubOrchestrationInstanceFailed],
	KindTimerCreated:                      newBody[TimerCreated],
	KindTimerFired:                        newBody[TimerFired],
	KindOrchestratorStarted:               func() Body { return OrchestratorStarted{} },
	KindEventSent:                         newBody[EventSent],
	KindEventRaised:                       newBody[EventRaised],
	KindExecutionSuspended:                newBody[ExecutionSuspended],
	KindExecutionResumed:                  newBody[ExecutionResumed],
	KindEntityOperationSignaled:           newBody[EntityOperationSignaled],
	KindEntityOperationCalled:             newBody[EntityOperationCalled],
	KindEntityOperationCompleted:          newBody[EntityOperationCompleted],
	KindEntityOperationFailed:             newBody[EntityOperationFailed],
	KindEntityLockRequested:               newBody[EntityLockRequested],
	KindEntityLockGranted:                 newBody[EntityLockGranted],
	KindEntityUnlockSent:                  newBody[EntityUnlockSent],
	KindExecutionRewound:                  newBody[ExecutionRewound],
	KindTimerCanceled:                     newBody[TimerCanceled],
	KindTaskCanceled:                      newBody[TaskCanceled],
	KindSubOrchestrationInstanceCanceled:  newBody[SubOrchestrationInstanceCanceled],
	KindExecutionCancelRequested:          newBody[ExecutionCancelRequested],
	KindPatchApplied:                      newBody[PatchApplied],
	KindUpdateRequested:                   newBody[UpdateRequested],
	KindUpdateCompleted:                   newBody[UpdateCompleted],
	KindLocalTaskRun:                      newBody[LocalTaskRun],
	KindEntityOperationCanceled:           newBody[EntityOperationCanceled],
	KindPlaceReleased:                     newBody[PlaceReleased],
	KindPlaceRequested:                    newBody[PlaceRequested],
	KindPlaceGranted:                      newBody[PlaceGranted],
	KindQueueMessage:                      newBody[QueueMessage],
	KindSagaAbove:                         newBody[SagaAbove],
	KindTaskCancelRequested:               newBody[TaskCancelRequested],
	KindSuspendedAbove:                    newBody[SuspendedAbove],
}

func newBody[T any, P interface {
	*T
	Body
}]() Body {
	return P(new(T))
}

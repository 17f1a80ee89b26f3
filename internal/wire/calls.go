package wire

import (
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
)

const (
	// MaxStreamedCalls limits the calls without an answer on a stream of calls.
	MaxStreamedCalls = 1024
	// MaxStreamedBytes limits a request on such a stream, and a piece of an answer.
	MaxStreamedBytes = 16 << 10
)

// Streamed reports whether a stream of calls can carry the method.
func Streamed(method string) bool {
	switch method {
	case reprisev1.OrchestrationService_ExecuteInstance_FullMethodName,
		reprisev1.QueuedStartService_StartQueued_FullMethodName,
		reprisev1.QueuedStartService_ExecuteQueued_FullMethodName,
		reprisev1.RepriseService_GetInstanceDetail_FullMethodName,
		durabletask.TaskHubSidecarService_StartInstance_FullMethodName,
		durabletask.TaskHubSidecarService_RaiseEvent_FullMethodName,
		durabletask.TaskHubSidecarService_SignalEntity_FullMethodName,
		durabletask.TaskHubSidecarService_GetInstance_FullMethodName,
		durabletask.TaskHubSidecarService_GetEntity_FullMethodName,
		durabletask.TaskHubSidecarService_WaitForInstanceStart_FullMethodName,
		durabletask.TaskHubSidecarService_WaitForInstanceCompletion_FullMethodName:
		return true
	}
	return false
}

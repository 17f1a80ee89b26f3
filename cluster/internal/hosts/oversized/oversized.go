package oversized

import (
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// Fail replaces what an answer says, and keeps what names its item. has says how large it is, and what is allowed.
func Fail(answer proto.Message, has string) {
	failure := func(of, advice string) *durabletask.TaskFailureDetails {
		return &durabletask.TaskFailureDetails{
			ErrorType: history.FailureTooLarge, IsNonRetriable: true, ErrorMessage: "the answer of the " + of + " has " + has + "; " + advice,
		}
	}
	const useReferences = "pass references to large data"
	switch m := answer.(type) {
	case *durabletask.OrchestratorResponse:
		end := &durabletask.CompleteOrchestrationAction{
			OrchestrationStatus: durabletask.OrchestrationStatus_ORCHESTRATION_STATUS_FAILED,
			FailureDetails:      failure("orchestrator", "start fewer calls at a time, and "+useReferences),
		}
		*m = durabletask.OrchestratorResponse{InstanceId: m.GetInstanceId(), CompletionToken: m.GetCompletionToken(), Actions: []*durabletask.OrchestratorAction{
			{Id: history.NoID, OrchestratorActionType: &durabletask.OrchestratorAction_CompleteOrchestration{CompleteOrchestration: end}},
		}}
	case *durabletask.ActivityResponse:
		m.Result, m.FailureDetails = nil, failure("activity", useReferences)
	case *durabletask.EntityBatchResult:
		*m = durabletask.EntityBatchResult{CompletionToken: m.GetCompletionToken(), FailureDetails: failure("entity", useReferences)}
	}
}

// Operations reports whether the answer of an entity comes from [Fail]. Any other failure of a whole batch says that
// the worker could not run it.
func Operations(m *durabletask.EntityBatchResult) bool {
	return m.GetFailureDetails().GetErrorType() == history.FailureTooLarge
}

package server

import (
	"context"

	"google.golang.org/grpc/credentials"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// What the calls of a backup need.
var (
	backsUp     = api.Need{Role: api.RoleBackup, Where: api.Everywhere}
	readsBackup = api.Need{Role: api.RoleBackup, Where: api.Everywhere, Follows: true}
)

// permissions has a row for each method; a test checks that. Without a row, only those who may do
// everything could call the method. The task hub of a call is in its metadata, except that a call about an
// attempt of an activity has it in its token.
var permissions = withOperations(func(op *api.Operation) api.Need { return op.Need }, map[string]api.Need{
	healthgrpc.Health_Check_FullMethodName: api.Everybody,
	healthgrpc.Health_List_FullMethodName:  api.Everybody,
	healthgrpc.Health_Watch_FullMethodName: api.Everybody,

	reprisev1.SignInService_ListIssuers_FullMethodName: api.Everybody,

	reflectionMethod:      api.AnyCaller,
	alphaReflectionMethod: api.AnyCaller,

	durabletask.TaskHubSidecarService_Hello_FullMethodName:                     api.AnyCaller,
	durabletask.TaskHubSidecarService_StartInstance_FullMethodName:             api.Operator,
	durabletask.TaskHubSidecarService_GetInstance_FullMethodName:               api.Reader,
	durabletask.TaskHubSidecarService_WaitForInstanceStart_FullMethodName:      api.Reader,
	durabletask.TaskHubSidecarService_WaitForInstanceCompletion_FullMethodName: api.Reader,
	durabletask.TaskHubSidecarService_RaiseEvent_FullMethodName:                api.Operator,
	durabletask.TaskHubSidecarService_TerminateInstance_FullMethodName:         api.Operator,
	durabletask.TaskHubSidecarService_SuspendInstance_FullMethodName:           api.Operator,
	durabletask.TaskHubSidecarService_ResumeInstance_FullMethodName:            api.Operator,
	durabletask.TaskHubSidecarService_RewindInstance_FullMethodName:            api.Operator,
	durabletask.TaskHubSidecarService_RestartInstance_FullMethodName:           api.Operator,
	durabletask.TaskHubSidecarService_QueryInstances_FullMethodName:            api.Reader,
	durabletask.TaskHubSidecarService_ListInstanceIds_FullMethodName:           api.Reader,
	durabletask.TaskHubSidecarService_PurgeInstances_FullMethodName:            api.Admin,
	durabletask.TaskHubSidecarService_StreamInstanceHistory_FullMethodName:     api.Reader,
	durabletask.TaskHubSidecarService_SignalEntity_FullMethodName:              api.Operator,
	durabletask.TaskHubSidecarService_GetEntity_FullMethodName:                 api.Reader,
	durabletask.TaskHubSidecarService_QueryEntities_FullMethodName:             api.Reader,
	durabletask.TaskHubSidecarService_CleanEntityStorage_FullMethodName:        api.Operator,

	durabletask.TaskHubSidecarService_SkipGracefulOrchestrationTerminations_FullMethodName: api.Operator,
	durabletask.TaskHubSidecarService_CreateTaskHub_FullMethodName:                         api.Admin,
	durabletask.TaskHubSidecarService_DeleteTaskHub_FullMethodName:                         api.Admin,

	durabletask.TaskHubSidecarService_GetWorkItems_FullMethodName:                    api.Worker,
	durabletask.TaskHubSidecarService_CompleteOrchestratorTask_FullMethodName:        api.Answerer,
	durabletask.TaskHubSidecarService_CompleteActivityTask_FullMethodName:            api.Answerer,
	durabletask.TaskHubSidecarService_CompleteEntityTask_FullMethodName:              api.Answerer,
	durabletask.TaskHubSidecarService_AbandonTaskOrchestratorWorkItem_FullMethodName: api.Answerer,
	durabletask.TaskHubSidecarService_AbandonTaskActivityWorkItem_FullMethodName:     api.Answerer,
	durabletask.TaskHubSidecarService_AbandonTaskEntityWorkItem_FullMethodName:       api.Answerer,

	reprisev1.OrchestrationService_ExecuteInstance_FullMethodName: api.Operator,
	reprisev1.OrchestrationService_QueryInstance_FullMethodName:   api.Reader,
	reprisev1.OrchestrationService_UpdateInstance_FullMethodName:  api.Operator,
	reprisev1.OrchestrationService_WatchInstance_FullMethodName:   api.Reader,
	reprisev1.CancelService_CancelInstance_FullMethodName:         api.Operator,

	reprisev1.QueuedStartService_StartQueued_FullMethodName:   api.Operator,
	reprisev1.QueuedStartService_ExecuteQueued_FullMethodName: api.Operator,

	reprisev1.WhyService_Why_FullMethodName:             api.Reader,
	reprisev1.ListService_ListInstances_FullMethodName:  api.Reader,
	reprisev1.ListService_CountInstances_FullMethodName: api.Reader,

	reprisev1.WorkerService_Work_FullMethodName: api.Worker,

	reprisev1.ActivityService_CompleteActivity_FullMethodName:    api.Worker,
	reprisev1.ActivityService_FailActivity_FullMethodName:        api.Worker,
	reprisev1.ActivityService_HeartbeatActivity_FullMethodName:   api.Answerer,
	reprisev1.ActivityService_WriteActivityStream_FullMethodName: api.Answerer,

	reprisev1.EntityService_CallEntity_FullMethodName: api.Operator,

	reprisev1.CallService_StreamCalls_FullMethodName: api.AnyCaller, // each call on it is checked, too

	reprisev1.RepriseService_GetRoutes_FullMethodName:         api.AnyCaller,
	reprisev1.RepriseService_GetInstanceDetail_FullMethodName: api.Reader,
	reprisev1.RepriseService_StreamHistory_FullMethodName:     api.Reader,
	reprisev1.CreateService_CreateCluster_FullMethodName:      api.AdminOfAll,
	reprisev1.RepriseService_DescribeCluster_FullMethodName:   api.ReaderOfAny,
	reprisev1.NewsService_WatchChanges_FullMethodName:         api.ReaderOfAny,
	reprisev1.RepriseService_SafeToStop_FullMethodName:        api.ReaderOfAny,
	reprisev1.RepriseService_UpgradeCluster_FullMethodName:    api.AdminOfAll,

	reprisev1.ScheduleService_CreateSchedule_FullMethodName: api.Operator,
	reprisev1.ScheduleService_GetSchedule_FullMethodName:    api.Reader,
	reprisev1.ScheduleService_ListSchedules_FullMethodName:  api.Reader,

	reprisev1.QueueService_DeclareQueue_FullMethodName: api.Worker, // its code can do the same by starting a child

	reprisev1.StreamService_ReadStream_FullMethodName:  api.Reader,
	reprisev1.StreamService_ListStreams_FullMethodName: api.Reader,

	reprisev1.ReceiptService_StartWithReceipt_FullMethodName:  api.Operator,
	reprisev1.ReceiptService_RaiseWithReceipt_FullMethodName:  api.Operator,
	reprisev1.ReceiptService_SignalWithReceipt_FullMethodName: api.Operator,

	reprisev1.MessageService_SendMessage_FullMethodName: api.Operator,
	reprisev1.MessageService_SendUpdate_FullMethodName:  api.Operator,

	reprisev1.BackupService_BeginBackup_FullMethodName: backsUp,
	reprisev1.BackupService_ReadBackup_FullMethodName:  readsBackup,
	reprisev1.BackupService_EndBackup_FullMethodName:   backsUp,
})

// callOf describes a call for the access control. The request is nil if it has not been read yet.
func (s *Server) callOf(ctx context.Context, method string, req any) access.Call {
	if s.access == nil {
		return access.Call{Method: method, Long: waits[method]}
	}
	need, ok := permissions[method]
	if !ok {
		need = api.AdminOfAll
	}
	if r, ok := req.(*operationRequest); ok {
		need = r.op.NeedFor(r.value)
	}
	if stream, ok := req.(*durabletask.StreamInstanceHistoryRequest); ok && stream.GetForWorkItemProcessing() {
		need = api.Answerer
	}
	c := access.Call{Method: method, Needs: need, Long: waits[method], Credentials: s.credentialsOf(ctx)}
	if c.Long {
		c.About = subjectOf(req, nil)
	}
	if c.Needs.Where != api.InHub {
		c.TaskHub = changedHub(req)
		return c
	}
	hub, err := taskHub(ctx)
	if attempt, ok := req.(interface{ GetToken() string }); ok {
		var token history.AttemptToken
		token, err = history.ParseAttemptToken(attempt.GetToken())
		hub = token.Hub
	}
	if err != nil { // the service refuses it, and says why
		c.Needs.Where = api.Somewhere
	}
	c.TaskHub = string(hub)
	return c
}

type credentialsKey struct{}

// withCredentials returns a context that remembers what the caller shows, because that is needed several times.
func withCredentials(ctx context.Context) context.Context {
	return context.WithValue(ctx, credentialsKey{}, callerCredentials(ctx))
}

// callerCredentials returns what the caller shows.
func callerCredentials(ctx context.Context) access.Credentials {
	c, ok := ctx.Value(credentialsKey{}).(access.Credentials)
	if ok {
		return c
	}
	c.Token = access.BearerToken(first(ctx, "authorization"))
	if from, ok := peer.FromContext(ctx); ok {
		c.Address = from.Addr.String()
		if t, ok := from.AuthInfo.(credentials.TLSInfo); ok && len(t.State.VerifiedChains) > 0 {
			c.Certificate = t.State.VerifiedChains[0][0]
		}
	}
	return c
}

// credentialsOf is [callerCredentials] with what the server knows about its port.
func (s *Server) credentialsOf(ctx context.Context) access.Credentials {
	c := callerCredentials(ctx)
	c.Local, c.Private = !s.beyond.Load(), s.private
	return c
}

// changedHub returns the task hub whose settings a call changes, for the audit log.
func changedHub(req any) string {
	if r, ok := req.(*operationRequest); ok {
		return api.SubjectOf(r.value).TaskHub
	}
	return ""
}

// subjectOf returns what a call is about, for the audit log. The node may have made the ID of a new
// instance, which is then in the answer.
func subjectOf(req, answer any) (about api.Subject) {
	if r, ok := req.(*operationRequest); ok && r.err == nil {
		a, _ := answer.(operationAnswer)
		return api.Audited(r.value, a.value)
	}
	switch m := req.(type) {
	case *reprisev1.DeclareQueueRequest:
		return api.Audited(queueDeclaration06(m), nil)
	case *reprisev1.CreateScheduleRequest:
		return api.Subject{Schedule: m.GetSpec().GetName()}
	case *durabletask.RewindInstanceRequest:
		about.Change = rewindways.Choices(history.Undone(m.GetUndone()), nil)
	}
	for _, m := range []any{answer, req} {
		switch m := m.(type) {
		case interface{ GetInstanceId() string }:
			about.Instance = m.GetInstanceId()
		case *reprisev1.SendMessageRequest:
			about.Instance = receiverOf(m)
		case *reprisev1.ExecuteInstanceRequest:
			about.Instance = m.GetStart().GetInstanceId()
		case *reprisev1.ExecuteInstanceResponse:
			about.Instance = m.GetState().GetInstanceId()
		case interface{ GetToken() string }:
			token, _ := history.ParseAttemptToken(m.GetToken()) // an invalid one is about nothing
			about.Instance = string(token.Instance)
		}
		if about.Instance != "" {
			break
		}
	}
	return about
}

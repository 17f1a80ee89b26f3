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

// What calls need. The task hub of a call is in its metadata, except that a call about an attempt of
// an activity has it in its token.
var (
	public     = access.Need{Where: access.Public}
	anyCaller  = access.Need{Where: access.Somewhere}
	reader     = access.Need{Role: access.Read}
	worker     = access.Need{Role: access.Work}
	operator   = access.Need{Role: access.Operate}
	admin      = access.Need{Role: access.Administer}
	readsNodes = access.Need{Role: access.Read, Where: access.Somewhere}
	adminOfAll = access.Need{Role: access.Administer, Where: access.Everywhere}
	backsUp    = access.Need{Role: access.Backup, Where: access.Everywhere}

	answers     = access.Need{Role: access.Work, Follows: true}
	readsBackup = access.Need{Role: access.Backup, Where: access.Everywhere, Follows: true}
)

// permissions has a row for each method; a test checks that. Without a row, only those who may do
// everything could call the method.
var permissions = withOperations(func(op *api.Operation) api.Need { return op.Need }, map[string]access.Need{
	healthgrpc.Health_Check_FullMethodName: public,
	healthgrpc.Health_List_FullMethodName:  public,
	healthgrpc.Health_Watch_FullMethodName: public,

	reprisev1.SignInService_ListIssuers_FullMethodName: public,

	reflectionMethod:      anyCaller,
	alphaReflectionMethod: anyCaller,

	durabletask.TaskHubSidecarService_Hello_FullMethodName:                     anyCaller,
	durabletask.TaskHubSidecarService_StartInstance_FullMethodName:             operator,
	durabletask.TaskHubSidecarService_GetInstance_FullMethodName:               reader,
	durabletask.TaskHubSidecarService_WaitForInstanceStart_FullMethodName:      reader,
	durabletask.TaskHubSidecarService_WaitForInstanceCompletion_FullMethodName: reader,
	durabletask.TaskHubSidecarService_RaiseEvent_FullMethodName:                operator,
	durabletask.TaskHubSidecarService_TerminateInstance_FullMethodName:         operator,
	durabletask.TaskHubSidecarService_SuspendInstance_FullMethodName:           operator,
	durabletask.TaskHubSidecarService_ResumeInstance_FullMethodName:            operator,
	durabletask.TaskHubSidecarService_RewindInstance_FullMethodName:            operator,
	durabletask.TaskHubSidecarService_RestartInstance_FullMethodName:           operator,
	durabletask.TaskHubSidecarService_QueryInstances_FullMethodName:            reader,
	durabletask.TaskHubSidecarService_ListInstanceIds_FullMethodName:           reader,
	durabletask.TaskHubSidecarService_PurgeInstances_FullMethodName:            admin,
	durabletask.TaskHubSidecarService_StreamInstanceHistory_FullMethodName:     reader,
	durabletask.TaskHubSidecarService_SignalEntity_FullMethodName:              operator,
	durabletask.TaskHubSidecarService_GetEntity_FullMethodName:                 reader,
	durabletask.TaskHubSidecarService_QueryEntities_FullMethodName:             reader,
	durabletask.TaskHubSidecarService_CleanEntityStorage_FullMethodName:        operator,

	durabletask.TaskHubSidecarService_SkipGracefulOrchestrationTerminations_FullMethodName: operator,
	durabletask.TaskHubSidecarService_CreateTaskHub_FullMethodName:                         admin,
	durabletask.TaskHubSidecarService_DeleteTaskHub_FullMethodName:                         admin,

	durabletask.TaskHubSidecarService_GetWorkItems_FullMethodName:                    worker,
	durabletask.TaskHubSidecarService_CompleteOrchestratorTask_FullMethodName:        answers,
	durabletask.TaskHubSidecarService_CompleteActivityTask_FullMethodName:            answers,
	durabletask.TaskHubSidecarService_CompleteEntityTask_FullMethodName:              answers,
	durabletask.TaskHubSidecarService_AbandonTaskOrchestratorWorkItem_FullMethodName: answers,
	durabletask.TaskHubSidecarService_AbandonTaskActivityWorkItem_FullMethodName:     answers,
	durabletask.TaskHubSidecarService_AbandonTaskEntityWorkItem_FullMethodName:       answers,

	reprisev1.OrchestrationService_ExecuteInstance_FullMethodName: operator,
	reprisev1.OrchestrationService_QueryInstance_FullMethodName:   reader,
	reprisev1.OrchestrationService_UpdateInstance_FullMethodName:  operator,
	reprisev1.OrchestrationService_WatchInstance_FullMethodName:   reader,
	reprisev1.CancelService_CancelInstance_FullMethodName:         operator,

	reprisev1.QueuedStartService_StartQueued_FullMethodName:   operator,
	reprisev1.QueuedStartService_ExecuteQueued_FullMethodName: operator,

	reprisev1.WhyService_Why_FullMethodName:             reader,
	reprisev1.ListService_ListInstances_FullMethodName:  reader,
	reprisev1.ListService_CountInstances_FullMethodName: reader,

	reprisev1.WorkerService_Work_FullMethodName: worker,

	reprisev1.ActivityService_CompleteActivity_FullMethodName:    worker,
	reprisev1.ActivityService_FailActivity_FullMethodName:        worker,
	reprisev1.ActivityService_HeartbeatActivity_FullMethodName:   answers,
	reprisev1.ActivityService_WriteActivityStream_FullMethodName: answers,

	reprisev1.EntityService_CallEntity_FullMethodName: operator,

	reprisev1.CallService_StreamCalls_FullMethodName: anyCaller, // each call on it is checked, too

	reprisev1.RepriseService_GetRoutes_FullMethodName:         anyCaller,
	reprisev1.RepriseService_GetInstanceDetail_FullMethodName: reader,
	reprisev1.RepriseService_StreamHistory_FullMethodName:     reader,
	reprisev1.CreateService_CreateCluster_FullMethodName:      adminOfAll,
	reprisev1.RepriseService_DescribeCluster_FullMethodName:   readsNodes,
	reprisev1.NewsService_WatchChanges_FullMethodName:         readsNodes,
	reprisev1.RepriseService_SafeToStop_FullMethodName:        readsNodes,
	reprisev1.RepriseService_UpgradeCluster_FullMethodName:    adminOfAll,

	reprisev1.ScheduleService_CreateSchedule_FullMethodName: operator,
	reprisev1.ScheduleService_GetSchedule_FullMethodName:    reader,
	reprisev1.ScheduleService_ListSchedules_FullMethodName:  reader,

	reprisev1.QueueService_DeclareQueue_FullMethodName: worker, // its code can do the same by starting a child

	reprisev1.StreamService_ReadStream_FullMethodName:  reader,
	reprisev1.StreamService_ListStreams_FullMethodName: reader,

	reprisev1.ReceiptService_StartWithReceipt_FullMethodName:  operator,
	reprisev1.ReceiptService_RaiseWithReceipt_FullMethodName:  operator,
	reprisev1.ReceiptService_SignalWithReceipt_FullMethodName: operator,

	reprisev1.MessageService_SendMessage_FullMethodName: operator,
	reprisev1.MessageService_SendUpdate_FullMethodName:  operator,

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
		need = adminOfAll
	}
	if r, ok := req.(*operationRequest); ok {
		need = r.op.NeedFor(r.value)
	}
	if stream, ok := req.(*durabletask.StreamInstanceHistoryRequest); ok && stream.GetForWorkItemProcessing() {
		need = answers
	}
	c := access.Call{Method: method, Needs: need, Long: waits[method], Credentials: s.credentialsOf(ctx)}
	if c.Long {
		c.About = subjectOf(req, nil)
	}
	if c.Needs.Where != access.InHub {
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
		c.Needs.Where = access.Somewhere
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
func subjectOf(req, answer any) (about access.Subject) {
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

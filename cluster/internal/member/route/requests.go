package route

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/timeline"
)

// The requests about one instance or entity. Nodes of two releases talk to each other, so a method never changes.
var (
	Start = declare(request[api.StartRequest, api.StartAnswer]{
		method:   "instance/start",
		instance: func(q api.StartRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.StartRequest) *api.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Start,

		refusedWhole: true,
		refusedAs: func(q api.StartRequest) string {
			if q.ScheduledStart.After(time.Now()) { // a backlog does not refuse it
				return ""
			}
			return q.Name
		},
	})
	Execute = declare(request[api.StartRequest, api.Instance]{
		method:   "instance/execute",
		instance: func(q api.StartRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.StartRequest) *api.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Execute,
	})
	Send = declare(request[api.SendRequest, api.SendAnswer]{
		method:   "instance/send",
		instance: func(q api.SendRequest) api.InstanceRef { return q.Start.Instance },
		identity: func(q *api.SendRequest) *api.RequestIdentity { return &q.Start.Identity },
		call:     (*leader.Leader).Send,
	})
	// SendUpdate must come with an identity, like Call.
	SendUpdate = declare(request[api.SendRequest, api.SendAnswer]{
		method:   "instance/send-update",
		instance: func(q api.SendRequest) api.InstanceRef { return q.Start.Instance },
		call:     (*leader.Leader).Send,
	})
	Terminate = declare(request[api.TerminateRequest, struct{}]{
		method:   "instance/terminate",
		instance: func(q api.TerminateRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.TerminateRequest) *api.RequestIdentity { return &q.Identity },
		call: noAnswer(func(l *leader.Leader, ctx context.Context, q api.TerminateRequest) error {
			_, err := l.Terminate(ctx, q)
			return err
		}),
	})
	TerminateRun = declare(request[api.TerminateRequest, api.Run]{
		method:   "instance/terminate-run",
		instance: func(q api.TerminateRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.TerminateRequest) *api.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Terminate,
	})
	Raise = declare(request[api.RaiseRequest, struct{}]{
		method:   "instance/raise",
		instance: func(q api.RaiseRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.RaiseRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Raise),
	})
	Status = declareUnstored(request[api.StatusRequest, api.Instance]{
		method:   "instance/status",
		instance: func(q api.StatusRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Status,
	})
	Wait = declareUnstored(request[api.WaitRequest, api.Instance]{
		method:   "instance/wait",
		instance: func(q api.WaitRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Wait,
	})
	History = declareUnstored(request[api.HistoryRequest, api.HistoryPage]{
		method:   "instance/history",
		instance: func(q api.HistoryRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).History,
	})
	Cancel = declare(request[api.CancelRequest, struct{}]{
		method:   "instance/cancel",
		instance: func(q api.CancelRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.CancelRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Cancel),
	})
	Watch = declareUnstored(request[api.WatchRequest, api.WatchAnswer]{
		method:   "instance/watch",
		instance: func(q api.WatchRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Watch,
	})
	Update = declare(request[api.UpdateRequest, api.UpdateReply]{
		method:   "instance/update",
		instance: func(q api.UpdateRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Update,
	})
	Query = declareUnstored(request[api.QueryRequest, api.QueryAnswer]{
		method:   "instance/query",
		instance: func(q api.QueryRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Query,
	})
	Signal = declare(request[api.SignalRequest, struct{}]{
		method:   "entity/signal",
		instance: func(q api.SignalRequest) api.InstanceRef { return q.Entity },
		identity: func(q *api.SignalRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Signal),

		refusedWhole: true,
	})
	// Call must come with an identity: [Request.Await] would give each repetition a new one.
	Call = declare(request[api.CallRequest, history.OperationResult]{
		method:   "entity/call",
		instance: func(q api.CallRequest) api.InstanceRef { return q.Entity },
		call:     (*leader.Leader).Call,
	})
	Dismiss = declare(request[api.DismissRequest, struct{}]{
		method:   "entity/dismiss",
		instance: func(q api.DismissRequest) api.InstanceRef { return q.Entity },
		call:     noAnswer((*leader.Leader).DismissFailedSignals),
	})
	Entity = declareUnstored(request[api.EntityStatusRequest, api.Entity]{
		method:   "entity/status",
		instance: func(q api.EntityStatusRequest) api.InstanceRef { return q.Entity },
		call:     (*leader.Leader).Entity,
	})
	Complete = declare(request[api.CompleteRequest, struct{}]{
		method:   "activity/complete",
		instance: func(q api.CompleteRequest) api.InstanceRef { return tokenRef(q.Token) },
		identity: func(q *api.CompleteRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).CompleteByToken),
	})
	Heartbeat = declare(request[api.HeartbeatRequest, struct{}]{
		method:   "activity/heartbeat",
		instance: func(q api.HeartbeatRequest) api.InstanceRef { return tokenRef(q.Token) },
		call:     noAnswer((*leader.Leader).HeartbeatByToken),
	})
	Write = declare(request[api.WriteRequest, struct{}]{
		method:   "activity/write",
		instance: func(q api.WriteRequest) api.InstanceRef { return tokenRef(q.Token) },
		call:     noAnswer((*leader.Leader).WriteByToken),
	})
	Suspend = declare(request[api.SuspendRequest, struct{}]{
		method:   "instance/suspend",
		instance: func(q api.SuspendRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.SuspendRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Suspend),
	})
	Resume = declare(request[api.ResumeRequest, struct{}]{
		method:   "instance/resume",
		instance: func(q api.ResumeRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.ResumeRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Resume),
	})
	Origin = declareUnstored(request[api.OriginRequest, api.StartRequest]{
		method:   "instance/origin",
		instance: func(q api.OriginRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Origin,
	})
	Rewind = declare(request[api.RewindRequest, struct{}]{
		method:   "instance/rewind",
		instance: func(q api.RewindRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.RewindRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Rewind),
	})
	Purge = declareUnstored(request[api.PurgeRequest, int64]{
		method:   "instance/purge",
		instance: func(q api.PurgeRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.PurgeRequest) *api.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Purge,
	})
	Fork = declare(request[api.ForkRequest, api.StartAnswer]{
		method:   "instance/fork",
		instance: func(q api.ForkRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.ForkRequest) *api.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Fork,

		refusedWhole: true,
	})
	Forecast = declareUnstored(request[api.ForecastRequest, api.Forecast]{
		method:   "instance/forecast",
		instance: func(q api.ForecastRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Forecast,
	})
	Timeline = declareUnstored(request[api.TimelineRequest, timeline.Timeline]{
		method:   "instance/timeline",
		instance: func(q api.TimelineRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Timeline,
	})
	Lines = declareUnstored(request[api.LinesRequest, timeline.Lines]{
		method:   "instance/lines",
		instance: func(q api.LinesRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).HistoryLines,
	})
	SentStarts = declareUnstored(request[api.SentStartsRequest, api.SentStartsAnswer]{
		method:   "instance/sent-starts",
		instance: func(q api.SentStartsRequest) api.InstanceRef { return q.Instance },
		call:     (*leader.Leader).SentStarts,
	})
	EntityDetail = declareUnstored(request[api.InstanceRef, history.EntityDetail]{
		method:   "entity/detail",
		instance: func(ref api.InstanceRef) api.InstanceRef { return ref },
		call:     (*leader.Leader).DescribeEntity,
	})
	RetryNow = declare(request[api.RetryNowRequest, struct{}]{
		method:   "activity/retry",
		instance: func(q api.RetryNowRequest) api.InstanceRef { return q.Activity.Instance },
		identity: func(q *api.RetryNowRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).RetryNow),
	})
	LetFail = declare(request[api.LetFailRequest, struct{}]{
		method:   "instance/let-fail",
		instance: func(q api.LetFailRequest) api.InstanceRef { return q.Instance },
		identity: func(q *api.LetFailRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).LetFail),
	})
	Resolve = declare(request[api.ResolveRequest, struct{}]{
		method:   "activity/resolve",
		instance: func(q api.ResolveRequest) api.InstanceRef { return q.Activity.Instance },
		identity: func(q *api.ResolveRequest) *api.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Resolve),
	})
)

// The requests about a whole partition.
var (
	Instances = declareReading(reading[api.InstancesRequest, api.InstancesPage]{
		method:    "instance/list",
		partition: func(q api.InstancesRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Instances,
	})
	Count = declareReading(reading[api.CountRequest, api.CountAnswer]{
		method:    "instance/count",
		partition: func(q api.CountRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).CountInstances,
	})
	Ended = declareReading(reading[api.EndedRequest, api.EndedPage]{
		method:    "instance/ended",
		partition: func(q api.EndedRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).EndedInstances,
	})
	Entities = declareReading(reading[api.EntitiesRequest, api.EntitiesPage]{
		method:    "entity/list",
		partition: func(q api.EntitiesRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Entities,
	})
	FailedSignals = declareReading(reading[api.FailedSignalsRequest, api.FailedSignalsPage]{
		method:    "entity/failed-signals",
		partition: func(q api.FailedSignalsRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).FailedSignals,
	})
	Findings = declareReading(reading[api.SampleRequest, partition.Findings]{
		method:    "instance/findings",
		partition: func(q api.SampleRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Findings,
	})
	CodeInUse = declareReading(reading[api.SampleRequest, api.CodeAnswer]{
		method:    "instance/code-in-use",
		partition: func(q api.SampleRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).CodeInUse,
	})
	ReleaseRuns = declareReading(reading[api.ReleasesRequest, partition.ReleaseRuns]{
		method:    "instance/release-runs",
		partition: func(q api.ReleasesRequest) uint32 { return q.Sample.Partition },
		call:      (*leader.Leader).ReleaseRuns,
	})
	HubCounts = declareReading(reading[api.HubCountsRequest, map[history.TaskHub]api.HubCount]{
		method:    "hub/count",
		partition: func(q api.HubCountsRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).HubCounts,
	})
	// FollowFreeze changes a partition, but may be repeated like a read.
	FollowFreeze = declareReading(reading[api.FreezeRequest, api.FreezeAnswer]{
		method:    "partition/freeze",
		partition: func(q api.FreezeRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).FollowFreeze,
	})
	// EmptySome changes a partition, but may be repeated like a read.
	EmptySome = declareReading(reading[api.EmptyRequest, int64]{
		method:    "hub/empty",
		partition: func(q api.EmptyRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).EmptySome,
	})
)

// noAnswer adapts a method of the leader that returns only an error.
func noAnswer[Q any](call func(*leader.Leader, context.Context, Q) error) func(*leader.Leader, context.Context, Q) (struct{}, error) {
	return func(l *leader.Leader, ctx context.Context, q Q) (struct{}, error) { return struct{}{}, call(l, ctx, q) }
}

func tokenRef(t history.AttemptToken) api.InstanceRef {
	return api.InstanceRef{Hub: t.Hub, ID: t.Instance}
}

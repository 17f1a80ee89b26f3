package route

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/timeline"
)

// The requests about one instance or entity. Nodes of two releases talk to each other, so a method never changes.
var (
	Start = declare(request[leader.StartRequest, leader.StartAnswer]{
		method:   "instance/start",
		instance: func(q leader.StartRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.StartRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Start,

		refusedWhole: true,
		refusedAs: func(q leader.StartRequest) string {
			if q.ScheduledStart.After(time.Now()) { // a backlog does not refuse it
				return ""
			}
			return q.Name
		},
	})
	Execute = declare(request[leader.StartRequest, leader.Instance]{
		method:   "instance/execute",
		instance: func(q leader.StartRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.StartRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Execute,
	})
	Send = declare(request[leader.SendRequest, leader.SendAnswer]{
		method:   "instance/send",
		instance: func(q leader.SendRequest) leader.InstanceRef { return q.Start.Instance },
		identity: func(q *leader.SendRequest) *leader.RequestIdentity { return &q.Start.Identity },
		call:     (*leader.Leader).Send,
	})
	// SendUpdate must come with an identity, like Call.
	SendUpdate = declare(request[leader.SendRequest, leader.SendAnswer]{
		method:   "instance/send-update",
		instance: func(q leader.SendRequest) leader.InstanceRef { return q.Start.Instance },
		call:     (*leader.Leader).Send,
	})
	Terminate = declare(request[leader.TerminateRequest, struct{}]{
		method:   "instance/terminate",
		instance: func(q leader.TerminateRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.TerminateRequest) *leader.RequestIdentity { return &q.Identity },
		call: noAnswer(func(l *leader.Leader, ctx context.Context, q leader.TerminateRequest) error {
			_, err := l.Terminate(ctx, q)
			return err
		}),
	})
	TerminateRun = declare(request[leader.TerminateRequest, leader.Run]{
		method:   "instance/terminate-run",
		instance: func(q leader.TerminateRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.TerminateRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Terminate,
	})
	Raise = declare(request[leader.RaiseRequest, struct{}]{
		method:   "instance/raise",
		instance: func(q leader.RaiseRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.RaiseRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Raise),
	})
	Status = declare(request[leader.StatusRequest, leader.Instance]{
		method:   "instance/status",
		instance: func(q leader.StatusRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Status,
	})
	Wait = declare(request[leader.WaitRequest, leader.Instance]{
		method:   "instance/wait",
		instance: func(q leader.WaitRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Wait,
	})
	History = declare(request[leader.HistoryRequest, leader.HistoryPage]{
		method:   "instance/history",
		instance: func(q leader.HistoryRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).History,
	})
	Cancel = declare(request[leader.CancelRequest, struct{}]{
		method:   "instance/cancel",
		instance: func(q leader.CancelRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.CancelRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Cancel),
	})
	Watch = declare(request[leader.WatchRequest, leader.WatchAnswer]{
		method:   "instance/watch",
		instance: func(q leader.WatchRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Watch,
	})
	Update = declare(request[leader.UpdateRequest, leader.UpdateReply]{
		method:   "instance/update",
		instance: func(q leader.UpdateRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Update,
	})
	Query = declare(request[leader.QueryRequest, leader.QueryAnswer]{
		method:   "instance/query",
		instance: func(q leader.QueryRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Query,
	})
	Signal = declare(request[leader.SignalRequest, struct{}]{
		method:   "entity/signal",
		instance: func(q leader.SignalRequest) leader.InstanceRef { return q.Entity },
		identity: func(q *leader.SignalRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Signal),

		refusedWhole: true,
	})
	// Call must come with an identity: [Request.Await] would give each repetition a new one.
	Call = declare(request[leader.CallRequest, history.OperationResult]{
		method:   "entity/call",
		instance: func(q leader.CallRequest) leader.InstanceRef { return q.Entity },
		call:     (*leader.Leader).Call,
	})
	Dismiss = declare(request[leader.DismissRequest, struct{}]{
		method:   "entity/dismiss",
		instance: func(q leader.DismissRequest) leader.InstanceRef { return q.Entity },
		call:     noAnswer((*leader.Leader).DismissFailedSignals),
	})
	Entity = declare(request[leader.EntityStatusRequest, leader.Entity]{
		method:   "entity/status",
		instance: func(q leader.EntityStatusRequest) leader.InstanceRef { return q.Entity },
		call:     (*leader.Leader).Entity,
	})
	Complete = declare(request[leader.CompleteRequest, struct{}]{
		method:   "activity/complete",
		instance: func(q leader.CompleteRequest) leader.InstanceRef { return tokenRef(q.Token) },
		identity: func(q *leader.CompleteRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).CompleteByToken),
	})
	Heartbeat = declare(request[leader.HeartbeatRequest, struct{}]{
		method:   "activity/heartbeat",
		instance: func(q leader.HeartbeatRequest) leader.InstanceRef { return tokenRef(q.Token) },
		call:     noAnswer((*leader.Leader).HeartbeatByToken),
	})
	Write = declare(request[leader.WriteRequest, struct{}]{
		method:   "activity/write",
		instance: func(q leader.WriteRequest) leader.InstanceRef { return tokenRef(q.Token) },
		call:     noAnswer((*leader.Leader).WriteByToken),
	})
	Suspend = declare(request[leader.SuspendRequest, struct{}]{
		method:   "instance/suspend",
		instance: func(q leader.SuspendRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.SuspendRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Suspend),
	})
	Resume = declare(request[leader.ResumeRequest, struct{}]{
		method:   "instance/resume",
		instance: func(q leader.ResumeRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.ResumeRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Resume),
	})
	Origin = declare(request[leader.OriginRequest, leader.StartRequest]{
		method:   "instance/origin",
		instance: func(q leader.OriginRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Origin,
	})
	Rewind = declare(request[leader.RewindRequest, struct{}]{
		method:   "instance/rewind",
		instance: func(q leader.RewindRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.RewindRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Rewind),
	})
	Purge = declare(request[leader.PurgeRequest, int64]{
		method:   "instance/purge",
		instance: func(q leader.PurgeRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.PurgeRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Purge,
	})
	Fork = declare(request[leader.ForkRequest, leader.StartAnswer]{
		method:   "instance/fork",
		instance: func(q leader.ForkRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.ForkRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).Fork,

		refusedWhole: true,
	})
	Forecast = declare(request[leader.ForecastRequest, leader.Forecast]{
		method:   "instance/forecast",
		instance: func(q leader.ForecastRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Forecast,
	})
	Timeline = declare(request[leader.TimelineRequest, timeline.Timeline]{
		method:   "instance/timeline",
		instance: func(q leader.TimelineRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Timeline,
	})
	Lines = declare(request[leader.LinesRequest, timeline.Lines]{
		method:   "instance/lines",
		instance: func(q leader.LinesRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).HistoryLines,
	})
	SentStarts = declare(request[leader.SentStartsRequest, leader.SentStartsAnswer]{
		method:   "instance/sent-starts",
		instance: func(q leader.SentStartsRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).SentStarts,
	})
	EntityDetail = declare(request[leader.InstanceRef, history.EntityDetail]{
		method:   "entity/detail",
		instance: func(ref leader.InstanceRef) leader.InstanceRef { return ref },
		call:     (*leader.Leader).DescribeEntity,
	})
	RetryNow = declare(request[leader.RetryNowRequest, struct{}]{
		method:   "activity/retry",
		instance: func(q leader.RetryNowRequest) leader.InstanceRef { return q.Activity.Instance },
		identity: func(q *leader.RetryNowRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).RetryNow),
	})
	LetFail = declare(request[leader.LetFailRequest, struct{}]{
		method:   "instance/let-fail",
		instance: func(q leader.LetFailRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.LetFailRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).LetFail),
	})
	Resolve = declare(request[leader.ResolveRequest, struct{}]{
		method:   "activity/resolve",
		instance: func(q leader.ResolveRequest) leader.InstanceRef { return q.Activity.Instance },
		identity: func(q *leader.ResolveRequest) *leader.RequestIdentity { return &q.Identity },
		call:     noAnswer((*leader.Leader).Resolve),
	})
)

// The requests about a whole partition.
var (
	Instances = declareReading(reading[leader.InstancesRequest, leader.InstancesPage]{
		method:    "instance/list",
		partition: func(q leader.InstancesRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Instances,
	})
	Count = declareReading(reading[leader.CountRequest, leader.CountAnswer]{
		method:    "instance/count",
		partition: func(q leader.CountRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).CountInstances,
	})
	Ended = declareReading(reading[leader.EndedRequest, leader.EndedPage]{
		method:    "instance/ended",
		partition: func(q leader.EndedRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).EndedInstances,
	})
	Entities = declareReading(reading[leader.EntitiesRequest, leader.EntitiesPage]{
		method:    "entity/list",
		partition: func(q leader.EntitiesRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Entities,
	})
	FailedSignals = declareReading(reading[leader.FailedSignalsRequest, leader.FailedSignalsPage]{
		method:    "entity/failed-signals",
		partition: func(q leader.FailedSignalsRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).FailedSignals,
	})
	Findings = declareReading(reading[leader.SampleRequest, partition.Findings]{
		method:    "instance/findings",
		partition: func(q leader.SampleRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Findings,
	})
	CodeInUse = declareReading(reading[leader.SampleRequest, leader.CodeAnswer]{
		method:    "instance/code-in-use",
		partition: func(q leader.SampleRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).CodeInUse,
	})
	ReleaseRuns = declareReading(reading[leader.ReleasesRequest, partition.ReleaseRuns]{
		method:    "instance/release-runs",
		partition: func(q leader.ReleasesRequest) uint32 { return q.Sample.Partition },
		call:      (*leader.Leader).ReleaseRuns,
	})
	HubCounts = declareReading(reading[leader.HubCountsRequest, map[history.TaskHub]leader.HubCount]{
		method:    "hub/count",
		partition: func(q leader.HubCountsRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).HubCounts,
	})
	// FollowFreeze changes a partition, but may be repeated like a read.
	FollowFreeze = declareReading(reading[leader.FreezeRequest, leader.FreezeAnswer]{
		method:    "partition/freeze",
		partition: func(q leader.FreezeRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).FollowFreeze,
	})
	// EmptySome changes a partition, but may be repeated like a read.
	EmptySome = declareReading(reading[leader.EmptyRequest, int64]{
		method:    "hub/empty",
		partition: func(q leader.EmptyRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).EmptySome,
	})
)

// noAnswer adapts a method of the leader that returns only an error.
func noAnswer[Q any](call func(*leader.Leader, context.Context, Q) error) func(*leader.Leader, context.Context, Q) (struct{}, error) {
	return func(l *leader.Leader, ctx context.Context, q Q) (struct{}, error) { return struct{}{}, call(l, ctx, q) }
}

func tokenRef(t history.AttemptToken) leader.InstanceRef {
	return leader.InstanceRef{Hub: t.Hub, ID: t.Instance}
}

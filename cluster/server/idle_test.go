//go:build long

package server

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
	"github.com/reprise-run/reprise/timeline"
	"github.com/reprise-run/reprise/why"
)

// idle refuses each call that [fake] leaves to [others].
type idle struct{ Backend }

var errIdle = errors.New("the backend of the test does not do this")

func (idle) Operations() api.Handlers { return nil }

func (idle) Send(context.Context, leader.SendRequest) (leader.SendAnswer, error) {
	return leader.SendAnswer{}, errIdle
}
func (idle) Query(context.Context, leader.QueryRequest) (leader.QueryAnswer, error) {
	return leader.QueryAnswer{}, errIdle
}
func (idle) Update(context.Context, leader.UpdateRequest) (leader.UpdateReply, error) {
	return leader.UpdateReply{}, errIdle
}
func (idle) Watch(context.Context, leader.WatchRequest) (leader.WatchAnswer, error) {
	return leader.WatchAnswer{}, errIdle
}
func (idle) Suspend(context.Context, leader.SuspendRequest) error { return errIdle }
func (idle) Resume(context.Context, leader.ResumeRequest) error   { return errIdle }
func (idle) Restart(context.Context, cluster.RestartRequest) (leader.StartAnswer, error) {
	return leader.StartAnswer{}, errIdle
}
func (idle) Fork(context.Context, cluster.ForkRequest) (int64, error)        { return 0, errIdle }
func (idle) RetryNow(context.Context, leader.RetryNowRequest) error          { return errIdle }
func (idle) Resolve(context.Context, leader.ResolveRequest) error            { return errIdle }
func (idle) LetFail(context.Context, leader.LetFailRequest) error            { return errIdle }
func (idle) Purge(context.Context, leader.PurgeRequest, bool) (int64, error) { return 0, errIdle }
func (idle) ReadStream(context.Context, leader.StreamRequest) (leader.StreamPage, error) {
	return leader.StreamPage{}, errIdle
}
func (idle) Streams(context.Context, leader.StreamsRequest) ([]history.StreamInfo, error) {
	return nil, errIdle
}
func (idle) CallEntity(context.Context, leader.CallRequest) (history.OperationResult, error) {
	return history.OperationResult{}, errIdle
}
func (idle) FailedSignals(context.Context, cluster.FailedSignalsQuery) (cluster.FailedSignalsList, error) {
	return cluster.FailedSignalsList{}, errIdle
}
func (idle) DismissFailedSignals(context.Context, leader.DismissRequest) error { return errIdle }
func (idle) Timeline(context.Context, leader.TimelineRequest) (timeline.Timeline, error) {
	return timeline.Timeline{}, errIdle
}
func (idle) HistoryLines(context.Context, leader.LinesRequest) (timeline.Lines, error) {
	return timeline.Lines{}, errIdle
}
func (idle) Why(context.Context, leader.InstanceRef) (why.Answer, error) {
	return why.Answer{}, errIdle
}
func (idle) Preview(context.Context, leader.InstanceRef, history.Change) (history.Preview, error) {
	return history.Preview{}, errIdle
}
func (idle) PreviewRetry(context.Context, leader.InstanceRef, int32) (history.Preview, error) {
	return history.Preview{}, errIdle
}
func (idle) Refusals(context.Context, leader.InstanceRef) (map[history.Action]string, error) {
	return nil, errIdle
}
func (idle) DescribeEntity(context.Context, leader.InstanceRef) (history.EntityDetail, error) {
	return history.EntityDetail{}, errIdle
}
func (idle) PreviewFork(context.Context, cluster.ForkRequest) (history.Preview, error) {
	return history.Preview{}, errIdle
}
func (idle) StartJob(context.Context, cluster.JobRequest) (int64, error) { return 0, errIdle }
func (idle) Job(context.Context, history.TaskHub, history.InstanceID) (jobs.View, error) {
	return jobs.View{}, errIdle
}
func (idle) Jobs(context.Context, history.TaskHub, string) ([]jobs.View, string, error) {
	return nil, "", errIdle
}
func (idle) CancelJob(context.Context, history.TaskHub, history.InstanceID, leader.RequestIdentity) error {
	return errIdle
}
func (idle) ChangeSchedule(context.Context, history.TaskHub, string, schedule.Command, leader.RequestIdentity) (schedule.Answer, error) {
	return schedule.Answer{}, errIdle
}
func (idle) Schedule(context.Context, history.TaskHub, string) (schedule.View, error) {
	return schedule.View{}, errIdle
}
func (idle) Schedules(context.Context, history.TaskHub, string, int) ([]schedule.View, string, error) {
	return nil, "", errIdle
}
func (idle) Queues(context.Context, history.TaskHub) ([]history.QueueState, error) {
	return nil, errIdle
}
func (idle) Queue(context.Context, history.TaskHub, history.QueueQuery) (history.QueueDetail, error) {
	return history.QueueDetail{}, errIdle
}
func (idle) DeclareQueue(context.Context, history.TaskHub, history.QueueDeclaration, leader.RequestIdentity) (bool, error) {
	return false, errIdle
}
func (idle) ChangeQueue(context.Context, history.TaskHub, history.QueueChange, leader.RequestIdentity) (history.QueueState, error) {
	return history.QueueState{}, errIdle
}
func (idle) TaskHub(context.Context, history.TaskHub) (cluster.TaskHub, error) {
	return cluster.TaskHub{}, errIdle
}
func (idle) TaskHubs(context.Context) ([]cluster.TaskHub, error) { return nil, errIdle }
func (idle) SetTaskHub(context.Context, history.TaskHub, *history.HubSettings, ...history.HubField) error {
	return errIdle
}
func (idle) DeleteTaskHub(context.Context, history.TaskHub) error { return errIdle }
func (idle) EmptyTaskHub(context.Context, history.TaskHub) error  { return errIdle }
func (idle) Releases(context.Context, history.TaskHub) (history.Releases, error) {
	return history.Releases{}, errIdle
}
func (idle) SetCanary(context.Context, history.TaskHub, history.Canary) error     { return errIdle }
func (idle) WithdrawRelease(context.Context, history.TaskHub, string, bool) error { return errIdle }
func (idle) MoveRuns(context.Context, history.TaskHub, string) error              { return errIdle }
func (idle) ConnectWorker(context.Context, workers.Hello, func(*durabletask.WorkItem) error) error {
	return errIdle
}
func (idle) AnswerWorkItem(context.Context, workers.Answer) error { return errIdle }
func (idle) StreamWorkItemHistory(context.Context, workers.Caller, history.InstanceID, func(*durabletask.HistoryChunk) error) error {
	return errIdle
}
func (idle) ConnectGoWorker(context.Context, workers.Caller, workerconn.Stream) error { return errIdle }
func (idle) CreateCluster(context.Context, int) (cluster.Creation, error) {
	return cluster.Creation{}, errIdle
}
func (idle) SafeToStopNodes(context.Context, ...string) (cluster.StopCost, error) {
	return cluster.StopCost{}, errIdle
}
func (idle) SafeToStopZone(context.Context, string) (cluster.StopCost, error) {
	return cluster.StopCost{}, errIdle
}
func (idle) DrainNode(context.Context, string) (uint64, error) { return 0, errIdle }
func (idle) UndoDrain(context.Context, string) (uint64, error) { return 0, errIdle }
func (idle) ReplaceReplicas(context.Context, string) error     { return errIdle }
func (idle) CompactNode(context.Context, string) (cluster.Compacted, error) {
	return cluster.Compacted{}, errIdle
}
func (idle) RevokeNode(context.Context, string, bool) ([]string, bool, error) {
	return nil, false, errIdle
}
func (idle) RevokeCertificate(context.Context, certs.Target, bool) ([]string, error) {
	return nil, errIdle
}
func (idle) Revocations(context.Context) (certs.Revoked, error)       { return certs.Revoked{}, errIdle }
func (idle) BeginFreeze(context.Context) (uint64, error)              { return 0, errIdle }
func (idle) FreezeWaitsFor(context.Context, uint64) ([]string, error) { return nil, errIdle }
func (idle) ThawCluster(context.Context) error                        { return errIdle }
func (idle) ResumeCluster(context.Context) error                      { return errIdle }
func (idle) BeginBackup(context.Context) (cluster.Cut, error)         { return cluster.Cut{}, errIdle }
func (idle) ReadBackup(context.Context, cluster.BackupRead) (cluster.BackupPage, error) {
	return cluster.BackupPage{}, errIdle
}
func (idle) EndBackup(context.Context, uint64)          {}
func (idle) RecordBackup(context.Context, string) error { return errIdle }

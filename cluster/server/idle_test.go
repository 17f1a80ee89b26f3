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
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/partition/leader"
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
func (idle) EmptyTaskHub(context.Context, history.TaskHub) error { return errIdle }
func (idle) ConnectWorker(context.Context, workers.Hello, func(*durabletask.WorkItem) error) error {
	return errIdle
}
func (idle) AnswerWorkItem(context.Context, workers.Answer) error { return errIdle }
func (idle) StreamWorkItemHistory(context.Context, workers.Caller, history.InstanceID, func(*durabletask.HistoryChunk) error) error {
	return errIdle
}
func (idle) ConnectGoWorker(context.Context, workers.Caller, workerconn.Stream) error { return errIdle }
func (idle) BeginBackup(context.Context) (cluster.Cut, error)                         { return cluster.Cut{}, errIdle }
func (idle) ReadBackup(context.Context, cluster.BackupRead) (cluster.BackupPage, error) {
	return cluster.BackupPage{}, errIdle
}
func (idle) EndBackup(context.Context, uint64)          {}
func (idle) RecordBackup(context.Context, string) error { return errIdle }

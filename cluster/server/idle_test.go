//go:build long

package server

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/partition/leader"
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
func (idle) StartJob(context.Context, manage.JobRequest) (int64, error) { return 0, errIdle }
func (idle) Job(context.Context, history.TaskHub, history.InstanceID) (api.Job, error) {
	return api.Job{}, errIdle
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

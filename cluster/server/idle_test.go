//go:build long

package server

import (
	"context"
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// idle refuses each call that [fake] leaves to [others].
type idle struct{ Backend }

var errIdle = errors.New("the backend of the test does not do this")

func (idle) Operations() api.Handlers { return nil }

func (idle) WriteActivityStream(context.Context, api.WriteRequest) error { return errIdle }

func (idle) Send(context.Context, api.SendRequest) (api.SendAnswer, error) {
	return api.SendAnswer{}, errIdle
}
func (idle) Query(context.Context, api.QueryRequest) (api.QueryAnswer, error) {
	return api.QueryAnswer{}, errIdle
}
func (idle) Update(context.Context, api.UpdateRequest) (api.UpdateReply, error) {
	return api.UpdateReply{}, errIdle
}
func (idle) Watch(context.Context, api.WatchRequest) (api.WatchAnswer, error) {
	return api.WatchAnswer{}, errIdle
}
func (idle) Suspend(context.Context, api.SuspendRequest) error { return errIdle }
func (idle) Resume(context.Context, api.ResumeRequest) error   { return errIdle }
func (idle) Restart(context.Context, cluster.AnewRequest) (api.StartAnswer, error) {
	return api.StartAnswer{}, errIdle
}
func (idle) Purge(context.Context, api.PurgeRequest, bool) (int64, error) { return 0, errIdle }
func (idle) ReadStream(context.Context, api.StreamRequest) (api.StreamPage, error) {
	return api.StreamPage{}, errIdle
}
func (idle) Streams(context.Context, api.StreamsRequest) ([]history.StreamInfo, error) {
	return nil, errIdle
}
func (idle) CallEntity(context.Context, api.CallRequest) (history.OperationResult, error) {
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

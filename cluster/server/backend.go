package server

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// Backend does requests, on whichever node the instance is. The rooms of a node implement it. It is
// safe for concurrent use. Errors are those of partition/leader, [cluster.ErrUnavailable] and
// those of the context.
type Backend interface {
	// Operations returns the handlers for the table of operations.
	Operations() api.Handlers
	// MemoryBudget limits what requests and answers take.
	MemoryBudget() memory.Budget

	runCalls
	repairCalls
	hubCalls
	adminCalls
	backupCalls
	workerCalls
}

// runCalls are what the server needs of [cluster.Runs].
type runCalls interface {
	// StartInstance returns when the start is committed.
	StartInstance(ctx context.Context, req api.StartRequest) (api.StartAnswer, error)
	// Execute starts an instance and returns when it has ended. If ctx is done first, the
	// start may have been committed.
	Execute(ctx context.Context, req api.StartRequest) (api.Instance, error)
	Send(ctx context.Context, req api.SendRequest) (api.SendAnswer, error)
	// Terminate ends an instance. An instance that has ended stays as it is.
	Terminate(ctx context.Context, req api.TerminateRequest) error
	// Raise returns when the event is committed. An instance that has ended drops it.
	Raise(ctx context.Context, req api.RaiseRequest) error
	// Cancel returns when the cancellation is committed. An instance that has ended stays as
	// it is.
	Cancel(ctx context.Context, req api.CancelRequest) error
	// CompleteActivity returns when the outcome, or the next attempt, is committed.
	CompleteActivity(ctx context.Context, req api.CompleteRequest) error
	// HeartbeatActivity returns when the progress is committed.
	HeartbeatActivity(ctx context.Context, req api.HeartbeatRequest) error
	// WriteActivityStream returns when the items are committed.
	WriteActivityStream(ctx context.Context, req api.WriteRequest) error
	// Status is a linearizable read.
	Status(ctx context.Context, req api.StatusRequest) (api.Instance, error)
	// Wait returns when the instance has started or ended, as the request says.
	Wait(ctx context.Context, req api.WaitRequest) (api.Instance, error)
	// History returns a page of a history.
	History(ctx context.Context, req api.HistoryRequest) (api.HistoryPage, error)
	// Query sends a query to an orchestration. It changes nothing.
	Query(ctx context.Context, req api.QueryRequest) (api.QueryAnswer, error)
	// Update sends an update to an orchestration, and returns the reply.
	Update(ctx context.Context, req api.UpdateRequest) (api.UpdateReply, error)
	// Watch returns when the instance differs from what the request has seen, or has ended.
	Watch(ctx context.Context, req api.WatchRequest) (api.WatchAnswer, error)
	// Suspend returns when the instance is suspended. One that has ended stays as it is.
	Suspend(ctx context.Context, req api.SuspendRequest) error
	// Resume returns when the instance is resumed. One that is not suspended stays as it is.
	Resume(ctx context.Context, req api.ResumeRequest) error
	// Purge deletes an ended instance, perhaps with its children, and returns how many it has deleted.
	Purge(ctx context.Context, req api.PurgeRequest, children bool) (int64, error)
	ReadStream(context.Context, api.StreamRequest) (api.StreamPage, error)
	Streams(context.Context, api.StreamsRequest) ([]history.StreamInfo, error)
	// Signal returns when the operation is committed.
	Signal(ctx context.Context, req api.SignalRequest) error
	// Entity is a linearizable read. An entity that was never used is not an error.
	Entity(ctx context.Context, req api.EntityStatusRequest) (api.Entity, error)
	// Entities returns a page of the list of entities in all partitions.
	Entities(ctx context.Context, q cluster.EntitiesQuery) (cluster.EntitiesList, error)
	CallEntity(ctx context.Context, req api.CallRequest) (history.OperationResult, error)
	// Instances returns a page of a list, newest first.
	Instances(ctx context.Context, q cluster.InstancesQuery) (cluster.InstancesList, error)
	// EndedInstances returns a page of a list, in the order in which orchestrations ended.
	EndedInstances(ctx context.Context, q manage.EndedQuery) (manage.EndedList, error)
	// CountRefusal counts a call that the server has refused under load.
	CountRefusal(history.TaskHub, error)
}

// repairCalls are what the server needs of [cluster.Repairs].
type repairCalls interface {
	// Rewind lets an instance that has failed run on from before its failure.
	Rewind(ctx context.Context, req api.RewindRequest) error
	// Restart returns when the start of the new instance is committed.
	Restart(ctx context.Context, req cluster.AnewRequest) (api.StartAnswer, error)
	// StartJob starts a job, and returns how many orchestrations match now.
	StartJob(ctx context.Context, r manage.JobRequest) (matched int64, err error)
	// Job describes a job of a task hub.
	Job(ctx context.Context, hub history.TaskHub, id history.InstanceID) (api.Job, error)
}

// hubCalls are what the server needs of [cluster.Hubs].
type hubCalls interface {
	// EmptyTaskHub returns when everything in a task hub is deleted. Its settings stay.
	EmptyTaskHub(ctx context.Context, name history.TaskHub) error
}

// adminCalls are what the server needs of [cluster.Admin].
type adminCalls interface {
	// Describe returns what the node knows about the cluster.
	Describe(ctx context.Context) (api.Cluster, error)
	// Changes returns the newest news as soon as its number is higher than seen.
	Changes(ctx context.Context, seen uint64) (cluster.News, error)
	// Strained reports whether the cluster is close to overload. It does not wait.
	Strained() bool
	// ClusterID is what the server proves to a client at the start of a connection.
	ClusterID() string
}

// backupCalls are what the server needs of [cluster.Backups].
type backupCalls interface {
	// BeginBackup makes all partitions take part in a new cut.
	BeginBackup(ctx context.Context) (cluster.Cut, error)
	// ReadBackup returns a page of a partition as of a cut.
	ReadBackup(ctx context.Context, req cluster.BackupRead) (cluster.BackupPage, error)
	// EndBackup lets all nodes forget a cut.
	EndBackup(ctx context.Context, cut uint64)
	RecordBackup(ctx context.Context, cluster string) error
}

// workerCalls are what the server needs of [cluster.Hosts].
type workerCalls interface {
	// ConnectWorker sends work items until the worker is gone.
	ConnectWorker(ctx context.Context, hello workers.Hello, send func(*durabletask.WorkItem) error) error
	// AnswerWorkItem ignores an answer that is not wanted any more.
	AnswerWorkItem(ctx context.Context, a workers.Answer) error
	// StreamWorkItemHistory sends the past events that a work item has left out.
	StreamWorkItemHistory(ctx context.Context, from workers.Caller, id history.InstanceID, send func(*durabletask.HistoryChunk) error) error
	ConnectGoWorker(ctx context.Context, from workers.Caller, stream workerconn.Stream) error
	// RefusesPlain reports whether all code of a task hub encrypts, so that it stores no plain payloads.
	RefusesPlain(history.TaskHub) bool
	// AnswerRefused says that a worker has answered with a token that has expired.
	AnswerRefused(ctx context.Context, a workers.Answer, refusal error) error
}

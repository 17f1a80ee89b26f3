package server

import (
	"context"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/partition/leader"
)

// Backend does requests, on whichever node the instance is. *cluster.Node implements it. It is
// safe for concurrent use. Errors are those of partition/leader, [cluster.ErrUnavailable] and
// those of the context.
//
// Backend and its parts get no more methods, because that would break other implementations. A
// new call asks the backend for an unexported interface, and is UNIMPLEMENTED without it.
type Backend interface {
	Started
	// Terminate ends an instance. An instance that has ended stays as it is.
	Terminate(ctx context.Context, req leader.TerminateRequest) error
	// Raise returns when the event is committed. An instance that has ended drops it.
	Raise(ctx context.Context, req leader.RaiseRequest) error
	// Cancel returns when the cancellation is committed. An instance that has ended stays as
	// it is.
	Cancel(ctx context.Context, req leader.CancelRequest) error
	// Rewind lets an instance that has failed run on from before its failure.
	Rewind(ctx context.Context, req leader.RewindRequest) error
	// CompleteActivity returns when the outcome, or the next attempt, is committed.
	CompleteActivity(ctx context.Context, req leader.CompleteRequest) error
	// HeartbeatActivity returns when the progress is committed.
	HeartbeatActivity(ctx context.Context, req leader.HeartbeatRequest) error
	// Status is a linearizable read.
	Status(ctx context.Context, req leader.StatusRequest) (leader.Instance, error)
	// Wait returns when the instance has started or ended, as the request says.
	Wait(ctx context.Context, req leader.WaitRequest) (leader.Instance, error)
	// History returns a page of a history.
	History(ctx context.Context, req leader.HistoryRequest) (leader.HistoryPage, error)
	Asked
	// Describe returns what the node knows about the cluster.
	Describe(ctx context.Context) (cluster.Description, error)
	// SafeToStop returns what the cluster would lose if a node stopped now.
	SafeToStop(ctx context.Context, node string) (cluster.StopCost, error)
	// RemoveNode removes a node from the cluster for good.
	RemoveNode(ctx context.Context, name string, force bool) error
	// UpgradeCluster raises the format level to the newest that all nodes know. It returns the
	// level of the cluster.
	UpgradeCluster(ctx context.Context) (int, error)

	SteerBackend
	EntityBackend
	ListBackend
	OverviewBackend
	PurgeBackend
	PreviewBackend
	CompactBackend
	NewsBackend
	TimelineBackend
	BackupBackend
	RepairBackend
	ForkBackend
	WhyBackend
	HubBackend
	JobBackend
	ScheduleBackend
	WorkBackend
}

// Started is the part of a [Backend] that starts orchestrations.
type Started interface {
	// StartInstance returns when the start is committed.
	StartInstance(ctx context.Context, req leader.StartRequest) (leader.StartAnswer, error)
	// Execute starts an instance and returns when it has ended. If ctx is done first, the
	// start may have been committed.
	Execute(ctx context.Context, req leader.StartRequest) (leader.Instance, error)
}

var _ Backend = (*cluster.Node)(nil)

var _ revoker = (*cluster.Node)(nil)

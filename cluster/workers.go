package cluster

import (
	"context"
	"fmt"
	"maps"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/cluster/rpc"
	"github.com/reprise-run/reprise/cluster/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// ConnectWorker serves a worker of the Durable Task protocol; see [workers.Pool.Connect].
func (n *Node) ConnectWorker(ctx context.Context, hello workers.Hello, send func(*durabletask.WorkItem) error) error {
	if n.layouts.Current() == nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
	}
	if err := n.layouts.NeedsLevel(layout.WorkerLevel, "a worker"); err != nil {
		return err
	}
	return n.pool.Connect(ctx, hello, send)
}

// AnswerWorkItem takes the answer of a worker of any node; see [workers.Pool.Answer].
func (n *Node) AnswerWorkItem(ctx context.Context, a workers.Answer) error {
	return n.pool.Answer(ctx, a)
}

// StreamWorkItemHistory sends the past events of a work item; see [workers.Pool.StreamPast].
func (n *Node) StreamWorkItemHistory(ctx context.Context, from workers.Caller, id history.InstanceID, send func(*durabletask.HistoryChunk) error) error {
	return n.pool.StreamPast(ctx, from, id, send)
}

// Workers asks all nodes for their workers of a task hub.
func (n *Node) Workers(ctx context.Context, hub history.TaskHub) ([]history.Worker, error) {
	return n.pool.List(ctx, hub)
}

// KnownWorkers returns the workers of a task hub without asking, and without what they are running.
func (n *Node) KnownWorkers(hub history.TaskHub) []history.Worker { return n.directory.Workers(hub) }

// prepareWorkers makes the parts that run code on workers.
func (n *Node) prepareWorkers() {
	n.goNames = &goNames{log: n.log, data: n.data, members: n.members, layouts: n.layouts, changed: n.bindingsChanged, byNode: make(map[peer.NodeID]local.BoundNames)}
	maps.Copy(n.goNames.byNode, n.data.Record().Bound)
	n.pool, n.directory, n.executor = workers.New(workers.Config{
		Self: n.self, Process: n.process,
		ActivityGrace: n.cfg.WorkerActivityGrace, StepTimeout: n.cfg.WorkerStepTimeout, ActivityTimeout: n.cfg.WorkerActivityTimeout,
		Processes: n.members.Processes, BoundInGo: n.goNames.has, RPC: n.rpc, Log: n.log, Ctx: n.ctx, Tasks: &n.tasks,
		Changed: n.bindingsChanged, Room: func() { n.runner.WorkersHaveRoom() },
		Retry: func() {
			for _, l := range n.replicas.Leaders() {
				l.RetryOnWorkers()
			}
		},
	}, n.goCode)
}

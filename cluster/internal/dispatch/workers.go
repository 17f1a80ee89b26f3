package dispatch

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// ConnectWorker serves a worker of the Durable Task protocol; see [workers.Pool.Connect].
func (h *Hosts) ConnectWorker(ctx context.Context, hello workers.Hello, send func(*durabletask.WorkItem) error) error {
	if h.layouts.Current() == nil {
		return fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	return h.Pool.Connect(ctx, hello, send)
}

// AnswerWorkItem takes the answer of a worker of any node; see [workers.Pool.Answer].
func (h *Hosts) AnswerWorkItem(ctx context.Context, a workers.Answer) error {
	return h.Pool.Answer(ctx, a)
}

// AnswerRefused notes that the answer to a work item came with an expired token; see [workers.Pool.AnswerRefused].
func (h *Hosts) AnswerRefused(ctx context.Context, a workers.Answer, refusal error) error {
	return h.Pool.AnswerRefused(ctx, a, refusal)
}

// StreamWorkItemHistory sends the past events of a work item; see [workers.Pool.StreamPast].
func (h *Hosts) StreamWorkItemHistory(ctx context.Context, from workers.Caller, id history.InstanceID, send func(*durabletask.HistoryChunk) error) error {
	return h.Pool.StreamPast(ctx, from, id, send)
}

// Workers asks all nodes for their workers of a task hub.
func (h *Hosts) Workers(ctx context.Context, hub history.TaskHub) ([]history.Worker, error) {
	return h.Pool.Inspector.List(ctx, hub)
}

// KnownWorkers returns the workers of a task hub without asking, and without what they are running.
func (h *Hosts) KnownWorkers(hub history.TaskHub) []history.Worker { return h.Directory.Workers(hub) }

// newWorkerParts makes the parts that run code on workers.
func (h *Hosts) newWorkerParts() {
	h.GoNames = local.NewGoNames(h.log, h.data, h.members, h.layouts, h.BindingsChanged)
	earlier := h.data.Record()
	h.Pool, h.Directory, h.Executor = workers.New(workers.Config{
		Self: h.self, Dev: h.cfg.Dev, Process: h.process, Warden: h.code.Warden, Memory: h.memory, OperationTimeout: h.cfg.WorkerOperationTimeout,
		ActivityGrace: h.cfg.WorkerActivityGrace, StepTimeout: h.cfg.WorkerStepTimeout, ActivityTimeout: h.cfg.WorkerActivityTimeout,
		Processes: h.members.Processes, Gone: h.members.Gone, BoundInGo: h.MayBind, Drained: h.Drains.Has, RPC: h.rpc, Log: h.log, Ctx: h.ctx, Tasks: h.cfg.Tasks,
		GoWorkers: h.Gateway.Workers, GoSides: h.Gateway.Sides, GoWorkerOf: h.Gateway.WorkerOf, Changed: h.workersChanged, Room: func() { h.Runner.WorkersHaveRoom() },
		TakeResult:  func(r contract.ActivityResult, claimed bool) bool { return h.Runner.TakeResult(r, claimed) },
		EarlierHubs: earlier.SDKHubs, Restarted: earlier.Layout != nil, PartitionOf: h.layouts.PartitionOf,
		StoreHubs: func(hubs []history.TaskHub) error {
			return h.data.TryUpdate(func(r *local.Record) { r.SDKHubs = hubs })
		},
		Retry: func() {
			for _, l := range h.replicas.Leaders() {
				l.RetryOnWorkers()
			}
		},
	}, h.GoCode)
}

// leftToWorkers reports whether a worker asks for some work, and no Go program binds it.
func (h *Hosts) leftToWorkers(work history.Work) bool {
	return !h.MayBind(work) && (h.Directory.Wants(work) || h.Directory.Finishing(work) != nil)
}

package dispatch

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/lastwords"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/cluster/internal/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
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
	return h.Pool.List(ctx, hub)
}

// KnownWorkers returns the workers of a task hub without asking, and without what they are running.
func (h *Hosts) KnownWorkers(hub history.TaskHub) []history.Worker { return h.Directory.Workers(hub) }

// newWorkerParts makes the parts that run code on workers.
func (h *Hosts) newWorkerParts() {
	h.GoNames = local.NewGoNames(h.log, h.data, h.members, h.layouts, h.BindingsChanged)
	h.Pool, h.Directory, h.Executor = workers.New(workers.Config{
		Self: h.self, Dev: h.cfg.Dev, Process: h.process, Warden: h.code.Warden, Memory: h.memory, OperationTimeout: h.cfg.WorkerOperationTimeout,
		ActivityGrace: h.cfg.WorkerActivityGrace, StepTimeout: h.cfg.WorkerStepTimeout, ActivityTimeout: h.cfg.WorkerActivityTimeout,
		Processes: h.members.Processes, Gone: h.members.Gone, BoundInGo: h.MayBind, Drained: h.Drains.Has, RPC: h.rpc, Log: h.log, Ctx: h.ctx, Tasks: h.cfg.Tasks,
		GoWorkers: h.Gateway.Workers, GoSides: h.Gateway.Sides, GoWorkerOf: h.Gateway.WorkerOf, Changed: h.workersChanged, Room: func() { h.Runner.WorkersHaveRoom() },
		TakeResult: func(r leader.ActivityResult) bool { return h.Runner.TakeResult(r) },
		StoreIfAlone: func(file string, content []byte) error {
			if !h.isOnlyNode() {
				return nil
			}
			return h.data.ReplaceFile(file, content)
		},
		Retry: func() {
			for _, l := range h.replicas.Leaders() {
				l.RetryOnWorkers()
			}
		},
	}, h.GoCode)
	if !h.isOnlyNode() {
		return
	}
	stored, err := lastwords.Load(h.cfg.FS, h.cfg.FS.PathJoin(h.cfg.DataDir, workers.SlowAttemptsFile))
	if err == nil && len(stored) > 0 {
		err = h.Directory.WitnessStored(stored)
	}
	if err != nil {
		h.log.Warn("could not read which activities workers run; these may run again", "error", err)
	}
}

// isOnlyNode reports whether the stored layout has no other node.
func (h *Hosts) isOnlyNode() bool {
	l := h.data.Record().Layout
	return l != nil && len(l.Nodes) == 1
}

// leftToWorkers reports whether a worker asks for some work, and no Go program binds it.
func (h *Hosts) leftToWorkers(work history.Work) bool {
	return !h.MayBind(work) && (h.Directory.Wants(work) || h.Directory.Finishing(work) != nil)
}

package workers

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/cluster/internal/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// Config is what this package needs of its node. Any goroutine may call the functions; they must not block.
type Config struct {
	Self peer.NodeID
	// Process is the random number of this process of the node.
	Process uint64
	// StepTimeout is how long a worker may take for an episode, and ActivityTimeout how
	// long for an attempt without a timeout of its own.
	StepTimeout, ActivityTimeout time.Duration
	// Dev turns the timeouts of attempts off: the node cannot tell a slow activity from one at a breakpoint.
	Dev bool
	// OperationTimeout is the same for each operation of an entity. 0: ten minutes, or as long as a worker keeps an episode.
	OperationTimeout time.Duration
	// ActivityGrace is how long a worker may still answer for an activity or operation after it has disconnected.
	// Without Dev, a worker gets at least 30 seconds; see [Pool.Grace].
	ActivityGrace time.Duration
	// Processes returns the nodes that are alive, including this one, each with the number of its process.
	Processes func() map[peer.NodeID]uint64
	// Gone reports whether the process of a node that did not answer has ended. It may be nil.
	Gone func(peer.NodeID) bool
	// BoundInGo reports whether a Go program binds a name, or may do so. Workers without filters do not get it.
	BoundInGo func(history.Work) bool
	// Drained reports whether the workers of a node get no new items. It may be nil.
	Drained func(peer.NodeID) bool
	// GoWorkers returns the Go workers of this node. It may be nil.
	GoWorkers func() []history.Worker
	// GoSides returns the side connections of Go workers to this node. It may be nil.
	GoSides func() []history.Worker
	// GoWorkerOf returns the Go worker of this node that has an attempt or a step, or nil. It may be nil.
	GoWorkerOf func(hub history.TaskHub, kind history.WorkKind, id history.InstanceID, task int32) *history.Worker
	// Changed is called after workers have come or gone on any node.
	Changed func()
	// Retry is called when instances that no worker took should be tried again.
	Retry func()
	// Room is called when a worker on this node may have room, after [Pool.TakeActivity] has found none.
	Room func()
	// TakeResult gets the result of an attempt of another process, and reports whether it will reach its leader. claimed
	// says that only the worker has named the attempt.
	TakeResult func(result leader.ActivityResult, claimed bool) bool
	// StoreHubs stores the task hubs whose workers may have attempts. It blocks, and may be nil. EarlierHubs are those
	// of the last process. Restarted is set if there was one.
	StoreHubs   func([]history.TaskHub) error
	EarlierHubs []history.TaskHub
	Restarted   bool
	PartitionOf func(history.Slot) uint32
	// Warden holds episodes and operations that end one worker after the other. It may be nil.
	Warden *suspects.Warden
	RPC    *rpc.Endpoint
	Log    *slog.Logger
	// Memory is the budget of the node. The zero value has no limits.
	Memory memory.Budget
	// Ctx ends with the node. Tasks counts the goroutines that run under it.
	Ctx   context.Context
	Tasks *sync.WaitGroup
}

// The calls between nodes.
const (
	methodRoster   = peer.Method("workers/roster")
	methodSides    = peer.Method("workers/sides") // only for a worker that has some
	methodList     = peer.Method("workers/list")
	methodWorkerOf = peer.Method("workers/worker-of")
	methodRun      = peer.Method("workers/run")
	methodAnswer   = peer.Method("workers/answer")
	methodPast     = peer.Method("workers/past")
	methodHeld     = peer.Method("workers/held")
	methodHolder   = peer.Method("workers/holder")
	methodRefused  = peer.Method("workers/refused")
	methodRestart  = peer.Method("workers/restart")
	methodRenew    = peer.Method("workers/renew")
)

// callPatience is how long a call to another node may take if it waits for no worker.
const callPatience = 2 * time.Second

// New returns the parts of a node. The executor prefers the code of Go programs.
func New(cfg Config, code GoCode) (*Pool, *Directory, *Executor) {
	if cfg.OperationTimeout <= 0 {
		cfg.OperationTimeout = max(10*time.Minute, times(giveUpAfter, cfg.StepTimeout))
	}
	d := newDirectory(&cfg)
	p := newPool(&cfg, d)
	kept := newKeptExecutions()
	if share := cfg.Memory.Executions / 2; share > 0 { // executions in Go have the same share
		kept.limit = int(min(share, maxKeptBytes))
	}
	return p, d, &Executor{cfg: &cfg, code: code, pool: p, directory: d, kept: kept, surveys: new(sync.Map), waiters: batch.NewPool(cfg.Ctx)}
}

// Serve answers the calls of other nodes.
func (p *Pool) Serve() {
	handle(p.cfg, methodRoster, p.directory.handleRoster)
	handle(p.cfg, methodList, p.Inspector.handleList)
	handle(p.cfg, methodSides, p.Inspector.handleSides)
	handle(p.cfg, methodWorkerOf, p.Inspector.handleWorkerOf)
	handle(p.cfg, methodRun, p.handleRun)
	handle(p.cfg, methodAnswer, p.handleAnswer)
	handle(p.cfg, methodRefused, p.handleRefused)
	handle(p.cfg, methodRenew, p.renew)
	handle(p.cfg, methodPast, p.handlePast)
	handle(p.cfg, methodRestart, p.handleRestart)
	handle(p.cfg, methodHeld, p.handleHeld)
	handle(p.cfg, methodHolder, p.handleHolder)
}

// wants reports whether a worker asks for some work.
func (c *Config) wants(w *history.Worker, work history.Work) bool {
	if w.Go != nil {
		return w.BindsInGo(work.Kind, work.Name)
	}
	if w.Filter == nil {
		return !c.BoundInGo(work)
	}
	return w.Filter.Matches(work)
}

// handle serves a call between nodes.
func handle[Request, Reply any](c *Config, method peer.Method, serve func(context.Context, Request) (Reply, error)) {
	c.RPC.Handle(method, func(ctx context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
		var req Request
		if err := msgpack.Unmarshal(body, &req); err != nil {
			return nil, fmt.Errorf("decode request for %s: %w", method, err)
		}
		reply, err := serve(ctx, req)
		if err != nil {
			return nil, err
		}
		return msgpack.Marshal(reply)
	})
}

// call calls what another node serves with handle. A large request gets more time than patience.
func call[Reply any](ctx context.Context, c *Config, to peer.NodeID, method peer.Method, req any, patience time.Duration) (reply Reply, err error) {
	body, err := msgpack.Marshal(req)
	if err != nil {
		return reply, fmt.Errorf("encode request for %s: %w", method, err)
	}
	ctx, cancel := context.WithTimeout(ctx, rpc.Patience(patience, len(body)))
	defer cancel()
	if body, err = c.RPC.Call(ctx, to, method, body); err != nil {
		return reply, err
	}
	if err := msgpack.Unmarshal(body, &reply); err != nil {
		return reply, fmt.Errorf("decode reply to %s: %w", method, err)
	}
	return reply, nil
}

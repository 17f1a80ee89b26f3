package workers

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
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
	TakeResult func(result contract.ActivityResult, claimed bool) bool
	// StoreHubs stores the task hubs whose workers may have attempts. It blocks, and may be nil. EarlierHubs are those
	// of the last process. Restarted is set if there was one.
	StoreHubs   func([]history.TaskHub) error
	EarlierHubs []history.TaskHub
	Restarted   bool
	PartitionOf func(history.Slot) uint32
	// Warden holds episodes and operations that end one worker after the other. It may be nil.
	Warden *suspects.TurnWarden
	RPC    *rpc.Endpoint
	Log    *slog.Logger
	// Memory is the budget of the node. The zero value has no limits.
	Memory memory.Budget
	// Ctx ends with the node. Tasks counts the goroutines that run under it.
	Ctx   context.Context
	Tasks *sync.WaitGroup
}

// The calls between nodes.
var (
	methodRoster   = rpc.Declare[roster, bool]("workers/roster", rpc.Msgpack)
	methodSides    = rpc.Declare[history.TaskHub, runningOnSides]("workers/sides", rpc.Msgpack) // only for a worker that has some
	methodList     = rpc.Declare[history.TaskHub, []history.Worker]("workers/list", rpc.Msgpack)
	methodWorkerOf = rpc.Declare[itemKey, *history.Worker]("workers/worker-of", rpc.Msgpack)
	methodRun      = rpc.Declare[runRequest, reply]("workers/run", rpc.Msgpack)
	methodAnswer   = rpc.Declare[forwardedAnswer, bool]("workers/answer", rpc.Msgpack)
	methodPast     = rpc.Declare[itemKey, past]("workers/past", rpc.Msgpack)
	methodHeld     = rpc.Declare[surveyKey, []history.InstanceID]("workers/held", rpc.Msgpack)
	methodHolder   = rpc.Declare[itemKey, holding]("workers/holder", rpc.Msgpack)
	methodRefused  = rpc.Declare[Answer, bool]("workers/refused", rpc.Msgpack)
	methodRestart  = rpc.Declare[struct{}, restartAnswer]("workers/restart", rpc.Msgpack)
	methodRenew    = rpc.Declare[history.AttemptToken, time.Duration]("workers/renew", rpc.Msgpack)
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
	methodRoster.Handle(p.cfg.RPC, p.directory.handleRoster)
	methodList.Handle(p.cfg.RPC, p.Inspector.handleList)
	methodSides.Handle(p.cfg.RPC, p.Inspector.handleSides)
	methodWorkerOf.Handle(p.cfg.RPC, p.Inspector.handleWorkerOf)
	methodRun.Handle(p.cfg.RPC, p.handleRun)
	methodAnswer.Handle(p.cfg.RPC, p.handleAnswer)
	methodRefused.Handle(p.cfg.RPC, p.handleRefused)
	methodRenew.Handle(p.cfg.RPC, p.renew)
	methodPast.Handle(p.cfg.RPC, p.handlePast)
	methodRestart.Handle(p.cfg.RPC, p.handleRestart)
	methodHeld.Handle(p.cfg.RPC, p.handleHeld)
	methodHolder.Handle(p.cfg.RPC, p.handleHolder)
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

package suspects

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition/leader"
)

// Leader is the part of a [leader.Leader] that a warden tells what has changed.
type Leader interface {
	CapacityFreed()
	AttemptsCleared([]leader.AttemptID)
}

// Config is what a warden needs of its node.
type Config struct {
	Self    peer.NodeID
	Process uint64
	Program string
	FS      vfs.FS
	Dir     string // the locked data directory

	// InGo reports whether nodes run an activity, and not workers. Own are those of the cluster itself.
	InGo func(history.Work) bool
	Own  []string
	// OnWorker reports whether a worker that is still connected to this node has an attempt.
	OnWorker func(leader.AttemptID) bool
	// WorkerProgram stands for the releases of the Go workers that run an activity; it is empty without such workers.
	WorkerProgram func(history.Work) string
	// Nodes returns the nodes that are alive. Leaders yields the leaders on this node.
	Nodes   func() []peer.NodeID
	Leaders iter.Seq[Leader]

	RPC *rpc.Endpoint
	Log *slog.Logger
	// Ctx ends with the node. Tasks counts the goroutines that run under it.
	Ctx   context.Context
	Tasks *sync.WaitGroup
}

// Warden implements [suspicion.Warden]. It is also the [leader.Dispatcher] of its node's leaders, and passes
// their calls on. It is safe for concurrent use.
type Warden struct {
	// Dispatcher is set before the node runs. Its nodes have the labels of [Labels].
	leader.Dispatcher

	cfg   Config
	died  bool // the previous process of this node ended without a planned stop
	names *names
	news  chan struct{} // capacity 1: the others must hear of something
	// anyClosed is set while a node may be closed; see [node].closed.
	anyClosed atomic.Bool
	anyClaims atomic.Bool   // likewise for [node].claims
	waking    atomic.Bool   // a timer will wake the leaders
	turn      atomic.Uint32 // spreads attempts over the nodes that are open

	// The warden never calls the dispatcher with mu held: the runner calls the warden with its own mutex held.
	mu       sync.Mutex // guards all below
	nodes    map[peer.NodeID]*node
	stopping bool
	asks     map[askKey]*ask
	grounds  map[scope]*ground
	passed   []leader.AttemptID // that have outlived their trials here, until the others are told
}

var _ suspicion.Warden = (*Warden)(nil)

// scope is a set of processes that share trials: the nodes if it is empty, else the workers of a task hub.
type scope = history.TaskHub

// New returns the warden of a node.
func New(cfg Config) *Warden {
	now, died := time.Now(), markServing(cfg)
	w := &Warden{
		cfg: cfg, died: died, names: openNames(cfg, died, now), news: make(chan struct{}, 1), asks: make(map[askKey]*ask), grounds: make(map[scope]*ground),
		nodes: map[peer.NodeID]*node{cfg.Self: {process: cfg.Process, program: cfg.Program, started: now, closed: make(map[scope]time.Time)}},
	}
	if died {
		w.nodes[cfg.Self].crashed = now
		w.ground("").settled = now.Add(settleTime)
		if w.names.suspectedSince(now.Add(-recently)) { // suspects are about to come
			w.close("", now.Add(settleTime))
		}
	}
	return w
}

// Serve answers the calls of other nodes.
func (w *Warden) Serve() {
	w.cfg.RPC.Handle(methodNews, w.handleNews)
	w.cfg.RPC.Handle(methodPlace, w.handlePlace)
}

// Start tells the other nodes the news until the node stops. The membership must have started.
func (w *Warden) Start() { w.cfg.Tasks.Go(w.spreadNews) }

func (w *Warden) scopeOf(work history.Work) scope {
	if w.cfg.InGo(work) {
		return ""
	}
	return work.Hub
}

func (w *Warden) nameOf(work history.Work) name { return name{w.scopeOf(work), work.Name} }

// workerProgram returns the program of the workers that run a name. Only Go workers tell theirs.
func (w *Warden) workerProgram(n name) string {
	if w.cfg.WorkerProgram == nil {
		return ""
	}
	return w.cfg.WorkerProgram(history.Work{Hub: n.Scope, Kind: history.ActivityWork, Name: n.Activity})
}

// wakeLeaders tells the leaders to ask again.
func (w *Warden) wakeLeaders() {
	for l := range w.cfg.Leaders {
		l.CapacityFreed()
	}
}

// askAgainPause is how long leaders wait after the warden has said no.
const askAgainPause = 500 * time.Millisecond

func (w *Warden) wakeLeadersLater() {
	if w.waking.Swap(true) {
		return
	}
	time.AfterFunc(askAgainPause, func() {
		w.waking.Store(false)
		if w.cfg.Ctx.Err() == nil {
			w.wakeLeaders()
		}
	})
}

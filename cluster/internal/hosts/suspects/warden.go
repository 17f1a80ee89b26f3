package suspects

import (
	"context"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition/leader"
)

// Leader is the part of a [leader.Leader] that a warden needs.
type Leader interface {
	CapacityFreed()
	AttemptsCleared([]contract.AttemptID)
	HeldActivities() []leader.HeldActivity
}

// Instances reads instances on any node.
type Instances interface {
	Status(context.Context, api.StatusRequest) (api.Instance, error)
	Entity(context.Context, api.EntityStatusRequest) (api.Entity, error)
}

// Config is what a warden needs of its node.
type Config struct {
	Self    peer.NodeID
	Process uint64
	// Program identifies the build, and Code also the functions that it binds. CodeOf returns that of another node.
	Program, Code string
	CodeOf        func(peer.NodeID) string
	FS            vfs.FS
	Dir           string // the locked data directory
	// Dev makes the warden suspect no turn, because debuggers and hot reloaders kill processes all the time.
	Dev bool

	// InGo reports whether nodes run an activity, and not workers. Own are those of the cluster itself.
	InGo func(history.Work) bool
	Own  []string
	// OnWorker reports whether a worker that is still connected to this node has an attempt.
	OnWorker func(contract.AttemptID) bool
	// WorkerProgram stands for the releases of the Go workers that run an activity; it is empty without such workers.
	WorkerProgram func(history.Work) string
	// Connected reports whether a Go worker of a release is connected that runs some work.
	Connected func(_ history.Work, code string) bool
	// Nodes returns the nodes that are alive. Leaders yields the leaders on this node.
	Nodes   func() []peer.NodeID
	Leaders iter.Seq[Leader]
	// Released has these leaders try their parked instances again.
	Released func()

	RPC *rpc.Endpoint
	Log *slog.Logger
	// Ctx ends with the node. Tasks counts the goroutines that run under it.
	Ctx   context.Context
	Tasks *sync.WaitGroup
}

// Warden decides where and when the suspects of a node run. For attempts it implements [suspicion.Warden], and is the
// [leader.Dispatcher] of its node's leaders, whose calls it passes on. It is safe for concurrent use.
type Warden struct {
	// Dispatcher is set before the node runs. Its nodes have the labels of [Labels].
	leader.Dispatcher

	Turns *TurnWarden

	cfg   Config
	died  bool // the previous process of this node ended without a planned stop
	table table
	// uncounted are the deaths that the previous process has left for [Warden.Introduce].
	uncounted []note
	changing  sync.Mutex // held from a change of an activity until it is saved
	saving    sync.Mutex // held while a file of the table is written

	news chan struct{} // capacity 1: the others must hear of something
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
	passed   []contract.AttemptID // that have outlived their trials here, until the others are told
}

var _ suspicion.Warden = (*Warden)(nil)

// scope is a set of processes that share trials: the nodes if it is empty, else the workers of a task hub.
type scope = history.TaskHub

// recently is how long after a loss the next death is taken to have the same cause.
const recently = 10 * time.Minute

// New returns the warden of a node, with what its previous process knew.
func New(cfg Config) *Warden {
	now := time.Now()
	w := &Warden{
		cfg: cfg, died: markServing(cfg), table: table{rows: make(map[subject]row)}, news: make(chan struct{}, 1),
		nodes: map[peer.NodeID]*node{cfg.Self: {process: cfg.Process, program: cfg.Program, started: now, closed: make(map[scope]time.Time)}},
		asks:  make(map[askKey]*ask), grounds: make(map[scope]*ground),
	}
	w.Turns = &TurnWarden{warden: w, cfg: &w.cfg, table: &w.table, changed: make(chan struct{}, 1), waits: make(map[subject]*wait), refused: make(map[subject]bool)}
	w.load(now)
	running := w.Turns.notes.open(cfg)
	if !w.died {
		return w
	}
	cfg.Log.Warn("the previous process of this node ended without a stop", "suspects", len(running))
	w.uncounted = append(w.uncounted, running...)
	w.Turns.notes.want()
	w.nodes[cfg.Self].crashed = now
	w.ground("").settled = now.Add(settleTime)
	for s, r := range w.table.all() {
		if s.Kind == activityKind && s.Hub == "" && now.Sub(r.Suspected) < recently { // suspects are about to come
			w.close("", now.Add(settleTime))
		}
	}
	return w
}

// Serve answers the calls of other nodes.
func (w *Warden) Serve() {
	methodNews.Handle(w.cfg.RPC, w.handleNews)
	methodPlace.Handle(w.cfg.RPC, w.handlePlace)
}

// Introduce counts the death of the previous process for the turns that it was running, and tells the nodes of
// the stored layout, which may be nil. Call it before this node votes: its vote may let another node lead, and run the
// same code.
func (w *Warden) Introduce(ctx context.Context, known *layout.Layout) {
	var nodes []peer.NodeID
	if known != nil {
		for _, n := range known.Nodes {
			nodes = append(nodes, n.Name)
		}
	}
	if w.died {
		w.greetAll(ctx, nodes) // first, because a change of an outdated record would replace what they know
	}
	for _, n := range w.uncounted {
		w.Turns.countDeath(n)
	}
	if w.saveTurns(); len(w.uncounted) > 0 {
		w.greetAll(ctx, nodes)
	}
	w.uncounted = nil
}

// Start tells the other nodes the news, and ends holds, until the node stops. The membership must have started.
func (w *Warden) Start() {
	w.cfg.Tasks.Go(w.spreadNews)
	w.cfg.Tasks.Go(w.Turns.review)
	if w.table.turns.Load() > 0 {
		w.Turns.wake()
	}
}

// Close ends the notes. Call it when no turn runs any more.
func (w *Warden) Close() error { return w.Turns.notes.close() }

func (w *Warden) scopeOf(work history.Work) scope {
	if w.cfg.InGo(work) {
		return ""
	}
	return work.Hub
}

func (w *Warden) nameOf(work history.Work) activityName {
	return activityName{w.scopeOf(work), work.Name}
}

// workerProgram returns the program of the workers that run a name. Only Go workers tell theirs.
func (w *Warden) workerProgram(n activityName) string {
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

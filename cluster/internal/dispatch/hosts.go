package dispatch

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster/internal/hosts/activities"
	"github.com/reprise-run/reprise/cluster/internal/hosts/calls"
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/remotecode"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/news"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/stall"
)

// Config has the settings and the parts of a node that [Hosts] needs.
type Config struct {
	// These settings are those of cluster.Config.
	Dev, Preflight                              bool
	FS                                          vfs.FS
	DataDir, Program                            string
	Labels                                      map[string]string
	Samples                                     []string
	WorkerStepTimeout, WorkerActivityTimeout    time.Duration
	WorkerOperationTimeout, WorkerActivityGrace time.Duration

	Self    peer.NodeID
	Process uint64
	Log     *slog.Logger
	Ctx     context.Context // ends when the node stops
	Tasks   *sync.WaitGroup // everything that runs under Ctx
	Memory  memory.Budget

	Code     *Code
	Data     *local.DataDir
	RPC      *rpc.Endpoint
	Members  *local.Members
	Layouts  *local.Layouts
	Replicas *local.Replicas
	Feed     *news.Feed

	// Announce tells the other nodes what has changed about this one.
	Announce func()
	// HasBegunStop reports whether a graceful stop has begun.
	HasBegunStop func() bool
	// Ready returns when every partition has a leader.
	Ready func(context.Context) error
	// Histories returns what preflight reads of one task hub, and AllHistories of all. [New] calls neither.
	Histories    func(history.TaskHub) rollout.Source
	AllHistories func(context.Context) (rollout.Source, error)
}

// Hosts is a node's view of all processes that run users' code. It is safe for concurrent use.
//
// Each of its parts knows one kind of host, or one side of releases. They ask each other through the methods of Hosts.
type Hosts struct {
	Executor    *workers.Executor    // runs orchestrators and entities, on a worker of the Durable Task protocol or through GoCode
	GoCode      *remotecode.Executor // runs them on a node or a Go worker
	Gateway     *gateway.Gateway     // the Go workers that are connected to this node
	Pool        *workers.Pool        // the other workers that are connected to this node
	Directory   *workers.Directory   // the workers of all nodes
	GoNames     *local.GoNames       // the names that nodes bind
	GoIndex     *rollout.Index       // the names and releases of Go workers
	GoPreflight *rollout.Preflight   // checks new releases of Go workers
	Calls       *calls.Router        // chooses the release for an activity
	Drains      Drains

	// The node sets these two before it serves.
	Dispatcher *activities.Dispatcher // finds a host for each attempt of this node's leaders
	Runner     *activities.Runner     // runs the attempts that this node has got

	cfg      Config
	self     peer.NodeID
	process  uint64
	log      *slog.Logger
	ctx      context.Context
	memory   memory.Budget
	code     *Code
	data     *local.DataDir
	rpc      *rpc.Endpoint
	members  *local.Members
	layouts  *local.Layouts
	replicas *local.Replicas
}

// New makes the parts, and gives each the others that it needs.
func New(c Config) *Hosts {
	h := &Hosts{
		cfg: c, self: c.Self, process: c.Process, log: c.Log, ctx: c.Ctx, memory: c.Memory, code: c.Code,
		data: c.Data, rpc: c.RPC, members: c.Members, layouts: c.Layouts, replicas: c.Replicas,
	}
	h.GoCode = remotecode.New(h.self, h.code, h.rpc, h.nodesWithOrchestrator, h.nodesWithEntity)
	h.GoCode.Replays = h.memory.Replays
	if !c.Dev && idle.Of(h.ctx) == nil { // a breakpoint, or the sleep of a test's node, is no stall
		h.GoCode.Stalls = stall.NewWatch(stall.NodeLimit)
	}
	h.Gateway, h.Calls = h.newGateway(), h.newCalls()
	h.newRolloutParts()
	h.newWorkerParts()
	h.connectGoCode()
	return h
}

// Serve sets what the parts answer to other nodes.
func (h *Hosts) Serve() {
	methodCodecWait.Handle(h.rpc, h.handleCodecWait)
	h.Dispatcher.Serve()
	h.GoCode.Serve()
	h.Pool.Serve()
	h.GoIndex.Serve()
	h.Gateway.Serve()
}

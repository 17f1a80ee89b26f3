package remotecode

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/cluster/internal/hosts/rollout"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/stall"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/partition/leader"
)

// Code is the code that this node binds. An error is [contract.ErrUnbound] if it does not bind
// a name, and a [history.NondeterminismError] if the code does not fit the history.
type Code interface {
	leader.Executor
	leader.EntityExecutor
}

// Binders returns the other nodes that bind a name, in order.
type Binders func(name string) []peer.NodeID

// cluster is what an executor knows about other hosts, besides the names that nodes bind. Only CallWorker may block.
type cluster struct {
	// Workers returns the workers of a task hub. If it is nil, so may be the other functions below.
	Workers    func(history.TaskHub) []history.Worker
	CallWorker func(ctx context.Context, w *history.Worker, method string, body []byte) ([]byte, error)
	Drained    func(peer.NodeID) bool
	// Nearness says how near the node of a worker is.
	Nearness func(peer.NodeID) nearby.Nearness
	// HasSide reports whether a worker has a side connection to this node, which CallWorker uses.
	HasSide func(*history.Worker) bool
	// Withheld reports whether a worker binds a name that has not passed preflight there.
	Withheld func(history.Work) bool
	// Warden holds code that ends its host. It may be nil.
	Warden *suspects.TurnWarden
	// Recovered is called when a worker answers again that was silent.
	Recovered func()
	// ReleaseOf identifies the release of the code on a Go worker, or else on a node.
	ReleaseOf func(*history.Worker, peer.NodeID) uint64
	// ReleaseName is like ReleaseOf, but returns the name of the release, if it has one.
	ReleaseName func(*history.Worker, peer.NodeID) string
	// Older returns the releases before the writer of an entity's state. It may be nil.
	Older func(work history.Work, writer uint64, created time.Time) []uint64
	// Dev is set if hosts may stand at a breakpoint. Then none counts as silent.
	Dev bool
	// Route says which releases may run a step; nil: all.
	Route func(rollout.Run) *rollout.Route
	// NewFields returns the fields of messages that a release must not drop in a run, or nil.
	NewFields func(run rollout.Run, release uint64) *codecs.NewFields
	// TookChild is called when a release other than the caller's has run a child for the first time. It may be nil.
	TookChild func(run rollout.Run, release uint64, input history.Payload)
	// KeptBytes is the memory for knowing where executions are. 0: a default.
	KeptBytes int64
}

// Executor runs code here or elsewhere, for all leaders on this node. It is safe for
// concurrent use.
type Executor struct {
	// Replays has the memory for large requests of other nodes. It may be nil. Set it before [Executor.Serve].
	Replays *memory.Pool
	// Stalls says when the node has just woken up, and must begin no turn. It may be nil. Set it before the first call.
	Stalls *stall.Watch
	// Cluster is set by the node before the first call. The node then also calls [Executor.Run].
	Cluster cluster

	serving        atomic.Int64 // see [Executor.Serving]
	overdraft      overdraft
	self           peer.NodeID
	code           Code
	rpc            *rpc.Endpoint
	orchestrations Binders
	entities       Binders
	hosts          *hosts      // to which this node sends steps
	host           *steps.Host // for the steps of other nodes
}

var (
	_ leader.Executor       = (*Executor)(nil)
	_ leader.EntityExecutor = (*Executor)(nil)
)

// New returns the executor of a node. orchestrations and entities find the nodes that bind
// them.
func New(self peer.NodeID, code Code, r *rpc.Endpoint, orchestrations, entities Binders) *Executor {
	e := &Executor{self: self, code: code, rpc: r, orchestrations: orchestrations, entities: entities, host: steps.NewHost(code, code)}
	e.Cluster.ReleaseOf = func(*history.Worker, peer.NodeID) uint64 { return 0 }
	e.Cluster.ReleaseName = func(*history.Worker, peer.NodeID) string { return "" }
	e.Cluster.Route = func(rollout.Run) *rollout.Route { return nil }
	e.Cluster.NewFields = func(rollout.Run, uint64) *codecs.NewFields { return nil }
	e.Cluster.Nearness = func(peer.NodeID) nearby.Nearness { return nearby.Far }
	e.Cluster.HasSide = func(*history.Worker) bool { return false }
	e.hosts = newHosts(&e.Cluster)
	return e
}

// Serving returns how many episodes and runs of operations this node has from other nodes now.
func (e *Executor) Serving() int { return int(e.serving.Load()) }

// HostsChanged is called after Go workers have come, gone or changed, and after a node was drained.
func (e *Executor) HostsChanged() { e.hosts.changed() }

// Forget implements [leader.Executor].
func (e *Executor) Forget(key contract.ExecutionKey) {
	e.hosts.forget(key)
	e.code.Forget(key)
}

// ForgetEpoch implements [leader.Executor].
func (e *Executor) ForgetEpoch(partition uint32, epoch uint64) {
	e.hosts.forgetEpoch(partition, epoch)
	e.code.ForgetEpoch(partition, epoch)
}

// bounded runs user code for another node. It returns when ctx is done, even if the code does
// not yield.
func bounded[A any](ctx context.Context, run func() (A, error)) (A, error) {
	type outcome struct {
		answer A
		err    error
	}
	ended := make(chan outcome, 1)
	go func() {
		answer, err := run()
		ended <- outcome{answer, err}
	}()
	select {
	case o := <-ended:
		return o.answer, o.err
	case <-ctx.Done():
		var none A
		return none, ctx.Err()
	}
}

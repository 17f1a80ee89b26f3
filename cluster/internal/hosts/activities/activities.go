package activities

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/stall"
	"github.com/reprise-run/reprise/partition/leader"
)

// Config is what activities need of the node that they run on.
type Config struct {
	Self peer.NodeID
	// Process is the random number of this process of the node.
	Process uint64
	// Release names the release of the node's code in the results of its attempts. It may be empty.
	Release string
	// Capacity is how many attempts run here at a time.
	Capacity int
	Code     Code
	Leaders  Leaders
	Peers    Peers
	RPC      *rpc.Endpoint
	Log      *slog.Logger
	// FormatLevel returns that of the cluster. It does not block. Nil: [history.NewestLevel].
	FormatLevel func() int
	// BoundAs returns work under the name of the function that runs it; see [reprise.OtherActivities]. Nil: that is its own.
	BoundAs func(history.Work) history.Work
	// WorkerCapacity returns how many attempts of an activity the workers of a node take at a time.
	// TakeByWorker gives an attempt to a worker of this node, and returns nil if none has room. It must not call
	// done itself, because the runner holds its mutex; cancel may. Neither may block. returned is as in [Code].Start.
	// Nil: there are no workers.
	WorkerCapacity func(peer.NodeID, history.Work) int
	TakeByWorker   func(task contract.ActivityTask, done func(result contract.ActivityResult, returned <-chan struct{})) (cancel func())
	// TimeLeftOnWorkers returns in how long such attempts time out; a timeout may begin late there. It may be nil.
	TimeLeftOnWorkers func() map[contract.AttemptID]time.Duration
	// HasWorkers reports whether workers on a node may run activities of a task hub. Nil: there are no workers.
	HasWorkers func(peer.NodeID, history.TaskHub) bool
	// HadWorkers reports whether any node has workers of a task hub, or had them when it went. It may be nil.
	HadWorkers func(history.TaskHub) bool
	// HadOtherSDKs is HadWorkers without Go workers. It may be nil.
	HadOtherSDKs func(history.TaskHub) bool
	// SilentNode returns when the last node has left that may only be cut off, and is not among the present ones.
	// SilentWorker returns when this node has last given up a worker of another SDK that may run a function of a slot.
	// They return zero if there is none, and may be nil.
	SilentNode   func(present map[peer.NodeID]uint64) time.Time
	SilentWorker func(history.Slot) time.Time
	// HasWitnesses is set if other nodes know the slow attempts of such workers. Witnessed returns the matching ones
	// that this node knows. It may be nil, and must not block.
	HasWitnesses bool
	Witnessed    func(match func(contract.AttemptID) bool) []local.Witnessed
	// AfterRestart returns the task hubs in which such workers may have attempts that no node knows, and how long this
	// node waits for them; 0 if it has not just restarted. It may be nil.
	AfterRestart func() ([]history.TaskHub, time.Duration)
	// EarlierHubs had Go workers before this process began, which may come back and say what they still run.
	// EarlierSDKHubs had other workers, which cannot say that.
	EarlierHubs, EarlierSDKHubs map[history.TaskHub]bool
	// Gateway has the Go workers of this node, and GoWorkers returns those of the cluster; see
	// [Dispatcher.GoWorkersChanged]. Nil: there are none.
	Gateway   *gateway.Gateway
	GoWorkers func() []history.Worker
	// StoreSightings, which may be nil, durably replaces the workers that the next process gets for [Whereabouts.Expect].
	StoreSightings func([]local.Sighting) error
	// Nearness says how near a node with Go workers is. Nil: all are far.
	Nearness func(peer.NodeID) nearby.Nearness
	// PartitionOf returns the partition of an instance. It is needed with Gateway.
	PartitionOf func(history.Slot) uint32
	// WatchAttempt is called when an attempt begins here or on a worker of this node. It returns what to call at its
	// end. Both may be nil.
	WatchAttempt func(*contract.ActivityTask) func(result contract.ActivityResult, returned <-chan struct{})
	// Own are activities of the cluster itself. Nodes have spare room for them, so that they run when
	// those of users fill all nodes.
	Own []string
	// Yielded reports whether the nodes leave an activity that they bind to the workers of its task hub. It may be nil.
	Yielded func(history.Work) bool
	// HubLimit returns how many activities of a task hub may run at the same time in the whole cluster.
	// 0: no limit.
	HubLimit func(history.TaskHub) int
	// Clock returns a time that is about the same on all nodes, even if some of their clocks are wrong.
	Clock func() time.Time
	// StopGrace is how long a stop of this node waits for attempts in Go, and WorkerStopGrace for those of workers.
	StopGrace, WorkerStopGrace time.Duration
	// Measure gets each attempt that has ended here. It may be nil.
	Measure func(hub history.TaskHub, activity string, result contract.ActivityResult)
	// Isolated reports whether the reason why an attempt waits must not name other task hubs. It may be nil.
	Isolated func() bool
	// Stalls says when the node has just woken up, and must begin no attempt. It may be nil.
	Stalls *stall.Watch
	// Memory is the budget of the node. The zero value has no limits.
	Memory memory.Budget
	// Ctx ends with the node. Tasks counts the goroutines and attempts that run under it.
	Ctx   context.Context
	Tasks *sync.WaitGroup
}

// Code is the activities that this process binds.
type Code interface {
	// Activities returns their names, sorted.
	Activities() []string
	// Binds reports whether an activity is among them.
	Binds(activity string) bool
	// Limits returns the limits of an activity.
	Limits(activity string) reprise.ActivityLimits
	// Start starts an attempt, and does not block. It calls ended when the function has returned, or sooner if
	// ctx is done. Then returned is closed when the function has returned; otherwise it is nil. It calls beat
	// with each heartbeat. Both are called from other goroutines.
	Start(ctx context.Context, task contract.ActivityTask, beat func(progress history.Payload), ended func(_ contract.ActivityResult, returned <-chan struct{}))
}

// Leaders finds the leaders of partitions.
type Leaders interface {
	// Here returns the leader of a partition and its epoch; nil if it is not on this node.
	Here(partition uint32) (*leader.Leader, uint64)
	// AllHere returns all leaders on this node, in a new slice.
	AllHere() []*leader.Leader
	// Find returns the node that leads a partition, as far as this node knows.
	Find(partition uint32) (peer.NodeID, bool)
	// Hint remembers that a node is said to lead a partition; "" forgets it.
	Hint(partition uint32, node peer.NodeID)
	// NotHere returns the error for a request that came to the wrong node.
	NotHere(partition uint32) error
}

// Peers knows which nodes are alive.
type Peers interface {
	// Processes returns the nodes that are alive, including this one, each with the number of
	// its process.
	Processes() map[peer.NodeID]uint64
	// Isolated reports whether this node may see only a part of the cluster: it sees no other
	// node although there are some, or does not know the layout yet.
	Isolated() bool
	// Gone reports whether the process of a node that did not answer has ended.
	Gone(node peer.NodeID) bool
	// Answered notes that a node has answered.
	Answered(node peer.NodeID)
}

// New returns both sides of a node.
func New(cfg Config) (*Dispatcher, *Runner) {
	d, w := newDispatcher(cfg), newRunner(cfg)
	d.runner, w.dispatcher = w, d
	return d, w
}

// Serve answers the calls of other nodes.
func (d *Dispatcher) Serve() {
	r, w := d.cfg.RPC, d.runner
	r.Handle(methodRun, w.handleRun)
	methodCancel.Handle(r, w.handleCancel)
	methodSurvey.Handle(r, w.handleSurvey)
	methodClaims.Handle(r, w.handleClaims)
	methodMissing.Handle(r, w.handleMissing)
	methodShares.Handle(r, w.handleShares)
	methodBorrow.Handle(r, w.handleBorrow)
	methodRunning.Handle(r, w.handleRunning)
	methodLeaving.Handle(r, d.handleLeaving)
	r.Handle(methodResults, d.handleResults)
	methodHeartbeats.Handle(r, d.handleHeartbeats)
	methodWrites.Handle(r, d.handleWrites)
	methodTraces.Handle(r, d.Functions.handleTraces)
	methodRoom.Handle(r, d.handleRoom)
}

// Start starts what a runner does all the time, until the node stops.
func (w *Runner) Start() {
	w.cfg.Tasks.Go(func() { w.tellHeartbeats(w.cfg.Ctx) })
	w.cfg.Tasks.Go(func() { w.buffers.Run(w.cfg.Ctx, w.sendBatches) })
	w.cfg.Tasks.Go(func() { w.keepShares(w.cfg.Ctx) })
}

// ownRoom is how many attempts beyond its capacity a node runs for the cluster itself.
const ownRoom = 4

// spare returns the room for an activity beyond the capacity of a node.
func (c *Config) spare(activity string) int {
	if slices.Contains(c.Own, activity) {
		return ownRoom
	}
	return 0
}

// function returns a user under the name of the function that runs its activity.
func (c *Config) function(u slots.User) slots.User {
	if c.BoundAs != nil {
		u.Activity = c.BoundAs(history.Work{Hub: u.Hub, Kind: history.ActivityWork, Name: u.Activity}).Name
	}
	return u
}

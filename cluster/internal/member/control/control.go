package control

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Config has the settings of a node, and the parts that control uses.
type Config struct {
	Self            peer.NodeID
	Log             *slog.Logger
	FormatLevel     int              // the newest that this program knows
	BootstrapExpect int              // how many nodes create the cluster; 0: this node only joins
	Partitions      int              // of a new cluster; 0: [DefaultPartitions]
	UpgradeAfter    time.Duration    // for how long all nodes must know a level; negative: only on request
	Clock           func() time.Time // the wall clock

	Data     *local.DataDir
	Host     *raftlog.Host
	Disk     *DiskSpeed
	Members  *local.Members
	Layouts  *local.Layouts
	Replicas *local.Replicas
	Changed  *local.Broadcast // layout, members, replicas or leaders changed
	Router   *route.Router
	RPC      *rpc.Endpoint
	Relay    *peer.Relay
	Tasks    *sync.WaitGroup // the node waits for them when it stops

	// Describe returns what this node says of itself, and Announce tells it to the others.
	Describe func() gossip.Member
	Announce func()
	// Unanswered says which addresses to join have not answered, and why.
	Unanswered func() []string
	// PartlyAnswered says which names to join have answered at only some of their addresses.
	PartlyAnswered func() []string
	// NeededBy returns the groups that still need this node.
	NeededBy func(context.Context) ([]uint32, error)
	// Isolated reports whether callers must not learn the names of other task hubs.
	Isolated func() bool
	// AskAll asks all members about themselves. Those that do not answer are missing.
	AskAll func(context.Context) map[peer.NodeID]*local.NodeInfo
	// FollowRevocations returns when those of the newest layout are in force on this node.
	FollowRevocations func()
}

// Control has the parts of this package for one node. It is safe for concurrent use.
type Control struct {
	System    *System
	Bootstrap *Bootstrap
	Joiner    *Joiner
	Upgrades  *Upgrades
	Clocks    *Clocks
	Fitness   *Fitness

	cfg Config
}

// New makes the parts and gives each the others that it needs. It starts nothing.
func New(cfg Config) *Control {
	c := &Control{cfg: cfg}
	c.System = &System{log: cfg.Log, known: cfg.FormatLevel, data: cfg.Data, layouts: cfg.Layouts, members: cfg.Members}
	c.Bootstrap = &Bootstrap{
		self: cfg.Self, log: cfg.Log, known: cfg.FormatLevel, expect: cfg.BootstrapExpect, partitions: cfg.Partitions, data: cfg.Data, rpc: cfg.RPC, host: cfg.Host,
		members: cfg.Members, layouts: cfg.Layouts, replicas: cfg.Replicas, announce: cfg.Announce,
		unanswered: cfg.Unanswered, partlyAnswered: cfg.PartlyAnswered,
	}
	c.Joiner = &Joiner{
		self: cfg.Self, log: cfg.Log, known: cfg.FormatLevel, data: cfg.Data, rpc: cfg.RPC, members: cfg.Members, layouts: cfg.Layouts, router: cfg.Router,
		replicas: cfg.Replicas, system: c.System, bootstrap: c.Bootstrap, describe: cfg.Describe, neededBy: cfg.NeededBy,
	}
	c.Upgrades = &Upgrades{
		log: cfg.Log, known: cfg.FormatLevel, after: cfg.UpgradeAfter, data: cfg.Data, rpc: cfg.RPC, members: cfg.Members, layouts: cfg.Layouts,
		system: c.System, joiner: c.Joiner,
	}
	c.Clocks = &Clocks{
		self: cfg.Self, log: cfg.Log, now: cfg.Clock, rpc: cfg.RPC, layouts: cfg.Layouts, members: cfg.Members,
		readings: make(map[peer.NodeID]clockReading),
	}
	c.Fitness = &Fitness{
		isolated: cfg.Isolated,
		self:     cfg.Self, log: cfg.Log, rpc: cfg.RPC, members: cfg.Members, replicas: cfg.Replicas, relay: cfg.Relay, clocks: c.Clocks, disk: cfg.Disk,
		host: cfg.Host, layouts: cfg.Layouts, changed: cfg.Changed, failed: make(map[uint32]failedLead),
	}
	return c
}

// Serve answers the calls of other nodes.
func (c *Control) Serve() {
	r := c.cfg.RPC
	methodClock.Handle(r, c.Clocks.handle)
	methodFitness.Handle(r, c.Fitness.handle)
	methodLayout.Handle(r, c.Joiner.handleLayout)
	methodJoin.Handle(r, c.Joiner.handleJoin)
	methodRemove.Handle(r, c.System.handleRemove)
	methodRevoke.Handle(r, c.handleRevoke)
	methodDrain.Handle(r, c.System.handleDrain)
	methodReplace.Handle(r, c.System.handleReplace)
	methodUpgrade.Handle(r, c.Upgrades.handleUpgrade)
	methodSetHub.Handle(r, c.System.handleSetHub)
	methodSetCanary.Handle(r, c.System.handleSetCanary)
	methodWithdraw.Handle(r, c.System.handleWithdraw)
	methodRecordBackup.Handle(r, c.handleRecordBackup)
	methodResume.Handle(r, c.handleResume)
	methodFreeze.Handle(r, c.handleFreeze)
	methodPromise.Handle(r, c.Upgrades.handlePromise)
	methodCandidates.Handle(r, c.Bootstrap.handleCandidates)
	methodCreate.Handle(r, c.Bootstrap.handleCreate)
	methodWaiting.Handle(r, c.Bootstrap.handleWaiting)
	methodAccept.Handle(r, c.Bootstrap.handleAccept)
	methodDecided.Handle(r, c.Bootstrap.handleDecided)
	methodDecision.Handle(r, c.Bootstrap.handleDecision)
}

// SentForms returns the structs of these calls, for the test of their fields' names.
func SentForms() map[string]any {
	return map[string]any{
		"backup record":   backupRecord{},
		"canary request":  canaryRequest{},
		"withdrawal":      withdrawRequest{},
		"create request":  createRequest{},
		"drain request":   drainRequest{},
		"fitnessAnswer":   fitnessAnswer{},
		"join request":    joinRequest{},
		"layout request":  layoutRequest{},
		"level request":   levelRequest{},
		"remove request":  removeRequest{},
		"replace request": replaceRequest{},
		"resume request":  resumeRequest{},
		"revoke request":  revokeRequest{},
		"set hub request": setHubRequest{},
	}
}

// Leading returns what the node does while it leads a group. [local.Leading] explains the arguments.
func (c *Control) Leading(newLeader func(uint32, *raftlog.Leadership, []*leader.OversizedError) *leader.Leader, ended func(g uint32, epoch uint64)) local.Leading {
	return local.Leading{
		Await: c.Fitness.await, Reconcile: c.reconcile, System: c.System.lead, NewLeader: newLeader, Failed: c.Fitness.fail, Ended: ended,
	}
}

// reconcile moves a group, which this node leads, towards the layout until ctx is done.
func (c *Control) reconcile(ctx context.Context, g uint32, group *raftlog.Group) {
	r := reconciler{
		self: c.cfg.Self, log: c.cfg.Log, rpc: c.cfg.RPC, layouts: c.cfg.Layouts, members: c.cfg.Members, fitness: c.Fitness,
		changed: c.cfg.Changed, tasks: c.cfg.Tasks, g: g, group: group,
	}
	r.run(ctx)
}

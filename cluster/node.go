package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/admission"
	"github.com/reprise-run/reprise/cluster/internal/archive"
	"github.com/reprise-run/reprise/cluster/internal/backups"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/hosts/activities"
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/cluster/internal/inspect"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/news"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/cluster/internal/meters"
	"github.com/reprise-run/reprise/cluster/internal/schedules"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/background"
	"github.com/reprise-run/reprise/internal/blobs"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/memory"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/replay"
	"github.com/reprise-run/reprise/internal/valuefiles"
	"github.com/reprise-run/reprise/raftlog"
)

// Node is a node of a cluster. Its methods are safe for concurrent use.
//
// It consists of parts that own their state and lock it themselves. Node wires them, starts them and
// stops them. The calls of clients go to its rooms: see [Node.Runs] and the methods beside it.
type Node struct {
	cfg     Config
	log     *slog.Logger
	self    peer.NodeID
	process uint64 // a random number that differs in each process of the node
	code    *dispatch.Code
	memory  memory.Budget
	share   background.Share

	secrets *local.Secrets
	data    *local.DataDir
	access  *access.Control
	space   *local.DiskSpace
	net     peer.Network // for Raft, which copes with a cut link
	relay   *peer.Relay  // on net, for everything else
	closers []io.Closer  // what the node made itself, last made first
	host    *raftlog.Host
	rpc     *rpc.Endpoint
	repair  *storeRepair

	members     *local.Members
	skew        *skewGuard
	gossip      *gossip.Gossip // nil: cfg.Members
	layouts     *local.Layouts
	replicas    *local.Replicas
	router      *route.Router
	control     *control.Control
	admission   *admission.Gate
	disk        *control.DiskSpeed
	hosts       *dispatch.Hosts
	rooms       *manage.Rooms
	warden      *suspects.Warden
	messages    *route.Messages
	permits     *route.Permits
	held        *backups.Held
	archives    archive.Stores
	diagnosis   *diagnosis
	feed        *news.Feed
	spans       *meters.Spans // nil: not wanted
	workerSpans *gateway.Spans
	metrics     *meters.Counted
	http        *http.Server // nil: none
	console     http.Handler // nil: none

	revoked revocations

	ctx     context.Context // ends when the node stops
	cancel  context.CancelFunc
	tasks   sync.WaitGroup  // everything that runs under ctx
	news    chan struct{}   // capacity 1: the members may have changed
	changed local.Broadcast // layout, members, replicas or leaders changed

	registryOnce sync.Once
	registry     *prometheus.Registry // see [Node.Metrics]

	addrs      addresses
	announcing sync.Mutex // held while the others are told about this node

	stopBegan atomic.Pointer[time.Time] // nil: no graceful stop has begun

	mu       sync.Mutex // guards the fields below
	stopping bool
	failed   bool
}

// addresses are what a node advertises, after it has opened its ports. http is where it listens.
type addresses struct{ api, peer, gossip, http string }

// Start starts a node. It returns when the node serves; [Node.Ready] waits until it belongs to
// a cluster and finds leaders. ctx bounds the start only. Errors: [ErrConfig] and those beside
// it, and errors of the registry.
func Start(ctx context.Context, cfg Config, registry *reprise.Registry) (_ *Node, err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	runner, checked := &manage.JobRunner{}, dispatch.PreflightNames(registry)
	var n *Node
	registry = registry.With(jobs.Registry(runner)).With(schedules.Registry(func() *layout.Layout { return n.layouts.Current() }))
	if err := registry.Err(); err != nil {
		return nil, err
	}
	budget := memory.OfNode(ctx, cfg.Memory).Budget()
	options := executor.Options{Node: cfg.Name, Release: programOf(cfg), Logger: cfg.Logger, KeptExecutions: cfg.KeptExecutions, Memory: budget, Dev: new(atomic.Bool)}
	options.Dev.Store(cfg.Dev)
	options.Blobs = func() blobs.Store { return n.rooms.Blobs }
	n = &Node{
		cfg: cfg, log: cfg.Logger.With("node", cfg.Name), self: peer.NodeID(cfg.Name), process: rand.Uint64() | 1,
		code: dispatch.NewCode(registry, options), memory: budget, spans: meters.NewSpans(cfg.Spans), metrics: meters.NewCounted(), news: make(chan struct{}, 1),
		share: background.Share{Cores: cores()},
		addrs: addresses{api: cfg.APIAddr, peer: cfg.PeerAddr, gossip: cfg.GossipAddr},
	}
	n.disk = control.NewDiskSpeed(n.log)
	n.ctx, n.cancel = context.WithCancel(idle.With(context.Background(), idle.Of(ctx)))
	if err := n.start(ctx, runner, checked); err != nil {
		if n.repair != nil {
			n.repair.reportUnopened(ctx, err)
		}
		return nil, errors.Join(err, n.shutdown())
	}
	if p := inspect.Wanted(ctx); p != nil {
		*p = inspect.Parts{
			Data: n.data, Members: n.members, Layouts: n.layouts, Replicas: n.replicas, Router: n.router, Control: n.control,
			RPC: n.rpc, Executor: n.hosts.Executor, Changer: runner, Fatal: n.fatal,
			Histories: func(hub history.TaskHub) replay.Source { return n.rooms.Diagnosis.Histories(hub) },
		}
	}
	return n, nil
}

// start starts the parts from the disk up. A part may use those that were started before it.
// Preflight checks the given names: those of the user, without the built-in ones.
func (n *Node) start(ctx context.Context, runner *manage.JobRunner, checked []string) (err error) {
	watch := local.WatchStart(n.log, "its files")
	defer watch.End()
	n.secrets, err = local.OpenSecrets(local.SecretsConfig{
		Name: n.cfg.Name, TLSCert: n.cfg.TLSCert, TLSKey: n.cfg.TLSKey, TLSCA: n.cfg.TLSCA,
		GossipKey: n.cfg.GossipKey, GossipKeyFile: n.cfg.GossipKeyFile, Clock: n.cfg.Clock,
	}, n.log)
	if err != nil {
		return err
	}
	if n.data, err = local.OpenDataDir(n.cfg.FS, n.cfg.DataDir, n.self, n.cfg.Dev); err != nil {
		return err
	}
	if n.cfg.Dev {
		n.log.Info("this node is for development only", "data", n.cfg.DataDir)
	}
	n.layouts = local.NewLayouts(n.data, n.cfg.levelAlone())
	n.repair = &storeRepair{self: n.self, process: n.process, formatLevel: n.cfg.FormatLevel, log: n.log, data: n.data, layouts: n.layouts}
	n.data.OnFailure = n.fatal
	if err := n.openAccess(); err != nil {
		return err
	}
	if n.data.UsedReserve {
		n.log.Error("DISK IS FULL: the node has used its reserve of space to start; make space soon", "dir", n.cfg.DataDir)
	}
	record := n.data.Record()
	found := record.Layout
	if err := local.CheckFormat(record.Format, n.cfg.FormatLevel); err != nil {
		return fmt.Errorf("%s: %w", n.cfg.DataDir, err)
	}
	if n.cfg.BootstrapExpect > 1 && record.Cluster == "" && record.Bootstrap == nil && n.cfg.Members == nil && len(n.cfg.Join) == 0 {
		return fmt.Errorf("%w: bootstrap-expect is %d, but there is no node to join; "+
			"list the other nodes in --join (Config.Join), such as n2.example.com:4003, or set bootstrap-expect to 1 for a single node", ErrConfig, n.cfg.BootstrapExpect)
	}
	watch.WaitsFor("its addresses")
	n.skew = &skewGuard{Self: n.self, Level: n.cfg.FormatLevel, Log: n.log}
	if err := errors.Join(n.openNetwork(n.skew), n.openMembership(n.skew)); err != nil {
		return err
	}
	n.space = local.NewDiskSpace(n.log, n.data, n.members, n.announce, func() { n.held.DropAll() })
	startMembers := sync.OnceValue(func() error {
		err := n.members.Start(ctx, n.describe(), n.cfg.Join, n.wakeFollow)
		if errors.Is(err, gossip.ErrTooLong) {
			return local.Mark(err, ErrConfig)
		}
		return err
	})
	watch.WaitsFor("other nodes")
	if err := n.raiseDirectory(startMembers); err != nil {
		return err
	}
	if err := n.replaceStores(ctx, startMembers); err != nil {
		return err
	}
	record = n.data.Record()
	watch.WaitsFor("its stores")
	if err := n.openLog(); err != nil {
		return err
	}
	if err := n.checkReplicas(record); err != nil {
		return err
	}
	n.connect()
	runner.Use(n.rooms.Repairs)
	n.hosts.WatchStalls()
	n.hosts.YieldSamples()
	preflight := n.hosts.NewPreflight(checked)
	switch {
	case record.Cluster != "":
		n.layouts.Learn(record.Layout)
	case record.Bootstrap != nil:
		n.gossip.Expect(record.Bootstrap.Layout.Nodes)
	}
	n.handle()
	if err := n.openConsole(); err != nil {
		return err
	}
	watch.WaitsFor("its addresses")
	if err := n.serveHTTP(); err != nil {
		return err
	}
	if r, ok := n.net.(peer.LossReporter); ok {
		r.OnLost(n.processLost)
	}
	if t, ok := n.net.(interface{ Serve() }); ok {
		t.Serve()
	}
	watch.WaitsFor("other nodes")
	if err := startMembers(); err != nil {
		return err
	}
	n.announce() // gossip may have started before the layout was known
	n.observe()
	n.warden.Introduce(ctx, record.Layout)
	if record.Cluster != "" {
		watch.WaitsFor("its replicas")
		if err := n.replicas.StartAll(); err != nil {
			return err
		}
	}
	switch {
	case record.Cluster != "" || n.cfg.BootstrapExpect == 1:
	case n.cfg.BootstrapExpect == 0 && len(n.cfg.Join) == 0 && n.cfg.Members == nil:
		n.log.Warn("found no cluster in the data directory; if its volume is not mounted, mount it and restart the node",
			"dir", n.cfg.DataDir, "for-a-new-cluster", "reprise cluster create --nodes 1 --address "+n.cfg.APIAddr)
	default:
		n.log.Info("this node belongs to no cluster yet; it waits for other nodes", "bootstrap-expect", n.cfg.BootstrapExpect, "join", n.cfg.Join)
	}
	if preflight != nil {
		n.tasks.Go(func() { preflight.Run(n.ctx) })
	}
	if n.spans != nil {
		n.tasks.Go(func() { n.spans.Run(n.ctx, n.log) })
	} else {
		n.tasks.Go(func() { n.workerSpans.Run(n.ctx) })
	}
	if len(n.secrets.Followed) > 0 {
		n.tasks.Go(func() { n.secrets.Run(n.ctx) })
	}
	n.tasks.Go(func() { n.access.Run(n.ctx) })
	n.tasks.Go(func() { n.hosts.GoCode.Run(n.ctx) })
	n.tasks.Go(func() { n.follow(n.ctx) })
	orders := &orderWatch{storeRepair: n.repair, host: n.host, space: n.space, readiness: n.diagnosis.readiness, changed: &n.changed, askAll: n.askAll}
	n.tasks.Go(func() { n.endForReplace(n.ctx, orders) })
	n.tasks.Go(func() { orders.dropReplaced(n.ctx) })
	n.tasks.Go(func() { n.control.Fitness.Run(n.ctx) })
	n.tasks.Go(func() { n.space.Run(n.ctx, n.host, &n.share) })
	n.tasks.Go(func() { n.replicas.DropLeftovers(n.ctx, n.layouts, n.askAll) })
	n.tasks.Go(func() { n.control.Upgrades.Run(n.ctx) })
	n.tasks.Go(func() { n.rooms.Hubs.ForgetDeletedHubs(n.ctx) })
	n.tasks.Go(func() { n.rooms.Collector.Run(n.ctx) })
	if !n.cfg.Dev { // it would take a breakpoint for trouble between nodes
		n.tasks.Go(func() { n.diagnosis.run(n.ctx) })
	}
	n.tasks.Go(func() { n.feed.Run(n.ctx) })
	n.tasks.Go(func() { n.rooms.Flow.DeclareSchedules(n.ctx) })
	n.tasks.Go(func() { n.rooms.Hubs.CorrectOldSchedules(n.ctx, found) })
	n.tasks.Go(func() { n.control.CompleteFreezes(n.ctx) })
	n.tasks.Go(func() { n.hosts.GoIndex.Run(n.ctx) })
	n.tasks.Go(n.hosts.Calls.Run)
	n.tasks.Go(n.hosts.SpreadGoWorkers)
	n.tasks.Go(func() { n.rooms.Hubs.WatchCanaries(n.ctx) })
	n.tasks.Go(func() { n.hosts.GoPreflight.Run(n.ctx) })
	n.warden.Start()
	n.hosts.Runner.Start()
	n.hosts.Directory.Start()
	return nil
}

// openLog opens the stores of the Raft groups.
func (n *Node) openLog() (err error) {
	cfg := raftlog.Config{
		Self: n.self, Dir: n.data.RaftDir(), FS: n.cfg.FS, Network: n.net, Logger: n.log, OnFatal: n.fatal, Sleeper: idle.Of(n.ctx),
		CatchUpBytes: n.cfg.CatchUpDisk, SnapshotRate: n.cfg.SnapshotRate,
		EntryFilesFrom: 96 << 10, // entries of small turns stay below that, and need only one fsync
		ValueFilesFrom: 32 << 10, // a smaller value costs less than another fsync
		MayFileValues:  func() bool { return n.layouts.FormatLevel() >= history.ValueFilesLevel },
		TimeFsync: func(took time.Duration) {
			n.metrics.Fsync(took)
			n.disk.Observe(took)
		},
	}
	logBudget(n.log, n.memory.Limit)
	sizeLog(&cfg, n.memory)
	cfg.Background = &n.share
	if n.cfg.Dev { // it wins each election, and a debugger may stop it in the middle of an fsync
		const quick = 100 * time.Millisecond
		cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = quick, quick, quick
		cfg.StallTimeout, cfg.TimeFsync = devPatience, n.metrics.Fsync
	}
	if n.cfg.TuneRaft != nil {
		n.cfg.TuneRaft(&cfg)
	}
	if n.host, err = raftlog.Open(cfg); err != nil {
		return startError(err)
	}
	return nil
}

// checkReplicas returns an error if the disk has lost the only copy of the cluster's data.
func (n *Node) checkReplicas(record local.Record) error {
	if record.Cluster == "" || record.Layout == nil || len(record.Layout.Nodes) != 1 {
		return nil
	}
	groups := n.host.Groups()
	for _, g := range record.Layout.Groups() {
		if !slices.Contains(groups, raftlog.GroupID(g)) {
			return fmt.Errorf("%s: %w: the log of group %d is gone, and no other node has a copy; restore a backup", n.cfg.DataDir, ErrCorrupt, g)
		}
	}
	return nil
}

// connect makes the parts and gives each the others that it needs.
func (n *Node) connect() {
	n.relay = peer.NewRelay(n.net, n.members.Names, n.log)
	n.relay.LimitPassing(n.memory.Transit)
	n.rpc = rpc.New(n.ctx, n.relay, &n.tasks)
	n.replicas = local.NewReplicas(n.log, n.data, n.host, n.members, &n.changed, n.isStopping)
	checkPartitions := sync.OnceFunc(n.checkPartitions)
	n.layouts.OnChange = func() {
		n.gossip.Expect(n.layouts.Newest().Nodes)
		n.followRevocations()
		if n.layouts.Current() == nil {
			return
		}
		checkPartitions()
		n.hosts.FollowDrains()
		n.hosts.FollowReleases()
		n.announce()
		n.hosts.GoNames.Refresh()
		n.hosts.GoIndex.ForgetHubs(n.layouts.DeletedHubs())
		n.changed.Fire()
		for _, l := range n.replicas.Leaders() {
			l.HubsChanged()
		}
	}
	n.router = route.NewRouter(n.ctx, n.self, n.rpc, n.layouts, n.members, n.replicas, &n.changed)
	n.control = control.New(control.Config{
		Self: n.self, Log: n.log, FormatLevel: n.cfg.FormatLevel, BootstrapExpect: n.cfg.BootstrapExpect, Partitions: n.cfg.Partitions,
		UpgradeAfter: n.cfg.UpgradeAfter, Clock: n.cfg.Clock, Data: n.data, Host: n.host, Disk: n.disk, Members: n.members,
		Layouts: n.layouts, Replicas: n.replicas, Changed: &n.changed, Router: n.router, RPC: n.rpc, Relay: n.relay, Tasks: &n.tasks,
		Describe: n.describe, Announce: n.announce, Unanswered: n.gossip.Unanswered, PartlyAnswered: n.gossip.PartlyAnswered,
		NeededBy: func(ctx context.Context) ([]uint32, error) { return n.rooms.Admin.GroupsNeedingSelf(ctx) },
		Isolated: n.access.Isolates,
		AskAll:   n.askAll, FollowRevocations: n.followRevocations,
	})
	n.admission = admission.New(n.self, n.rpc, n.router, n.layouts)
	n.feed = news.New(news.Config{
		Self: n.self, Log: n.log, RPC: n.rpc, Members: n.members, Layouts: n.layouts, Led: n.replicas.Led,
		Changed: &n.changed, Stopped: n.ctx.Done(),
	})
	n.warden = n.newWarden()
	n.code.Warden = n.warden.Turns
	n.hosts = n.newHosts()
	n.workerSpans = gateway.NewSpans(n.hosts.Gateway, n.hosts.Directory.Workers)
	n.hosts.Dispatcher, n.hosts.Runner = activities.New(activities.Config{
		Self: n.self, Process: n.process, Capacity: n.cfg.Activities, Code: n.code, Leaders: n.router, Memory: n.memory,
		Peers: activityPeers{n.members, n.self, n.layouts}, RPC: n.rpc, Log: n.log, Ctx: n.ctx, Tasks: &n.tasks,
		Release: n.hosts.ReleaseName(nil, n.self), Stalls: n.hosts.GoCode.Stalls,
		Own: jobs.Activities(), Yielded: n.code.HasYielded, HubLimit: func(hub history.TaskHub) int { return n.layouts.Hub(hub).Limits.ConcurrentActivities },
		Measure: n.metrics.AttemptEnded, Clock: n.control.Clocks.Fastest, StopGrace: n.cfg.stopGrace(), WorkerStopGrace: n.WorkerStopGrace(),
		WorkerCapacity: n.hosts.Directory.Capacity, TakeByWorker: n.hosts.Pool.TakeActivity, HasWorkers: n.hosts.Directory.AnyAt, HadWorkers: n.hosts.Directory.AnyListed,
		TimeLeftOnWorkers: n.hosts.Pool.TimeLeft, HasWitnesses: n.hosts.Pool.HasWitnesses(), Witnessed: n.hosts.Directory.Witnessed, AfterRestart: n.hosts.Pool.AfterRestart,
		Gateway: n.hosts.Gateway, GoWorkers: n.hosts.GoWorkersToIndex, Nearness: n.hosts.Nearness, WatchAttempt: n.warden.WatchAttempt, PartitionOf: n.layouts.PartitionOf,
		HadOtherSDKs: n.hosts.Directory.AnyOfOtherSDKs, SilentWorker: n.hosts.Pool.LastSilence,
		SilentNode: func(present map[peer.NodeID]uint64) time.Time {
			return n.members.LastSilence(n.layouts.Current(), present)
		},
		BoundAs: n.hosts.BoundAs, FormatLevel: n.layouts.FormatLevel, Isolated: n.access.Isolates, StoreSightings: n.hosts.StoreSightings,
		EarlierHubs: n.hosts.GoIndex.Hubs(), EarlierSDKHubs: n.hosts.GoIndex.HubsWithSDKs(),
	})
	n.warden.Dispatcher, n.hosts.Calls.Dispatcher = n.hosts.Calls, n.hosts.Dispatcher
	n.hosts.Dispatcher.Whereabouts.Expect(n.data.Record().GoWorkers)
	n.messages = route.NewMessages(n.ctx, n.relay, n.router)
	n.permits = route.NewPermits(n.relay, n.router)
	n.held = backups.NewHeld()
	n.rooms = n.newRooms()
	n.warden.Turns.Instances = n.rooms.Runs
	n.diagnosis = &diagnosis{
		self: n.self, log: n.log, data: n.data, join: n.cfg.Join, members: n.members, layouts: n.layouts, replicas: n.replicas,
		expect: n.cfg.BootstrapExpect, unanswered: n.gossip.Unanswered, bootstrap: n.control.Bootstrap, askAll: n.askAll, describe: n.rooms.Admin.Describe,
		readiness: local.NewReadiness(n.layouts, n.members, n.replicas),
	}
	n.archives.Open = n.cfg.openArchive
	n.replicas.Leading = n.control.Leading(n.newLeader, func(g uint32, epoch uint64) {
		n.hosts.Dispatcher.ForgetPartition(g)
		n.hosts.Executor.ForgetEpoch(g, epoch)
	})
}

// handle sets what this node answers to others.
func (n *Node) handle() {
	r := n.rpc
	methodInfo.Handle(r, func(context.Context, peer.NodeID, rpc.None) (local.NodeInfo, error) { return n.info(), nil })
	methodUnopened.Handle(r, n.repair.handleUnopened)
	n.feed.Serve()
	n.admission.Serve()
	n.replicas.Serve(r)
	n.control.Serve()
	n.messages.Serve()
	n.permits.Serve()
	n.hosts.Serve()
	n.rooms.Serve()
	n.warden.Serve()
	n.router.Serve()
}

// Ready returns when the node knows the layout and every partition has a leader.
func (n *Node) Ready(ctx context.Context) error {
	for {
		changed := n.changed.Wait()
		d, err := n.rooms.Admin.Describe(ctx)
		if err == nil && !slices.ContainsFunc(d.Partitions, func(p api.Partition) bool { return p.Leader == "" }) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the cluster: %w", ctx.Err())
		case <-n.ctx.Done():
			return fmt.Errorf("%w: node is stopping", ErrUnavailable)
		case <-changed:
			chans.Sleep(ctx, route.FirstRetry)
		case <-time.After(route.LastRetry):
		}
	}
}

// StaleRejected returns how many log entries this node has refused since its start, because
// their leader had lost its leadership.
func (n *Node) StaleRejected() uint64 { return n.host.SkippedWrites() }

// State reads what this node's replicas have applied, for checks of a whole store. The keys of
// partition p begin with p in 4 bytes, big-endian. It must not be used after Stop.
func (n *Node) State() pebble.Reader { return n.host.State() }

// Values returns the files without which the large values of [Node.State] cannot be read.
func (n *Node) Values() *valuefiles.Files { return n.host.Values() }

// fatal reports an error after which the node must not serve any more.
func (n *Node) fatal(err error) {
	n.mu.Lock()
	first := !n.failed && !n.stopping
	n.failed = true
	n.mu.Unlock()
	if first {
		n.log.Error("node cannot go on", "error", err)
		if errors.Is(err, raftlog.ErrCorrupt) { // after other errors, the disk may hang
			n.repair.noteFailure()
			n.repair.endCopy()
		}
		n.cfg.OnFatal(startError(err))
	}
}

func (n *Node) isStopping() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.stopping
}

//go:build long

package outcomes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/roster"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
	"github.com/reprise-run/reprise/worker"
)

const (
	nodeCount, workerCount = 3, 2
	fewSlots               = 2
	dataDir                = "/data"
	// downtime is long enough for an election.
	downtime = 3 * time.Second
	raftPace = time.Second
)

// release is a release of the user's code.
type release string

const (
	release1   release = "1"
	release2   release = "2"     // adds a field to the entity
	badRelease release = "2-bad" // the same, with the mistakes of badInRelease
)

// world is a cluster with its Go workers. Unless it has guests, it must be used in a synctest bubble. It is safe for concurrent use.
type world struct {
	t       testing.TB
	ctx     context.Context // ends with the case
	with    []Feature
	code    func(*process) *reprise.Registry
	log     *slog.Logger
	network *peer.Memory
	roster  *roster.Roster
	nodes   []*host
	workers []*host
	tasks   sync.WaitGroup // all that ends with ctx
	exits   sync.WaitGroup // all that ends with a process
	planned chan struct{}  // has a token during a planned restart

	guests    *guests // nil unless the processes are real
	telemetry *telemetry
	values    valuewatch.Watch
	ambushes  ambushes

	mu       sync.Mutex // guards the fields below, and the fields of hosts and processes
	troubles []*trouble
	oldRules bool // for the processes that start from now on
}

// host is what survives the process of a node or a worker.
type host struct {
	name    string
	disk    *vfs.MemFS // nil for a worker
	release release
	process *process     // nil while it is down
	cuts    int          // fates that isolate it
	missed  atomic.Int32 // those of them that gossip has noticed
}

// process is one life of a node or a worker. Go cannot kill its goroutines, so services ignore them when it is dead.
type process struct {
	host     *host
	release  release
	oldRules bool // its new runs begin under them
	alive    context.Context
	die      context.CancelFunc
	stop     func(context.Context)
	stopped  bool // somebody has called stop
	conns    []net.Conn

	node    *cluster.Node
	door    *bufconn.Listener
	members *gossip
}

func (p *process) dead() bool { return p.alive.Err() != nil }

func (p *process) hangUp() {
	for _, conn := range p.conns {
		_ = conn.Close() // never fails
	}
}

// trouble is a time in which a host was not well.
type trouble struct {
	fate     Feature
	host     string
	from, to time.Time // to is zero while it lasts
}

// open starts all hosts with a release.
func (w *world) open(first release) {
	w.network, w.roster, w.planned = peer.NewMemory(1), roster.New(), make(chan struct{}, 1)
	w.oldRules = slices.Contains(w.with, OldRules)
	delay := time.Millisecond
	if slices.Contains(w.with, FarApart) {
		delay *= 30
	}
	w.network.SetUsual(peer.Fault{MinDelay: delay / 2, MaxDelay: delay})
	for i := range nodeCount {
		w.nodes = append(w.nodes, &host{name: fmt.Sprint("n", i+1), disk: vfs.NewCrashableMem(), release: first})
	}
	for i := 0; i < workerCount && slices.Contains(w.with, Workers); i++ {
		w.workers = append(w.workers, &host{name: fmt.Sprint("w", i+1), release: first})
	}
	w.startAll()
}

func (w *world) startAll() {
	for _, hosts := range [][]*host{w.nodes, w.workers} {
		var starts sync.WaitGroup
		for _, h := range hosts {
			starts.Go(func() { w.start(h) })
		}
		starts.Wait()
	}
}

// close ends all processes, after ctx has ended.
func (w *world) close() {
	w.endProcesses()
	time.Sleep(time.Minute) // for functions that ignore their context
}

func (w *world) endProcesses() {
	w.tasks.Wait()
	for _, h := range slices.Concat(w.workers, w.nodes) {
		w.kill(w.processOf(h))
	}
	w.exits.Wait()
}

// spawn runs a task in the background, unless the case is over.
func (w *world) spawn(task func()) {
	if w.ctx.Err() == nil {
		w.tasks.Go(task)
	}
}

// codeHosts returns the hosts that have the user's code.
func (w *world) codeHosts() []*host {
	if w.workers != nil {
		return w.workers
	}
	return w.nodes
}

func (w *world) processOf(h *host) *process {
	w.mu.Lock()
	defer w.mu.Unlock()
	return h.process
}

// start starts a process, and waits until it is ready or dead.
func (w *world) start(h *host) {
	w.mu.Lock()
	p := &process{host: h, release: h.release, oldRules: w.oldRules}
	launch := w.launchNode
	if w.guests != nil {
		launch = w.guests.launch
	} else if h.disk == nil {
		launch = w.launchWorker
	}
	w.mu.Unlock()
	p.alive, p.die = context.WithCancel(context.Background())
	if err := launch(p); err != nil {
		w.t.Errorf("start %s: %v", h.name, err)
		return
	}
	w.mu.Lock()
	h.process = p
	w.mu.Unlock()
	if p.node != nil {
		ctx, cancel := context.WithCancel(w.ctx)
		defer cancel()
		defer context.AfterFunc(p.alive, cancel)()
		_ = p.node.Ready(ctx) // if it never is, programs do not end
	}
}

func (w *world) launchNode(p *process) (err error) {
	name := p.host.name
	p.members, p.door = &gossip{Membership: w.roster.Process(), self: p.host, nodes: w.nodes}, bufconn.Listen(64<<10)
	cfg := cluster.Config{
		Name: name, DataDir: dataDir, APIAddr: name + ":4001", Partitions: 2, BootstrapExpect: nodeCount, Logger: w.log,
		FS: w.values.Disk(name, p.host.disk), Network: w.network.Node(peer.NodeID(name)), Members: p.members, Program: "server", Spans: w.telemetry.span,
		OnFatal: func(err error) { w.t.Errorf("node %s has failed: %v", name, err) },
		TuneRaft: func(c *raftlog.Config) {
			c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = raftPace, raftPace, raftPace, raftPace
			c.MemTableBytes, c.CacheBytes, c.CompactAtOnce = 256<<10, 8<<20, true
			c.ValueFilesFrom, c.ValueFileBytes = valueBytes, 256<<10
			if slices.Contains(w.with, Attachments) {
				c.ValueFileBytes, c.SnapshotLogBytes, c.TrailingLogBytes, c.TruncateEntries = 16<<10, 128<<10, 32<<10, 20
			}
		},
		TuneLeader: func(c *leader.Config) { c.Stage = w.values.Stage(name, c.Stage) },
	}
	if slices.Contains(w.with, Replays) {
		cfg.KeptExecutions = -1
	}
	if slices.Contains(w.with, Crowded) {
		cfg.Activities, cfg.Limits.Attempts = fewSlots, fewSlots
	}
	code := reprise.NewRegistry()
	if w.workers == nil {
		code, cfg.Program = w.code(p), string(p.release)
	}
	if p.node, err = cluster.Start(context.Background(), cfg, code); err != nil {
		return err
	}
	api := server.New(p.node, server.Config{Logger: w.log})
	w.exits.Go(func() { _ = api.Serve(p.door) }) // it ends with Stop
	p.stop = func(ctx context.Context) {
		p.node.PrepareStop(ctx)
		calls, cut := context.WithTimeout(ctx, 2*time.Second)
		defer cut()
		api.Stop(calls)
		_ = p.node.Stop(ctx) // a crash may interrupt it
	}
	return nil
}

func (w *world) launchWorker(p *process) error {
	c, err := w.connect(p)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	opts := []worker.Option{worker.WithName(p.host.name), worker.WithProgram(string(p.release)), worker.WithLogger(w.log)}
	if slices.Contains(w.with, Crowded) {
		opts = append(opts, worker.WithActivities(fewSlots))
	}
	ended := make(chan struct{})
	w.exits.Go(func() {
		defer close(ended)
		err := worker.Run(ctx, c, w.code(p), opts...)
		if err = errors.Join(err, c.Close()); err != nil && !p.dead() {
			w.t.Errorf("worker %s has failed: %v", p.host.name, err)
		}
	})
	p.stop = func(context.Context) { cancel(); <-ended }
	return nil
}

// connect returns a client whose connections break when the process at either end dies.
func (w *world) connect(from *process) (*client.Client, error) {
	var addresses []string
	for _, h := range w.nodes {
		addresses = append(addresses, h.name+":4001")
	}
	return client.Dial(addresses, client.WithPatience(patience), client.WithInterceptor(traceHalf), client.WithDialer(func(ctx context.Context, address string) (net.Conn, error) {
		to := w.processOf(w.nodes[slices.Index(addresses, address)])
		if to == nil || from.dead() {
			return nil, net.ErrClosed
		}
		conn, err := to.door.DialContext(ctx)
		if err != nil {
			return nil, err
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if to.dead() || from.dead() || from.host != nil && from.host.cuts > 0 {
			return nil, errors.Join(net.ErrClosed, conn.Close())
		}
		to.conns, from.conns = append(to.conns, conn), append(from.conns, conn)
		return conn, nil
	}))
}

// kill ends a process like a power failure, and reports whether it was running. No simulated time passes.
func (w *world) kill(p *process) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p == nil || p.host.process != p {
		return false
	}
	p.host.process = nil
	p.hangUp()
	if p.node != nil {
		w.network.Crash(peer.NodeID(p.host.name))
		p.host.disk = p.host.disk.CrashClone(vfs.CrashCloneCfg{})
		_ = p.members.Close() // never fails
	}
	p.die()
	if !p.stopped {
		p.stopped = true
		w.exits.Go(func() { p.stop(p.alive) })
	}
	return true
}

// crash kills a process at once, and starts another one later.
func (w *world) crash(p *process, fate Feature) bool {
	if !w.kill(p) {
		return false
	}
	over := w.troubled(fate, p.host)
	w.spawn(func() {
		defer over()
		if pause(w.ctx, downtime) {
			w.start(p.host)
		}
	})
	return true
}

// restart stops hosts as planned and starts them again, one after the other.
func (w *world) restart(fate Feature, hosts ...*host) {
	w.planned <- struct{}{}
	defer func() { <-w.planned }()
	for _, h := range hosts {
		p := w.beginStop(h)
		if p == nil {
			return
		}
		over := w.troubled(fate, h)
		if p.stop(p.alive); w.kill(p) && pause(w.ctx, downtime/2) {
			w.start(h)
			pause(w.ctx, raftPace)
		}
		over()
	}
}

// beginStop waits until a host has a process, which the caller must stop. It returns nil if the case is over.
func (w *world) beginStop(h *host) *process {
	for ; w.ctx.Err() == nil; pause(w.ctx, raftPace) {
		w.mu.Lock()
		if p := h.process; p != nil {
			p.stopped = true
			w.mu.Unlock()
			return p
		}
		w.mu.Unlock()
	}
	return nil
}

// deploy restarts hosts with another release.
func (w *world) deploy(r release, hosts ...*host) {
	w.mu.Lock()
	for _, h := range hosts {
		h.release = r
	}
	w.mu.Unlock()
	w.restart(Stop, hosts...)
}

// isolate cuts a host off from the nodes for a while. Its code still reaches the services.
func (w *world) isolate(h *host, fate Feature, d time.Duration) {
	over := w.troubled(fate, h)
	w.cut(h, 1)
	w.spawn(func() {
		defer over()
		if pause(w.ctx, downtime); d > downtime {
			w.miss(h, 1)
			pause(w.ctx, d-downtime)
			w.miss(h, -1)
		}
		w.cut(h, -1)
		pause(w.ctx, downtime)
	})
}

// cut changes the number of fates that isolate a host.
func (w *world) cut(h *host, change int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h.cuts += change
	if h.disk == nil {
		if h.process != nil && h.cuts > 0 {
			h.process.hangUp()
		}
		return
	}
	for _, other := range w.nodes {
		if on := h.cuts+other.cuts > 0; other != h {
			w.network.Cut(peer.NodeID(h.name), peer.NodeID(other.name), on)
			w.network.Cut(peer.NodeID(other.name), peer.NodeID(h.name), on)
		}
	}
}

// troubled notes the beginning of a trouble, and returns the function that notes its end.
func (w *world) troubled(fate Feature, h *host) (over func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := &trouble{fate: fate, host: h.name, from: time.Now()}
	w.troubles = append(w.troubles, t)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		t.to = time.Now()
	}
}

// troublesSince returns the troubles that had not ended at a time.
func (w *world) troublesSince(since time.Time) (all []trouble) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, t := range w.troubles {
		if t.to.IsZero() || t.to.After(since) {
			all = append(all, *t)
		}
	}
	return all
}

// pause sleeps, and reports whether ctx has lasted.
func pause(ctx context.Context, d time.Duration) bool {
	chans.Sleep(ctx, d)
	return ctx.Err() == nil
}

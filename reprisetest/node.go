package reprisetest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/roster"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

const (
	// raftPace and simulatedPace are the intervals of the log's timers. In real time they
	// can be short, because there are no other nodes to wait for. In simulated time they
	// are longer, because each timer of several nodes costs processor time. One node sleeps.
	raftPace, simulatedPace = 50 * time.Millisecond, 3 * time.Second
	// sharedPace replaces raftPace for several nodes, which must hear from each other on a busy machine.
	sharedPace = 500 * time.Millisecond
	// stopPatience limits the stop of the node at the end of the test.
	stopPatience = 30 * time.Second
)

// Node is a node in the process of a test, in a cluster of its own. With the option [Nodes], it
// stands for all nodes of that cluster. It is safe for concurrent use.
type Node struct {
	t        testing.TB
	registry *reprise.Registry
	options  options
	began    time.Time
	log      *slog.Logger
	network  *peer.Memory
	client   *client.Client
	watchdog watchdog
	panics   panics
	steps    steps
	injector *injector // nil outside of [Explore]
	// up holds a token while the node runs, and is closed when it has stopped. A crash takes
	// the token. With a mutex, simulated time would stand still while a second crash waits.
	up chan struct{}

	roster *roster.Roster
	hosts  []*host
	mu     sync.Mutex     // guards the disks and processes of the hosts
	ended  sync.WaitGroup // processes that have crashed
}

// host has the parts of a node that survive a crash.
type host struct {
	name, address string
	disk          *vfs.MemFS
	process       process // zero while the node is down
}

// process has the parts of a node that end in a crash.
type process struct {
	node    *cluster.Node
	server  *server.Server
	door    *bufconn.Listener
	members cluster.Membership
	conns   []net.Conn // the clients' ends
}

// Option configures a [Node].
type Option func(*options)

type options struct {
	patience time.Duration
	kept     int
	nodes    int
	labels   map[string]string
	fakes    []fake
	hub      history.HubSettings
	// plain leaves the code of the registry to others. Only the tests of this package set it, to run a Go worker.
	plain bool
	// mayPark lets a parked instance fail no test. Only those tests set it, too.
	mayPark bool
}

// Patience limits how long a call of the client may take. After that, the test fails and
// says what the orchestration waits for. The default is 30 days.
func Patience(d time.Duration) Option { return func(o *options) { o.patience = d } }

// Keep makes the node keep executions in memory between their episodes, as in production.
// By default, it replays the history for each episode. Use Keep for tests with thousands of
// events.
func Keep() Option { return func(o *options) { o.kept = 0 } }

// Retention sets how long a completed run stays until the node purges it. The default is that of a new cluster, seven
// days. With 0 all runs stay, so that a test may let months pass, and then look at them. Runs that have failed, or
// were canceled or terminated, always stay. A purge does not change [Node.Steps] and [Inputs].
func Retention(d time.Duration) Option { return func(o *options) { o.hub.Retain.Completed = d } }

// Labels sets the labels of the node, by which activities can choose their nodes.
func Labels(labels map[string]string) Option { return func(o *options) { o.labels = labels } }

// Start starts a node with the code of the registry, and stops it when the test ends. To
// simulate time, call it inside a bubble of testing/synctest.
func Start(t testing.TB, registry *reprise.Registry, opts ...Option) *Node {
	t.Helper()
	n := &Node{
		t: t, registry: registry, network: peer.NewMemory(1), roster: roster.New(),
		options: options{patience: 30 * 24 * time.Hour, kept: -1, nodes: 1, hub: history.DefaultHubSettings()},
		began:   time.Now(), up: make(chan struct{}, 1),
	}
	for _, opt := range opts {
		opt(&n.options)
	}
	if n.options.nodes < 1 || n.options.nodes > maxNodes {
		t.Fatalf("reprisetest: Nodes(%d): want 1 to %d", n.options.nodes, maxNodes)
	}
	var addresses []string
	for i := range n.options.nodes {
		addresses = append(addresses, fmt.Sprintf("127.0.0.1:%d", 4001+10*i)) // nothing listens there
		n.hosts = append(n.hosts, &host{name: fmt.Sprintf("n%d", i+1), address: addresses[i], disk: vfs.NewCrashableMem()})
	}
	n.registry = n.faked(registry).WrapActivities(n.withClient)
	n.watchdog.n, n.panics.n = n, n
	n.log = slog.New(&handler{n: n})
	dial := []client.Option{client.WithDialOptions(
		grpc.WithContextDialer(n.dial),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 1 << 62}),
		grpc.WithIdleTimeout(0),
	), client.WithInterceptor(n.watchdog.around), client.WithCodec(registry.Codec())}
	if len(n.hosts) > 1 {
		dial = append(dial, client.WithPatience(failoverPatience))
	}
	if in, ok := t.Context().Value(injectorKey{}).(*injector); ok {
		if len(n.hosts) > 1 {
			t.Fatalf("reprisetest: Explore runs one node, because it could not repeat the elections of several; leave out Nodes(%d)", len(n.hosts))
		}
		n.injector, n.registry = in, in.attach(n)
		// A series of crashes must not make the client give up.
		dial = append(dial, client.WithInterceptor(in.around), client.WithPatience(2*maxFaults*downtime))
	}
	c, err := client.Dial(addresses, dial...)
	if err != nil {
		t.Fatalf("reprisetest: %v", err)
	}
	n.client = c
	t.Cleanup(n.stop)
	defer func() { n.up <- struct{}{} }()
	if err := n.start(true); err != nil {
		t.Fatalf("reprisetest: start the node: %v", err)
	}
	return n
}

// Client returns a client of the node, with the codec of the registry. It is closed when the test ends.
func (n *Node) Client() *client.Client { return n.client }

// withClient lets an activity find the client with [client.From].
func (n *Node) withClient(fn reprise.ActivityFunc) reprise.ActivityFunc {
	return func(ctx context.Context, input history.Payload) (history.Payload, *history.Failure) {
		return fn(client.ContextWith(ctx, n.client), input)
	}
}

// Crash ends the node like a power failure, and starts it again with the data that had
// reached its disk. Calls of the client that are under way continue with the new node.
// With [Nodes], all nodes end and start, also those that were killed.
//
// Go cannot kill a goroutine. So the context of a running activity is canceled, and its
// result is lost.
func (n *Node) Crash() {
	n.t.Helper()
	if err := n.crash(); err != nil {
		n.t.Fatalf("reprisetest: %v", err)
	}
}

// crash does nothing if the node has stopped.
func (n *Node) crash() error {
	if _, ok := <-n.up; !ok {
		return nil
	}
	defer func() { n.up <- struct{}{} }()
	for _, h := range n.running() {
		if err := n.kill(h); err != nil {
			return fmt.Errorf("crash the node: %w", err)
		}
	}
	if err := n.start(false); err != nil {
		return fmt.Errorf("start the node again: %w", err)
	}
	return nil
}

// kill ends the process of a node, and keeps what has reached its disk.
func (n *Node) kill(h *host) error {
	n.mu.Lock()
	old := h.process
	if old.node == nil {
		n.mu.Unlock()
		return fmt.Errorf("it does not run")
	}
	h.process = process{}
	n.network.Crash(peer.NodeID(h.name))
	for _, conn := range old.conns { // the old node must not acknowledge what the copy of the disk lacks
		_ = conn.Close() // never fails
	}
	h.disk = h.disk.CrashClone(vfs.CrashCloneCfg{})
	n.mu.Unlock()
	n.ended.Go(func() {
		now, cancel := context.WithCancel(context.Background())
		cancel()
		old.server.Stop(now)
		_ = old.node.Stop(now) // its errors do not matter; the new node has a copy of the disk
	})
	return old.members.Close()
}

// start starts all nodes and waits until they are ready.
func (n *Node) start(first bool) error {
	ctx := context.Background()
	if n.injector != nil {
		defer n.injector.sequencer.awaitOpen(ctx)
	}
	for _, h := range n.hosts {
		if err := n.launch(h); err != nil {
			return err
		}
	}
	for _, h := range n.hosts {
		if err := n.processOf(h).node.Ready(ctx); err != nil {
			return err
		}
	}
	if !first { // the test may have changed the settings since
		return nil
	}
	return n.setRetention(ctx)
}

// setRetention gives all task hubs the [Retention] of the test.
func (n *Node) setRetention(ctx context.Context) error {
	for deadline := time.Now().Add(failoverPatience); ; {
		err := n.processOf(n.hosts[0]).node.Hubs().SetTaskHub(ctx, "", &n.options.hub)
		if !errors.Is(err, cluster.ErrUnavailable) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(raftPace) // the first leader may hand over to the preferred one, and nothing tells of that
	}
}

// launch starts a process of a node.
func (n *Node) launch(h *host) error {
	n.mu.Lock()
	disk := h.disk
	n.mu.Unlock()
	members := n.roster.Process()
	cfg := cluster.Config{
		Name: h.name, DataDir: "/data", APIAddr: h.address, Partitions: len(n.hosts), BootstrapExpect: len(n.hosts),
		Program:       "reprisetest",   // the default is a hash of the whole executable
		OperationWait: -1,              // no other code will come, so a misspelt name fails at once
		StopGrace:     5 * time.Second, // a test may end while an activity blocks for ever
		Labels:        n.options.labels, KeptExecutions: n.options.kept, Logger: n.log,
		FS: disk, Network: n.network.Node(peer.NodeID(h.name)), Members: members, TuneRaft: n.tuneRaft, TuneLeader: tuneLeader,
		OnFatal: func(err error) { n.watchdog.fail(fmt.Errorf("the node has failed: %w", err)) },
	}
	if n.injector != nil {
		starting := n.injector.starting(n)
		cfg.TuneLeader = func(c *leader.Config) { tuneLeader(c); starting(c) }
	}
	code := n.registry
	if n.options.plain {
		code, cfg.Labels = reprise.NewRegistry(), nil
	}
	var sleeper *idle.Sleeper
	if simulated() && len(n.hosts) == 1 {
		sleeper = idle.New()
	}
	node, err := cluster.Start(idle.With(context.Background(), sleeper), cfg, code)
	if err != nil {
		return err
	}
	p := process{node, server.New(node, server.Config{Logger: n.log, NoKeepalive: sleeper != nil}), bufconn.Listen(128 << 10), members, nil}
	go func() { _ = p.server.Serve(p.door) }() // it ends with Stop
	n.mu.Lock()
	defer n.mu.Unlock()
	h.process = p
	return nil
}

func (n *Node) processOf(h *host) process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return h.process
}

// running returns the nodes that have a process.
func (n *Node) running() []*host {
	return slices.DeleteFunc(slices.Clone(n.hosts), func(h *host) bool { return n.processOf(h).node == nil })
}

// tuneLeader makes the waits before retries exact, so that a test can rely on their times.
func tuneLeader(c *leader.Config) { c.RetryJitter = false }

// tuneRaft configures a small log with few timers.
func (n *Node) tuneRaft(c *raftlog.Config) {
	pace := raftPace
	if simulated() {
		pace = simulatedPace
	} else if len(n.hosts) > 1 {
		pace = sharedPace
	}
	c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout, c.CommitTimeout = pace, pace, pace, pace
	c.MemTableBytes, c.CacheBytes = 1<<20, 8<<20
	c.CompactAtOnce = true
}

// simulated reports whether time is simulated. In a bubble of testing/synctest it has no monotonic reading, in
// whatever year. Only the intervals of timers depend on this, and whether a node sleeps.
func simulated() bool {
	now := time.Now()
	return now == now.Round(0)
}

// dial connects the client to the current process of the node at an address.
func (n *Node) dial(ctx context.Context, address string) (net.Conn, error) {
	for _, h := range n.hosts {
		if door := n.processOf(h).door; h.address == address && door != nil {
			conn, err := door.DialContext(ctx)
			if err != nil {
				return nil, err
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			if h.process.door != door {
				_ = conn.Close() // never fails
				break
			}
			h.process.conns = append(h.process.conns, conn)
			return conn, nil
		}
	}
	return nil, fmt.Errorf("the node is down")
}

// stop stops the node when the test is over.
func (n *Node) stop() {
	<-n.up
	close(n.up)
	_ = n.client.Close() // there are no calls any more
	ctx, cancel := context.WithTimeout(context.Background(), stopPatience)
	defer cancel()
	for _, h := range n.running() {
		n.mu.Lock()
		p := h.process
		h.process = process{}
		n.mu.Unlock()
		n.ended.Go(func() {
			p.server.Stop(ctx)
			if err := p.node.Stop(ctx); err != nil {
				n.t.Errorf("reprisetest: stop the node: %v", err)
			}
		})
	}
	n.ended.Wait()
	n.explainPurges()
	n.watchdog.end()
}

// explainPurges tells a failed test why it may have missed a run. The node cannot tell a purged run from one that
// never existed, so its errors do not say that.
func (n *Node) explainPurges() {
	stay, took := n.options.hub.Retain.Completed, time.Since(n.began)
	if n.t.Failed() && stay > 0 && took >= stay {
		n.t.Logf("reprisetest: this test took %v, and the node purges a run %v after it has completed, as a real cluster does.\n"+
			"If the test got %q for such a run, read it earlier, or pass reprisetest.Retention(0) to Start.", took.Round(time.Second), stay, client.ErrNotFound)
	}
}

//go:build long

package costs

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/thinfs"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/worker"
)

const (
	// writeTime is how long a write to a connection takes. It decides the order of a commit and a trip to the worker,
	// which the scheduler would decide otherwise.
	writeTime = 100 * time.Microsecond
	// budgetBytes replaces the default, which depends on the machine.
	budgetBytes = 2 << 30
)

var (
	names = []string{"n1", "n2", "n3"}
	quiet = slog.New(slog.DiscardHandler)
)

// testCluster is three nodes, each of which leads one partition. It must be in a synctest bubble.
type testCluster struct {
	t          *testing.T
	listeners  map[string]*bufconn.Listener // by address
	client     *client.Client
	nodes      []*cluster.Node
	partitions []api.Partition // without the system group
	tally      tally
	written    atomic.Int64 // bytes, to all disks
	stops      []func()
	lastID     int
}

func apiAddr(name string) string  { return name + ":1" }
func peerAddr(name string) string { return name + ":2" }

// startCluster starts nodes that run the code, or plain nodes and one worker.
func startCluster(t *testing.T, onWorker bool, workerLag time.Duration) *testCluster {
	c := &testCluster{t: t, listeners: map[string]*bufconn.Listener{}}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // lets the last goroutines end
	for _, name := range names {
		c.listeners[apiAddr(name)], c.listeners[peerAddr(name)] = bufconn.Listen(1<<20), bufconn.Listen(1<<20)
	}
	members := new(everybody)
	for _, name := range names {
		registry := newRegistry()
		if onWorker {
			registry = reprise.NewRegistry()
		}
		c.startNode(name, members, registry)
	}
	c.awaitLeaders()
	c.client = c.dialClient(writeTime)
	if onWorker {
		c.startWorker(workerLag)
	}
	return c
}

func (c *testCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *testCluster) startNode(name string, members cluster.Membership, registry *reprise.Registry) {
	network := peer.NewTCP(peer.TCPConfig{
		Self: peer.NodeID(name), Listener: slowListener{c.listeners[peerAddr(name)]}, Dial: c.dialer(writeTime), Logger: quiet,
		Resolve: func(to peer.NodeID) (string, bool) { return peerAddr(string(to)), true },
	})
	c.t.Cleanup(func() { c.must(network.Close()) })
	node, err := cluster.Start(c.t.Context(), cluster.Config{
		Name: name, APIAddr: apiAddr(name), BootstrapExpect: len(names), Partitions: len(names), Memory: budgetBytes,
		DataDir: c.t.TempDir(), FS: countedDisk{thinfs.Disk, &c.written}, // files in memory would count as allocations
		Network: countedNetwork{network, &c.tally}, Members: members, Logger: quiet, Program: "costs",
		OnFatal:    func(err error) { c.t.Errorf("%s has failed: %v", name, err) },
		TuneLeader: func(l *leader.Config) { l.Log = c.tally.count(l.Log) },
	}, registry)
	c.must(err)
	network.Serve()
	api, served := server.New(node, server.Config{Logger: quiet}), make(chan error, 1)
	go func() { served <- api.Serve(slowListener{c.listeners[apiAddr(name)]}) }()
	stop := sync.OnceFunc(func() {
		atOnce, cancel := context.WithCancel(c.t.Context())
		cancel()
		api.Stop(atOnce)
		c.must(<-served)
		c.must(node.Stop(atOnce))
	})
	c.t.Cleanup(stop)
	c.nodes, c.stops = append(c.nodes, node), append(c.stops, stop)
}

func (c *testCluster) stopNodes() {
	for _, stop := range c.stops {
		stop()
	}
}

// awaitLeaders waits until each partition has three voters and its preferred leader. Then no leader moves any more.
func (c *testCluster) awaitLeaders() {
	unsettled := func(p api.Partition) bool {
		return p.Leader == "" || p.Leader != p.Preferred || len(p.Replicas) < len(names)
	}
	c.must(c.nodes[0].Ready(c.t.Context()))
	for range 60 {
		time.Sleep(time.Second)
		d, err := c.nodes[0].Admin().Describe(c.t.Context())
		c.must(err)
		if !slices.ContainsFunc(d.Partitions, unsettled) {
			c.partitions = slices.DeleteFunc(d.Partitions, func(p api.Partition) bool { return p.ID == 0 })
			return
		}
	}
	c.t.Fatal("the leaders have not settled")
}

func (c *testCluster) dialClient(eachWrite time.Duration, options ...client.Option) *client.Client {
	var addresses []string
	for _, name := range names {
		addresses = append(addresses, apiAddr(name))
	}
	api, err := client.Dial(addresses, append(options, client.WithDialer(c.dialer(eachWrite)))...)
	c.must(err)
	c.t.Cleanup(func() { c.must(api.Close()) })
	return api
}

func (c *testCluster) startWorker(lag time.Duration) {
	api := c.dialClient(writeTime+lag, client.WithDialOptions(grpc.WithChainStreamInterceptor(c.tally.watchWorker)))
	w, err := worker.New(api, newRegistry(),
		worker.WithName("w1"), worker.WithProgram("costs"), worker.WithMemory(budgetBytes), worker.WithLogger(quiet))
	c.must(err)
	ended := make(chan error, 1)
	go func() { ended <- w.Run(c.t.Context()) }()
	c.t.Cleanup(func() { c.must(<-ended) })
	time.Sleep(5 * time.Second) // until it has all its connections
	c.must(w.Serving())
}

// newID returns an unused ID in a partition.
func (c *testCluster) newID(p api.Partition) history.InstanceID {
	for {
		c.lastID++
		id := history.InstanceID(fmt.Sprintf("%032d", c.lastID)) // as long as those that a client makes
		slot := history.SlotOf(history.DefaultTaskHub, id)
		if slices.ContainsFunc(p.Slots, func(r client.SlotRange) bool { return r.First <= uint32(slot) && uint32(slot) <= r.Last }) {
			return id
		}
	}
}

func (c *testCluster) dialer(eachWrite time.Duration) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		l := c.listeners[address]
		if l == nil {
			return nil, fmt.Errorf("nobody listens at %s", address)
		}
		conn, err := l.DialContext(ctx)
		if err != nil {
			return nil, err
		}
		return slowConn{conn, address, eachWrite}, nil
	}
}

type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return slowConn{conn, "caller", writeTime}, nil
}

// slowConn is a connection whose writes take time.
type slowConn struct {
	net.Conn
	remote    string
	eachWrite time.Duration
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(c.eachWrite)
	return c.Conn.Write(b)
}

func (c slowConn) RemoteAddr() net.Addr { return &net.UnixAddr{Net: "memory", Name: c.remote} }

// SetWriteDeadline does nothing, because a deadline in memory allocates, and that of a socket does not.
func (slowConn) SetWriteDeadline(time.Time) error { return nil }

// countedDisk counts the bytes that are written to it, and saves the time of fsyncs.
type countedDisk struct {
	vfs.FS
	written *atomic.Int64
}

func (d countedDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.count(d.FS.Create(name, category))
}

func (d countedDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	return d.count(d.FS.OpenReadWrite(name, category, options...))
}

func (d countedDisk) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.count(d.FS.ReuseForWrite(old, name, category))
}

func (d countedDisk) count(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return countedFile{f, d.written}, nil
}

type countedFile struct {
	vfs.File
	written *atomic.Int64
}

func (f countedFile) Write(b []byte) (int, error) {
	f.written.Add(int64(len(b)))
	return f.File.Write(b)
}

func (f countedFile) WriteAt(b []byte, offset int64) (int, error) {
	f.written.Add(int64(len(b)))
	return f.File.WriteAt(b, offset)
}

func (countedFile) Sync() error     { return nil }
func (countedFile) SyncData() error { return nil }

// everybody is the [cluster.Membership] of all nodes; gossip needs real sockets. It is safe for concurrent use.
type everybody struct {
	mu      sync.Mutex // guards the fields below
	members []cluster.Member
	changed []func()
}

func (m *everybody) Start(_ context.Context, self cluster.Member, _ []string, changed func()) error {
	m.mu.Lock()
	m.members, m.changed = append(m.members, self), append(m.changed, changed)
	m.mu.Unlock()
	m.Update(self)
	return nil
}

func (m *everybody) Members() []cluster.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.members)
}

func (m *everybody) Update(self cluster.Member) {
	m.mu.Lock()
	for i := range m.members {
		if m.members[i].Name == self.Name {
			m.members[i] = self
		}
	}
	all := slices.Clone(m.changed)
	m.mu.Unlock()
	for _, changed := range all {
		changed()
	}
}

func (*everybody) Leave(context.Context) error { return nil }
func (*everybody) Close() error                { return nil }

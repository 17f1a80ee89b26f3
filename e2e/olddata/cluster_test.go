//go:build long

package olddata

import (
	"archive/zip"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// unpack returns a file system in memory with the directories of an archive.
func unpack(t *testing.T, file string) (disk vfs.FS, facts Facts) {
	t.Helper()
	archive, err := zip.OpenReader(file)
	check(t, err)
	defer archive.Close()
	disk = vfs.NewMem()
	check(t, fs.WalkDir(archive, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return disk.MkdirAll(path.Join("/", name), 0o755)
		}
		data, err := fs.ReadFile(archive, name)
		check(t, err)
		if name == FactsFile {
			return json.Unmarshal(data, &facts)
		}
		f, err := disk.Create("/"+name, vfs.WriteCategoryUnspecified)
		check(t, err)
		_, err = f.Write(data)
		check(t, err)
		return f.Close()
	}))
	return disk, facts
}

// testCluster runs today's nodes on old directories. Its network is in memory, so nothing calls the
// addresses that the directories remember.
type testCluster struct {
	*client.Client
	t       *testing.T
	disk    vfs.FS
	shop    *Shop
	nodes   []*cluster.Node
	servers []*server.Server
	doors   map[string]*bufconn.Listener // by API address
	serving sync.WaitGroup
}

func apiAddr(node int) string { return fmt.Sprintf("127.0.0.%d:1", node+1) }

// startAt lets the simulated time pass until when, and starts all nodes.
func (c *testCluster) startAt(when time.Time) {
	c.t.Helper()
	time.Sleep(time.Until(when))
	network, gossip := peer.NewMemory(1), &gossip{members: map[peer.NodeID]cluster.Member{}}
	log := slog.New(slog.NewTextHandler(c.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	c.doors = map[string]*bufconn.Listener{}
	for i, name := range Nodes {
		node, err := cluster.Start(c.t.Context(), cluster.Config{
			Name: name, DataDir: "/" + name, APIAddr: apiAddr(i), Program: "new", Logger: log,
			FS: c.disk, Network: network.Node(peer.NodeID(name)), Members: &membership{gossip: gossip},
			OnFatal:  func(err error) { c.t.Errorf("%s has failed: %v", name, err) },
			TuneRaft: func(r *raftlog.Config) { r.MemTableBytes, r.CacheBytes, r.CompactAtOnce = 4<<20, 8<<20, true },
		}, c.shop.Registry())
		check(c.t, err)
		api, door := server.New(node, server.Config{Logger: log}), bufconn.Listen(1<<16)
		c.nodes, c.servers, c.doors[apiAddr(i)] = append(c.nodes, node), append(c.servers, api), door
		c.serving.Go(func() {
			if err := api.Serve(door); err != nil {
				c.t.Errorf("serve the API of %s: %v", name, err)
			}
		})
	}
	for _, node := range c.nodes {
		check(c.t, node.Ready(c.ctx()))
	}
	var err error
	c.Client, err = client.Dial([]string{apiAddr(0)}, client.WithDialer(c.dial))
	check(c.t, err)
}

func (c *testCluster) dial(ctx context.Context, addr string) (net.Conn, error) {
	door, ok := c.doors[addr]
	if !ok {
		return nil, fmt.Errorf("no node listens at %s", addr)
	}
	return door.DialContext(ctx)
}

// runWorker connects a worker, and returns a function that stops it.
func (c *testCluster) runWorker() (stop func()) {
	conn, err := grpc.NewClient("passthrough:///"+apiAddr(0), grpc.WithContextDialer(c.dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { c.shop.Worker(func(err error) { c.t.Errorf("worker: %v", err) }).Run(ctx, conn) })
	return func() {
		cancel()
		running.Wait()
		check(c.t, conn.Close())
	}
}

// stop stops the nodes that run, all at the same time.
func (c *testCluster) stop() {
	if c.Client != nil {
		check(c.t, c.Close())
	}
	for i, node := range c.nodes {
		c.serving.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			c.servers[i].Stop(ctx)
			if err := node.Stop(ctx); err != nil {
				c.t.Errorf("stop %s: %v", Nodes[i], err)
			}
		})
	}
	c.serving.Wait()
	c.Client, c.nodes, c.servers = nil, nil, nil
}

// ctx returns a context for one step of the test. It ends long before the timers of the orders are due.
func (c *testCluster) ctx() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Minute)
	c.t.Cleanup(cancel)
	return ctx
}

// gossip tells all nodes of each change at once.
type gossip struct {
	mu        sync.Mutex // guards the fields below
	members   map[peer.NodeID]cluster.Member
	listeners []func()
}

func (g *gossip) change(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	for _, changed := range g.listeners {
		go changed() // the caller may hold a lock that this needs
	}
}

// membership is the [cluster.Membership] of one node.
type membership struct {
	*gossip
	name peer.NodeID
}

func (m *membership) Start(_ context.Context, self cluster.Member, _ []string, changed func()) error {
	m.change(func() { m.name, m.members[self.Name], m.listeners = self.Name, self, append(m.listeners, changed) })
	return nil
}

func (m *membership) Members() (all []cluster.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.members)) {
		all = append(all, m.members[name])
	}
	return all
}

func (m *membership) Update(self cluster.Member) { m.change(func() { m.members[self.Name] = self }) }

func (m *membership) Leave(context.Context) error { return m.Close() }

func (m *membership) Close() error {
	m.change(func() { delete(m.members, m.name) })
	return nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

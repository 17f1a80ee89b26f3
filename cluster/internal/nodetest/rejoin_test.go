//go:build long

package nodetest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// realNodes are nodes with true TCP and true gossip on loopback, on memory disks.
type realNodes struct {
	w       *testCluster
	ctx     context.Context
	configs map[string]cluster.Config
	nodes   map[string]*testNode
}

func newRealNodes(t *testing.T, names ...string) *realNodes {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	r := &realNodes{&testCluster{t: t, runs: make(map[string]int)}, ctx, make(map[string]cluster.Config), make(map[string]*testNode)}
	for _, name := range names {
		r.configs[name] = cluster.Config{
			Name: name, DataDir: "/data", PeerAddr: freeAddr(t), GossipAddr: freeAddr(t), APIAddr: "127.0.0.1:1",
			BootstrapExpect: len(names), Partitions: 1, FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler),
			OnFatal: func(err error) { t.Errorf("%s: %v", name, err) },
		}
	}
	t.Cleanup(func() { r.stop(names...) })
	return r
}

func (r *realNodes) start(name string, join ...string) *testNode {
	r.w.t.Helper()
	cfg := r.configs[name]
	cfg.Join = join
	n, err := startTestNode(r.ctx, cfg, r.w.registry(name))
	if err != nil {
		r.w.t.Fatalf("start %s: %v", name, err)
	}
	r.nodes[name] = n
	return n
}

func (r *realNodes) stop(names ...string) {
	for _, name := range names {
		if n := r.nodes[name]; n != nil {
			delete(r.nodes, name)
			if err := n.Stop(context.WithoutCancel(r.ctx)); err != nil {
				r.w.t.Errorf("stop %s: %v", name, err)
			}
		}
	}
}

func (r *realNodes) ready(names ...string) {
	r.w.t.Helper()
	for _, name := range names {
		if err := r.nodes[name].Ready(r.ctx); err != nil {
			r.w.t.Fatalf("%s is not ready: %v", name, err)
		}
	}
}

// TestSurvivorsFindEachOther: a and b last saw each other long ago, and c is dead. Another
// cluster has its address now. They must find each other all the same, without a word about
// whom to join.
func TestSurvivorsFindEachOther(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	r := newRealNodes(t, "a", "b", "c")
	var join []string
	for _, c := range r.configs {
		join = append(join, c.GossipAddr)
	}
	for name := range r.configs {
		r.start(name, join...)
	}
	r.ready("a", "b", "c")
	r.stop("b")
	r.ready("a", "c")
	r.stop("a")
	r.start("b")
	r.ready("b", "c")
	r.stop("b", "c")

	stranger := newRealNodes(t, "x")
	x := stranger.configs["x"]
	x.GossipAddr = r.configs["c"].GossipAddr
	stranger.configs["x"] = x
	stranger.start("x")
	stranger.ready("x")
	r.start("a")
	r.start("b")
	r.ready("a", "b")
}

// TestWrongAddressToJoin: the node says what is wrong, and creates no cluster of its own.
func TestWrongAddressToJoin(t *testing.T) {
	web, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer web.Close()
	go func() { // ends with the listener
		for {
			conn, err := web.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n")) // the node sees if it fails
			_, _ = io.Copy(io.Discard, conn)                              // until the node has read that
			_ = conn.Close()
		}
	}()
	r := newRealNodes(t, "a")
	nobody := freeAddr(t)
	a := r.start("a", nobody, web.Addr().String())
	if settled, err := a.Control.Joiner.Step(r.ctx); settled || err != nil {
		t.Errorf("it tried to create a cluster: %v, %v", settled, err)
	}
	o := fmt.Sprint(a.Serving(r.ctx))
	for _, want := range []string{"belongs to no cluster yet", nobody + ": ", "connection refused", web.Addr().String() + ": something else than gossip answers there"} {
		if !strings.Contains(o, want) {
			t.Errorf("the node does not say %q: %s", want, o)
		}
	}
	if record := a.Data.Record(); record.Cluster != "" || record.Bootstrap != nil {
		t.Errorf("it created a cluster: %+v", record)
	}
}

// TestOwnNameToJoin: a service with one copy has only the name of that copy to join.
func TestOwnNameToJoin(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	r := newRealNodes(t, "a")
	_, port, err := net.SplitHostPort(r.configs["a"].GossipAddr)
	if err != nil {
		t.Fatal(err)
	}
	r.start("a", "localhost:"+port)
	r.ready("a")
}

// TestLayoutLearnsNewAddresses: a container has other addresses after a restart.
func TestLayoutLearnsNewAddresses(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		for _, change := range []func(*cluster.Config){
			func(c *cluster.Config) { c.GossipAddr = "10.0.0.9:3" },
			func(c *cluster.Config) { c.APIAddr = "10.0.0.9:1" },
		} {
			w.crash("c")
			w.configure = change
			c := w.start("c", 3)
			w.until("the layout has the new addresses", func() bool {
				known, _ := a.Layouts.Current().Node("c")
				return known == local.LayoutNode(c.says())
			})
		}
	})
}

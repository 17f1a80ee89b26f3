//go:build long

package nodetest

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/certtest"
	"github.com/reprise-run/reprise/internal/dose"
	"github.com/reprise-run/reprise/partition/leader"
)

// All certificates of a running cluster expire. Its connections go on, but a node that restarts cannot come
// back, and no client can connect. New files repair that without a restart.
func TestExpiredCertificates(t *testing.T) {
	dose.FullOnly(t, "it waits for gossip in real time")
	authority, w := certtest.New(t), &testCluster{t: t, runs: make(map[string]int)}
	var passed atomic.Int64 // hours
	clock := func() time.Time { return time.Now().Add(time.Duration(passed.Load()) * time.Hour) }
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	nodes, configs := make(map[string]*testNode), make(map[string]cluster.Config)
	var join []string
	for _, name := range []string{"a", "b", "c"} {
		files := authority.Node(name)
		configs[name] = cluster.Config{
			Name: name, DataDir: "/data", PeerAddr: freeAddr(t), GossipAddr: freeAddr(t), BootstrapExpect: 3, Partitions: 3,
			FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler), Clock: clock,
			TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA,
			OnFatal: func(err error) { t.Errorf("%s: %v", name, err) },
		}
		join = append(join, configs[name].GossipAddr)
	}
	start := func(name string) {
		t.Helper()
		cfg := configs[name]
		cfg.Join = join
		n, err := startTestNode(ctx, cfg, w.registry(name))
		if err != nil {
			t.Fatalf("start %s: %v", name, err)
		}
		nodes[name] = n
	}
	crash := func(name string) {
		t.Helper()
		done, cancel := context.WithCancel(ctx)
		cancel()
		if err := nodes[name].Stop(done); err != nil {
			t.Errorf("stop %s: %v", name, err)
		}
		delete(nodes, name)
	}
	defer func() {
		for name := range nodes {
			crash(name)
		}
	}()
	// complete runs instances in all partitions.
	complete := func(by, id string) {
		t.Helper()
		for i := range 9 {
			id := fmt.Sprint(id, i)
			request := startOf("fan", id, 2)
			request.Identity.Sent = clock()
			if _, err := nodes[by].StartInstance(ctx, request); err != nil {
				t.Fatalf("start %s: %v", id, err)
			}
			got, err := nodes[by].Wait(ctx, leader.WaitRequest{Instance: leader.InstanceRef{Hub: "default", ID: history.InstanceID(id)}, Ended: true})
			if err != nil || got.Status != history.Completed {
				t.Fatalf("%s: %v, %v", id, got.Status, err)
			}
		}
	}
	// connects reports whether a client accepts the certificate that a node shows now.
	connects := func(to string) bool {
		client, err := certs.Load(certs.Config{CA: authority.CA(), Now: clock})
		if err != nil {
			t.Fatal(err)
		}
		listener, err := tls.Listen("tcp", "127.0.0.1:0", nodes[to].ServerTLS())
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		go func() {
			if conn, err := listener.Accept(); err == nil {
				_ = conn.(*tls.Conn).HandshakeContext(ctx) // the client sees the same
				_ = conn.Close()
			}
		}()
		conn, err := tls.Dial("tcp", listener.Addr().String(), client.Client())
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}

	for name := range configs {
		start(name)
	}
	for name, n := range nodes {
		if err := n.Ready(ctx); err != nil {
			t.Fatalf("%s is not ready: %v", name, err)
		}
	}
	complete("a", "before")
	if !connects("a") {
		t.Error("a client cannot connect")
	}

	passed.Store(2)
	if connects("a") {
		t.Error("a client accepts an expired certificate")
	}
	complete("a", "expired")
	crash("b")
	complete("a", "without b")
	start("b") // with the expired certificate
	complete("c", "b is refused")
	if err := nodes["b"].Serving(ctx); err == nil {
		t.Error("b serves, although nobody accepts its certificate")
	}
	if _, text := asked(nodes["a"], "/readyz"); !strings.Contains(text, "has expired") {
		t.Errorf("the node warns: %q", text)
	}

	authority.Ends = clock().Add(1000 * time.Hour)
	for name := range configs {
		authority.Node(name)
	}
	w.until("b serves again", func() bool { return nodes["b"].Serving(ctx) == nil })
	complete("b", "renewed")
	for _, name := range []string{"a", "c"} {
		if !connects(name) {
			t.Errorf("a client cannot connect to %s, which has a new certificate", name)
		}
	}
	crash("a")
	complete("c", "without a")
}

//go:build long

package embedded_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/console"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

var (
	payOnce = reprise.NewActivity[int, int]("pay-once", reprise.AtMostOnce())
	paying  = reprise.NewOrchestrator[int, int]("paying")
)

// tlsCluster has nodes with certificates, on loopback and on memory disks.
type tlsCluster struct {
	t         *testing.T
	ctx       context.Context
	authority *certtest.Authority
	files     map[string]certs.Config
	configs   map[string]cluster.Config
	nodes     map[string]*embedded.Node
}

func newTLSCluster(t *testing.T) *tlsCluster {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c := &tlsCluster{t, ctx, certtest.New(t), map[string]certs.Config{}, map[string]cluster.Config{}, map[string]*embedded.Node{}}
	t.Cleanup(func() {
		for name := range c.nodes {
			c.kill(name)
		}
	})
	free := func() string {
		addr, err := freeaddr.Loopback()
		c.must(err)
		return addr
	}
	join := []string{free(), free(), free()}
	for i, name := range []string{"a", "b", "c"} {
		f := c.authority.Node(name)
		c.files[name], c.configs[name] = f, cluster.Config{
			Name: name, DataDir: t.TempDir(), FS: vfs.NewMem(), APIAddr: free(), PeerAddr: free(), GossipAddr: join[i], Join: join, BootstrapExpect: 3,
			Partitions: 3, TLSCert: f.Cert, TLSKey: f.Key, TLSCA: f.CA, Logger: slog.New(slog.DiscardHandler),
			OnFatal: func(err error) {
				if !errors.Is(err, cluster.ErrRemoved) {
					t.Errorf("%s: %v", name, err)
				}
			},
		}
		c.start(name)
	}
	for name, n := range c.nodes {
		c.until(name+" serves", func() bool { return n.Serving(ctx) == nil })
	}
	return c
}

func (c *tlsCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *tlsCluster) until(what string, ok func() bool) {
	c.t.Helper()
	for ; !ok(); time.Sleep(20 * time.Millisecond) { // nodes have no event for these
		if c.ctx.Err() != nil {
			c.t.Fatalf("waited in vain until %s", what)
		}
	}
}

func (c *tlsCluster) start(name string) {
	r := reprise.NewRegistry()
	reprise.Bind(r, paying, func(o *reprise.Orchestration, i int) (int, error) { return payOnce.Call(o, i) })
	reprise.Bind(r, payOnce, func(_ context.Context, i int) (int, error) {
		time.Sleep(20 * time.Millisecond) // so that some attempts are running at any time
		return i, nil
	})
	n, err := embedded.Start(c.ctx, c.configs[name], r)
	c.must(err)
	c.nodes[name] = n
}

func (c *tlsCluster) kill(name string) {
	now, cancel := context.WithCancel(c.ctx)
	cancel()
	_ = c.nodes[name].Stop(now) // it had no time
	delete(c.nodes, name)
}

func (c *tlsCluster) certificate(f certs.Config) string {
	text, err := os.ReadFile(f.Cert)
	c.must(err)
	return string(text)
}

func (c *tlsCluster) load(f certs.Config) *certs.Credentials {
	loaded, err := certs.Load(f)
	c.must(err)
	return loaded
}

func (c *tlsCluster) dial(node string, option client.Option) *client.Client {
	api, err := client.Dial([]string{c.nodes[node].APIAddr()}, option, client.WithGivenAddressesOnly())
	c.must(err)
	c.t.Cleanup(func() { c.must(api.Close()) })
	return api
}

// doors returns a call to each port of a node, with the present certificate of another one. Each keeps its connection.
func (c *tlsCluster) doors(from, to string) map[string]func() error {
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		c.must(err)
		return l
	}
	own, n, addr := c.load(c.files[from]), c.nodes[to], c.configs[to].PeerAddr
	api := c.dial(to, client.WithTLS(own.Client()))
	// A node's own HTTP port has no TLS on loopback.
	pages, server := listen(), &http.Server{Handler: n.HTTPHandler()}
	go func() { _ = server.Serve(tls.NewListener(pages, n.ServerTLS())) }() // ends with Close
	browser := &http.Client{Transport: &http.Transport{TLSClientConfig: own.Client()}}
	network := peer.NewTCP(peer.TCPConfig{
		Self: peer.NodeID(from), Listener: listen(), TLS: own.Peers(), Logger: slog.New(slog.DiscardHandler),
		Identify: func(tls.ConnectionState) (peer.NodeID, error) { return peer.NodeID(to), nil },
		Resolve:  func(peer.NodeID) (string, bool) { return addr, true },
	})
	c.t.Cleanup(func() { c.must(errors.Join(server.Close(), network.Close())) })
	return map[string]func() error{
		"API": func() error { _, err := api.Cluster(c.ctx); return err },
		"peers": func() error {
			_, err := peer.Call(c.ctx, network, peer.NodeID(to), "peer/connect", peer.Normal, nil)
			return err
		},
		"HTTP": func() error {
			answer, err := browser.Get("https://" + pages.Addr().String() + "/metrics")
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			text, err := io.ReadAll(answer.Body)
			if answer.StatusCode != http.StatusOK {
				return errors.New(string(text))
			}
			return err
		},
	}
}

// shut checks that no call succeeds, and that each learns why. The first one may only find its connection closed.
func (c *tlsCluster) shut(doors map[string]func() error) {
	c.t.Helper()
	for port, call := range doors {
		c.until(port+" names the reason", func() bool {
			err := call()
			if err == nil {
				c.t.Fatalf("%s: a revoked certificate is accepted", port)
			}
			return strings.Contains(err.Error(), "was revoked")
		})
	}
}

func TestRevokeNode(t *testing.T) {
	c := newTLSCluster(t)
	admin := c.nodes["a"].Client()
	if _, err := admin.RevokeNode(c.ctx, "c", false); !errors.Is(err, client.ErrRefused) {
		t.Errorf("a node that runs: %v", err)
	}
	c.kill("c")
	c.until("c is removed", func() bool { return admin.RemoveNode(c.ctx, "c", false) == nil })
	old := c.doors("c", "b")
	for _, call := range old {
		c.must(call())
	}
	_, err := admin.RevokeNode(c.ctx, "c", false)
	c.must(err)
	c.shut(old)

	c.kill("a")
	c.kill("b")
	c.start("b") // nobody can tell it
	old = c.doors("c", "b")
	c.shut(old)
	c.start("a")
	admin = c.nodes["a"].Client()

	first := c.load(c.files["c"]).Own().NotBefore
	c.until("a new certificate begins later", func() bool { return c.load(c.authority.Node("c")).Own().NotBefore.After(first) })
	c.shut(c.doors("c", "a"))
	fresh := c.configs["c"]
	fresh.FS, fresh.BootstrapExpect = vfs.NewMem(), 0
	c.configs["c"] = fresh
	c.start("c")
	c.until("c says why it cannot join", func() bool { return strings.Contains(fmt.Sprint(c.nodes["c"].Serving(c.ctx)), "was revoked") })
	if d, err := admin.Cluster(c.ctx); err != nil || slices.ContainsFunc(d.Nodes, func(n client.Node) bool { return n.Name == "c" }) {
		t.Errorf("the cluster has %+v, %v", d.Nodes, err)
	}
	c.kill("c") // or it would wait for the next full exchange of gossip
	_, err = admin.UndoRevocation(c.ctx, c.certificate(c.files["c"]))
	c.must(err)
	c.start("c")
	c.until("c has joined", func() bool { return c.nodes["c"].Serving(c.ctx) == nil })
	c.shut(old)

	// The cluster goes on after the revocation of a node that runs.
	_, err = admin.RevokeNode(c.ctx, "c", true)
	c.must(err)
	c.shut(c.doors("c", "a"))
	_, err = client.Execute(c.ctx, admin, paying, 1)
	c.must(err)
}

func TestRevokeCertificates(t *testing.T) {
	c := newTLSCluster(t)
	admin, f := c.nodes["a"].Client(), c.authority.Client("alice")
	alice := c.dial("b", client.WithTLSFiles(f.Cert, f.Key, f.CA))
	revoke := sync.OnceFunc(func() {
		_, err := admin.RevokeCertificate(c.ctx, c.certificate(f))
		c.must(err)
	})
	var last error
	for _, last = range alice.Changes(c.ctx) {
		revoke()
	}
	if last == nil || !strings.Contains(last.Error(), "was revoked") {
		t.Errorf("an open call has ended with %v", last)
	}
	if _, err := admin.RevokeCertificate(c.ctx, c.certificate(c.files["b"])); !errors.Is(err, client.ErrRefused) {
		t.Errorf("the key of a running node: %v", err)
	}

	// All get new keys. Their connections still have the old ones, whose revocation must fail no call.
	c.authority.Client("alice")
	var replaced []string
	for name, f := range c.files {
		replaced = append(replaced, c.certificate(f))
		c.authority.Node(name)
	}
	c.until("alice is back", func() bool { _, err := alice.Cluster(c.ctx); return err == nil })
	var load sync.WaitGroup
	var enough atomic.Bool
	var paid atomic.Int64
	defer load.Wait()
	defer enough.Store(true)
	for range 16 {
		load.Go(func() {
			for ; !enough.Load(); paid.Add(1) {
				if _, err := client.Execute(c.ctx, admin, paying, 1); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for _, old := range replaced {
		from := paid.Load()
		c.until("work goes on", func() bool { return paid.Load() > from+32 })
		c.until("the node has its new key", func() bool { _, err := alice.RevokeCertificate(c.ctx, old); return err == nil })
	}
	if all, err := alice.Revocations(c.ctx); err != nil || len(all) != 4 {
		t.Errorf("revoked are %+v, %v", all, err)
	}
}

// The console removes a running node, and then revokes it by its name.
func TestConsoleRevokesANode(t *testing.T) {
	c := newTLSCluster(t)
	pages := console.New(c.dial("a", client.WithTLS(c.load(c.files["a"]).Client())))
	// A person tries again while the cluster is not ready, or the page has stopped waiting for it.
	ask := func(method, view, form string, status int, want string) {
		t.Helper()
		c.until(fmt.Sprintf("%s %s gives %d and %q", view, form, status, want), func() bool {
			w := visit(pages, method, "http://localhost/"+view, form, func(r *http.Request) { r.RemoteAddr = "127.0.0.1:1" })
			return w.Code == status && strings.Contains(w.Body.String(), want)
		})
	}
	ask("POST", "act", "action=remove-node&node=other", http.StatusNotFound, "the nodes are a, b, c")
	ask("POST", "act", "action=remove-node&node=c&force=yes&seen=alive&keep=yes", http.StatusSeeOther, "")
	ask("GET", "revoked", "", http.StatusOK, "Nothing is revoked")
	ask("POST", "act", "action=remove-node&node=c", http.StatusSeeOther, "")
	ask("GET", "revoked", "", http.StatusOK, "<td>node c")
}

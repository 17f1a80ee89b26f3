//go:build long

package nodetest

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// speaker returns a network that calls itself name, whatever its certificate says.
func speaker(t *testing.T, name peer.NodeID, files certs.Config, others map[peer.NodeID]string, log io.Writer) (_ *peer.TCP, addr string) {
	t.Helper()
	c, err := certs.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n := peer.NewTCP(peer.TCPConfig{
		Self: name, Listener: listener, TLS: c.Peers(), Logger: slog.New(slog.NewTextHandler(log, nil)),
		Identify: func(s tls.ConnectionState) (peer.NodeID, error) {
			name, err := certs.Identify(s)
			return peer.NodeID(name), err
		},
		Resolve: func(id peer.NodeID) (string, bool) { addr, ok := others[id]; return addr, ok },
	})
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n, listener.Addr().String()
}

// A client whose certificate is of the same authority cannot act as a node, and a node cannot act as
// another one.
func TestImpostors(t *testing.T) {
	authority, w := certtest.New(t), &testCluster{t: t, runs: make(map[string]int)}
	files := authority.Node("n1")
	node, err := startTestNode(t.Context(), cluster.Config{
		Name: "n1", DataDir: "/data", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Partitions: 1, FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler),
		TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA,
	}, w.registry("n1"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	address := map[peer.NodeID]string{"n1": node.says().PeerAddr}
	drop := route.MustJSON(local.ReplicaRequest{Cluster: node.Data.Record().Cluster, Group: 1, Server: node.Replicas.Get(1).Group.Server()})
	for _, c := range []struct {
		who     string
		files   certs.Config
		refusal string
	}{
		{"a client", authority.Client("alice"), "alice is not one of a node"},
		{"another node", authority.Node("n3"), "stands for node n3, not for node n2"},
		{"the node itself", authority.Node("n2"), ""},
	} {
		t.Run(c.who+" as n2", func(t *testing.T) {
			n2, _ := speaker(t, "n2", c.files, address, io.Discard)
			var calls sync.WaitGroup
			defer calls.Wait()
			_, err := rpc.New(t.Context(), n2, &calls).Call(t.Context(), "n1", local.MethodDrop.Name(), drop)
			if c.refusal == "" {
				// So the others were refused because of who they are.
				if err != nil || node.Replicas.Get(1) != nil {
					t.Errorf("a node could not drop the replica: %v", err)
				}
				return
			}
			if !errors.Is(err, peer.ErrRefused) || !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("error %v, want %q", err, c.refusal)
			}
			if node.Replicas.Get(1) == nil {
				t.Error("the replica is gone")
			}
		})
	}
}

// A node does not talk to a client that has taken the address of another node.
func TestImpostorsAtAnAddress(t *testing.T) {
	authority := certtest.New(t)
	for refusal, files := range map[string]certs.Config{
		"alice is not one of a node":          authority.Client("alice"),
		"stands for node n3, not for node n2": authority.Node("n3"),
		"":                                    authority.Node("n2"),
	} {
		n2, addr := speaker(t, "n2", files, nil, io.Discard)
		n2.Handle("secret", func(_ peer.NodeID, _ []byte, reply func([]byte, error)) { reply(nil, nil) })
		n2.Serve()
		n1, _ := speaker(t, "n1", authority.Node("n1"), map[peer.NodeID]string{"n2": addr}, io.Discard)
		_, err := peer.Call(t.Context(), n1, "n2", "secret", peer.Normal, nil)
		if refusal == "" && err != nil || refusal != "" && (!errors.Is(err, peer.ErrRefused) || !strings.Contains(err.Error(), refusal)) {
			t.Errorf("error %v, want %q", err, refusal)
		}
	}
}

// lines gets the lines of a log.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// If two nodes have certificates of different authorities, the logs of both help. TLS tells the second
// node only that the first one does not accept its certificate.
func TestLogsOfRefusedCertificates(t *testing.T) {
	first, second := make(lines, 16), make(lines, 16)
	n2, addr := speaker(t, "n2", certtest.New(t).Node("n2"), nil, second)
	n2.Serve()
	n1, _ := speaker(t, "n1", certtest.New(t).Node("n1"), map[peer.NodeID]string{"n2": addr}, first)
	if _, err := peer.Call(t.Context(), n1, "n2", "x", peer.Normal, nil); !errors.Is(err, peer.ErrUnreachable) {
		t.Errorf("error %v", err)
	}
	for _, c := range []struct{ line, want string }{
		{<-first, `node=n2 address=` + addr + ` reason="TLS with ` + addr + `: certificate of n2: x509: certificate signed by unknown authority`},
		{<-second, "the other side does not accept the TLS certificate of this node; its log says why"},
	} {
		if !strings.Contains(c.line, c.want) {
			t.Errorf("%s\nwant in it: %s", c.line, c.want)
		}
	}
}

//go:build long

package embedded_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// greetItself starts a node, and runs an orchestration by way of the node's own client.
func greetItself(t *testing.T, cfg cluster.Config) *embedded.Node {
	t.Helper()
	node, err := embedded.Start(t.Context(), cfg, greeter())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	h, err := client.Run(t.Context(), node.Client(), greet, "you")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := h.Result(t.Context()); got != "hello you" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	return node
}

// A node that listens on all interfaces reaches itself, although its certificate does not
// contain the loopback address.
func TestOwnClientOnAllInterfaces(t *testing.T) {
	for name, host := range map[string]string{
		"certificate for a host name": "n1.test",
		"certificate for an address":  "10.0.0.1",
	} {
		t.Run(name, func(t *testing.T) {
			files := certtest.New(t).Node("n1", host)
			greetItself(t, cluster.Config{
				Name: "n1", DataDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler),
				APIAddr: "0.0.0.0:0", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0",
				TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA, GossipKey: make([]byte, 32),
			})
		})
	}
}

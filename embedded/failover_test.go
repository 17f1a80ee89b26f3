//go:build long

package embedded_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// As in Kubernetes, each certificate has only the DNS name of its node. A client that knows one name
// goes on without that node.
func TestClientWithOneNameFailsOver(t *testing.T) {
	dose.FullOnly(t, "three nodes elect leaders in real time")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	authority := certtest.New(t)
	gossip := make([]string, 3)
	for i := range gossip {
		address, err := freeaddr.Loopback()
		must(err)
		gossip[i] = address
	}
	var nodes []*embedded.Node
	var stops []func() error
	for i, address := range gossip {
		name := fmt.Sprint("n", i+1)
		files := authority.Node(name, name+".test")
		node, err := embedded.Start(t.Context(), cluster.Config{
			Name: name, DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", GossipAddr: address, Join: gossip, BootstrapExpect: 3, Partitions: 3,
			TLSCert: files.Cert, TLSKey: files.Key, TLSCA: files.CA, GossipKey: make([]byte, 32), Logger: slog.New(slog.DiscardHandler),
		}, greeter())
		must(err)
		now, cancel := context.WithCancel(context.Background())
		cancel()
		stop := sync.OnceValue(func() error { return node.Stop(now) })
		t.Cleanup(func() { _ = stop() }) // without time for a hand-over, it may report that
		nodes, stops = append(nodes, node), append(stops, stop)
	}
	for _, node := range nodes {
		must(node.Ready(t.Context()))
	}

	learned := make(chan struct{})
	learn := sync.OnceFunc(func() { close(learned) })
	alice := authority.Client("alice")
	c, err := client.Dial([]string{"n1.test:4001"}, client.WithTLSFiles(alice.Cert, alice.Key, alice.CA), client.WithPatience(time.Minute),
		client.WithDialer(func(ctx context.Context, address string) (net.Conn, error) {
			if address == "n1.test:4001" {
				address = nodes[0].APIAddr()
			} else {
				learn()
			}
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}))
	must(err)
	defer c.Close()
	greetOnce := func() {
		t.Helper()
		h, err := client.Run(t.Context(), c, greet, "you")
		must(err)
		_, err = h.Result(t.Context())
		must(err)
	}
	for known := false; !known; {
		greetOnce()
		select {
		case <-learned:
			known = true
		default:
		}
	}
	_ = stops[0]() // see above
	for range 20 {
		greetOnce()
	}
}

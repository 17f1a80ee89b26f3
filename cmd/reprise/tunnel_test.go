//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// openBehindTunnel starts a real node that says it listens at an address. It returns the address that leads to it.
func openBehindTunnel(t *testing.T, listensAt string) string {
	log := slog.New(slog.DiscardHandler)
	node, err := cluster.Start(t.Context(), cluster.Config{
		Name: "n", DataDir: t.TempDir(), APIAddr: listensAt, PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Partitions: 1, Logger: log,
	}, restaurant(carelessly))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := server.New(node, server.Config{Logger: log})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() {
		s.Stop(t.Context())
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return l.Addr().String()
}

// A remote node and a local one have the same address, each on its machine.
func TestTunnelBesideLocalCluster(t *testing.T) {
	local := openRestaurant(t)
	tunnel := openBehindTunnel(t, local)
	exits(t, cli.ExitOK, "start split --input 1 --id mine --address "+local)
	exits(t, cli.ExitOK, "terminate mine --address "+local)

	c, err := client.Dial([]string{tunnel})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for i := range 20 {
		id, err := c.Start(t.Context(), "split", history.Payload("1"), client.WithID(history.InstanceID(fmt.Sprint("t", i))))
		if err := errors.Join(err, c.Terminate(t.Context(), id, nil)); err != nil {
			t.Fatal(err)
		}
	}
	counts := func(there, here string) {
		t.Helper()
		remote, own := exits(t, cli.ExitOK, "count --given-addresses-only --address "+tunnel), exits(t, cli.ExitOK, "count --address "+local)
		if !strings.HasPrefix(remote, "total  "+there) || !strings.HasPrefix(own, "total  "+here) {
			t.Errorf("the remote cluster has %q and the local one %q, want %q and %q", remote, own, there, here)
		}
	}
	counts("20\n", "1\n")
	exits(t, cli.ExitOK, "purge --status terminated --yes --address "+tunnel)
	counts("0\n", "1\n")
}

func TestBrokenCallIsNoFailedOrchestration(t *testing.T) {
	err := fmt.Errorf("watch: %w", status.Error(codes.Internal, "a HEADERS frame cannot appear in the middle of a stream"))
	if got := cli.ExitCode(err); got != cli.ExitUnreachable {
		t.Errorf("exit code %d, want %d", got, cli.ExitUnreachable)
	}
}

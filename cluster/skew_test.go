package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/internal/peer"
)

type fixedMembers struct {
	Membership
	all []Member
}

func (*fixedMembers) Start(context.Context, Member, []string, func()) error { return nil }
func (f *fixedMembers) Members() []Member                                   { return f.all }

func TestStartBesideDistantRelease(t *testing.T) {
	for _, c := range []struct {
		cluster string
		others  []int // their levels
		starts  bool
		sees    int
	}{
		{"c", nil, true, 1}, {"c", []int{5, 7}, true, 3}, {"c", []int{4, 4}, false, 1}, {"c", []int{8}, false, 1},
		{"c", []int{4, 6}, true, 2}, {"", []int{4, 6}, false, 3},
	} {
		all := []Member{{Name: "self", Cluster: c.cluster, FormatLevel: 6}}
		for i, level := range c.others {
			all = append(all, Member{Name: peer.NodeID(fmt.Sprint("n", i)), FormatLevel: level})
		}
		g := &skewGuard{Membership: &fixedMembers{all: all}, Self: "self", Level: 6, Log: slog.New(slog.DiscardHandler)}
		err := g.Start(t.Context(), all[0], nil, nil)
		if (err == nil) != c.starts || err != nil && !errors.Is(err, ErrConfig) || len(g.Members()) != c.sees {
			t.Errorf("%+v: %v, and it sees %d members", c, err, len(g.Members()))
		}
		if fit := c.starts && c.sees == len(all); (g.Warnings() == "") != fit {
			t.Errorf("%+v: it warns %q", c, g.Warnings())
		}
	}
}

func TestDistantReleaseIsRefusedUntilItsUpgrade(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	n, err := Start(t.Context(), Config{
		Name: "new", DataDir: "/data", PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", Partitions: 1, FS: vfs.NewMem(), Logger: log,
	}, reprise.NewRegistry())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	defer func() { must(n.Stop(context.Background())) }()

	// The other node has no guard, like a program of an old release.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	old := peer.NewTCP(peer.TCPConfig{Self: "old", Listener: listener, Logger: log, Resolve: func(peer.NodeID) (string, bool) { return n.addrs.peer, true }})
	defer old.Close()
	pong := func(_ peer.NodeID, _ []byte, answer func([]byte, error)) { answer(nil, nil) }
	old.Handle("ping", pong)
	n.net.Handle("ping", pong)
	old.Serve()
	g, err := gossip.Listen(gossip.Config{Name: "old", Addr: "127.0.0.1:0", Logger: log})
	must(err)
	defer g.Close()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	await := func(from peer.Network, to peer.NodeID, want string) {
		t.Helper()
		for done := make(chan error, 1); ; {
			from.Request(ctx, to, "ping", 0, nil, func(_ []byte, err error) { done <- err })
			if err := <-done; strings.Contains(fmt.Sprint(err), want) {
				return
			} else if ctx.Err() != nil {
				t.Fatalf("ping %s: %v, want %s", to, err, want)
			}
			time.Sleep(10 * time.Millisecond) // gossip runs on real sockets
		}
	}
	self := Member{Name: "old", PeerAddr: listener.Addr().String(), Process: 1, FormatLevel: FormatLevel - 2}
	must(g.Start(ctx, self, []string{n.addrs.gossip}, func() {}))
	await(old, "new", "stop all nodes")
	await(n.net, "old", "stop all nodes")
	self.FormatLevel++
	g.Update(self)
	await(old, "new", "<nil>")
	await(n.net, "old", "<nil>")
}

// The node in the middle fits both others, which have no link.
func TestDistantReleaseGetsNoDetour(t *testing.T) {
	log, names := slog.New(slog.DiscardHandler), []peer.NodeID{"old", "middle", "new"}
	members := &fixedMembers{all: []Member{{Name: "old"}}}
	guard := &skewGuard{Membership: members, Self: "new", Level: 6, Log: log}
	relays, addrs := make(map[peer.NodeID]*peer.Relay), make(map[peer.NodeID]string)
	for _, name := range names {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		tcp := peer.NewTCP(peer.TCPConfig{Self: name, Listener: listener, Logger: log, Resolve: func(to peer.NodeID) (string, bool) {
			return addrs[to], name == "middle" || to == "middle"
		}})
		defer tcp.Close()
		var network peer.Network = tcp
		if name == "new" {
			network = guardedNetwork{TCP: tcp, Guard: guard}
		}
		addrs[name], relays[name] = listener.Addr().String(), peer.NewRelay(network, func() []peer.NodeID { return names }, log)
		relays[name].Handle("ping", func(_ peer.NodeID, _ []byte, answer func([]byte, error)) { answer(nil, nil) })
		tcp.Serve()
	}
	ping := func(from, to peer.NodeID, want string) {
		t.Helper()
		done := make(chan error, 1)
		relays[from].Request(t.Context(), to, "ping", 0, nil, func(_ []byte, err error) { done <- err })
		if err := <-done; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("ping from %s to %s: %v, want %s", from, to, err, want)
		}
	}
	for name, other := range map[peer.NodeID]peer.NodeID{"old": "new", "new": "old"} {
		ping(name, "middle", "<nil>")
		ping("middle", name, "<nil>")
		relays[name].Lost(other)
	}
	for i, want := range []string{"stop all nodes", "<nil>"} {
		members.all[0].FormatLevel = 4 + i
		guard.Members()
		ping("old", "new", want)
		ping("new", "old", want)
	}
}

package gossip

import (
	"log/slog"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/vmihailenco/msgpack/v5"
)

// A node that starts again finds messages about its earlier life at its sockets.
func TestAListHasItsOwnNodeDespiteOldMessages(t *testing.T) {
	for range 100 {
		g, err := Listen(Config{Name: "a", Addr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		sayAlive(t, g, 200)
		if err := g.Start(t.Context(), Member{Name: "a"}, nil, func() {}); err != nil {
			t.Fatal(err)
		}
		members := g.current().NumMembers()
		if err := g.Close(); err != nil {
			t.Fatal(err)
		}
		if members != 1 {
			t.Fatalf("the list has %d members, want its own node", members)
		}
	}
}

// The system picks a port that is free for TCP, and does not look at UDP.
func TestAnyPortIsFreeForUDPToo(t *testing.T) {
	for range 400 {
		taken, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer taken.Close()
	}
	for range 400 {
		g, err := Listen(Config{Name: "a", Addr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if err := g.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// sayAlive sends a node some of memberlist's messages about itself.
func sayAlive(t *testing.T, g *Gossip, messages int) {
	conn, err := net.Dial("udp", g.bound.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	const aliveMsg = 4
	for i := range messages {
		body, err := msgpack.Marshal(map[string]any{
			"Node": g.cfg.Name, "Addr": []byte(g.bound.Addr().AsSlice()), "Port": g.bound.Port(),
			"Incarnation": 10 * (messages - i), "Vsn": memberlist.DefaultLANConfig().BuildVsnArray(),
		})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write(append([]byte{aliveMsg}, body...)); err != nil {
			t.Fatal(err)
		}
	}
}

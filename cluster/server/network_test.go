//go:build long

package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// network is what a client finds at each address, in simulated time.
type network struct {
	t *testing.T

	mu    sync.Mutex // guards hosts
	hosts map[string]*host
}

// host is a listener, and the way to it.
type host struct {
	listener *bufconn.Listener
	server   *Server
	backend  *member
	// bytesPerSecond limits each direction; 0: no limit.
	bytesPerSecond int
	// silent makes the way swallow all bytes.
	silent atomic.Bool
	// spoken is set once a client has begun HTTP/2 without TLS, and so could have sent a token.
	spoken atomic.Bool
}

// member is the backend of a node. It counts the events that it gets.
type member struct {
	*fake
	id     string
	raised atomic.Int64
}

func (m *member) ClusterID() string { return m.id }

// newMember returns a node of a cluster whose nodes listen at the addresses. The first one leads.
func newMember(id string, addresses ...string) *member {
	d := api.Cluster{ID: id, Partitions: []api.Partition{
		{ID: 1, Leader: addresses[0], Slots: []api.SlotRange{{First: 0, Last: history.Slots - 1}}},
	}}
	for _, a := range addresses {
		d.Nodes = append(d.Nodes, api.Node{Name: a, APIAddress: a, State: api.NodeAlive})
	}
	m := &member{id: id}
	m.fake = &fake{
		describe: func() (api.Cluster, error) { return d, nil },
		raise:    func(api.RaiseRequest) error { m.raised.Add(1); return nil },
	}
	return m
}

func inNetwork(t *testing.T, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // a write on a slow link may outlast its connection
		test(t, &network{t: t, hosts: map[string]*host{}})
	})
}

// listen replaces what is at an address.
func (n *network) listen(address string) *host {
	h := &host{listener: bufconn.Listen(1 << 20)}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[address] = h
	return h
}

// serve starts a node at an address.
func (n *network) serve(address string, m *member) *host { return n.serveWith(address, m, m, Config{}) }

func (n *network) serveWith(address string, b Backend, m *member, c Config) *host {
	h := n.listen(address)
	c.Logger = slog.New(slog.DiscardHandler)
	h.server, h.backend = NewFor(b, c), m
	go func() { _ = h.server.Serve(h.listener) }() // ends with kill
	n.t.Cleanup(h.kill)
	return h
}

func (h *host) kill() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	h.server.Stop(now)
}

func (n *network) dial(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	h := n.hosts[address]
	n.mu.Unlock()
	if h == nil {
		return nil, errors.New("connection refused")
	}
	conn, err := h.listener.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	return way{conn, h}, nil
}

// client returns a client that is given one address.
func (n *network) client(address string, opts ...client.Option) *client.Client {
	c, err := client.Dial([]string{address}, append(opts, client.WithDialer(n.dial))...)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { _ = c.Close() })
	return c
}

// raise sends events, ten a second. The deadline of each leaves no time to wait for an address that does not work.
func (n *network) raise(c *client.Client, events int) {
	n.t.Helper()
	for i := range events {
		ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
		err := c.RaiseEvent(ctx, history.InstanceID(fmt.Sprint("i", i)), "paid", nil)
		cancel()
		if err != nil {
			n.t.Fatalf("event %d: %v", i, err)
		}
		time.Sleep(100 * time.Millisecond) // simulated; the client learns routes meanwhile
	}
}

// way is the client's end of a connection to a host.
type way struct {
	net.Conn
	to *host
}

func (w way) Write(b []byte) (int, error) {
	if bytes.HasPrefix(b, []byte("PRI * HTTP/2.0")) {
		w.to.spoken.Store(true)
	}
	w.travel(len(b))
	if w.to.silent.Load() {
		return len(b), nil
	}
	return w.Conn.Write(b)
}

func (w way) Read(b []byte) (int, error) {
	for {
		n, err := w.Conn.Read(b)
		w.travel(n)
		if err != nil || !w.to.silent.Load() {
			return n, err
		}
	}
}

func (w way) travel(bytes int) {
	if rate := w.to.bytesPerSecond; rate > 0 {
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(rate)) // simulated
	}
}

package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/reprise-run/reprise/internal/errno"
)

// A memberlist cannot change its address. A node whose address changes leaves, and begins a new list.

// anyPortTries is how often listen lets the system pick a port. That is free for TCP, but may be taken for UDP.
const anyPortTries = 10

// listen opens the sockets.
func (g *Gossip) listen(at netip.AddrPort) (*memberlist.NetTransport, error) {
	for try := 1; ; try++ {
		t, err := g.listenOnce(at)
		if at.Port() != 0 || !errors.Is(err, syscall.EADDRINUSE) || try == anyPortTries {
			return t, err
		}
	}
}

func (g *Gossip) listenOnce(at netip.AddrPort) (*memberlist.NetTransport, error) {
	t, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{at.Addr().String()}, BindPort: int(at.Port()), Logger: g.logger(),
	})
	// On a kernel without IPv6, net.Listen takes 0.0.0.0 for [::]. memberlist does not.
	if at.Addr() == netip.IPv6Unspecified() && errno.Quotes(err, syscall.EAFNOSUPPORT) {
		return g.listenOnce(netip.AddrPortFrom(netip.IPv4Unspecified(), at.Port()))
	}
	if errno.Quotes(err, syscall.EADDRINUSE) { // memberlist does not wrap it
		err = syscall.EADDRINUSE
	}
	return t, err
}

// current returns the list; nil while the node has no IP address to advertise.
func (g *Gossip) current() *memberlist.Memberlist {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.list
}

// gossipAt makes the node gossip at an IP address of the host, and reports whether it has begun a list for that.
// A name that does not resolve is no error.
func (g *Gossip) gossipAt(ctx context.Context, host string) (moved bool, err error) {
	ips, err := g.lookup(ctx, host)
	g.noteLookup(toAdvertise, host, err)
	g.moving.Lock()
	defer g.moving.Unlock()
	switch {
	case g.left:
		return false, nil
	case err != nil && g.current() == nil:
		return false, g.endList() // nothing would answer at the sockets
	case err != nil:
		return false, nil
	}
	ip := ownIP(ips, g.ip, g.bound.Addr())
	if old := g.current(); old != nil {
		if !g.shallMove(ip) {
			return false, nil
		}
		g.log.Warn("the advertised name has another address; this node joins again", "name", host, "old", g.ip, "new", ip)
		g.events.end()
		if err := old.Leave(leavePatience); err != nil {
			g.log.Debug("could not say that this node leaves its old address", "error", err) // the others notice it
		}
		if err := g.endList(); err != nil {
			return false, err
		}
	}
	if ip.IsLoopback() != g.bound.Addr().IsLoopback() && net.ParseIP(host) == nil && host != "localhost" {
		g.log.Warn("other machines cannot reach this node: it listens on loopback, or its advertised name resolves to loopback; check the gossip address and /etc/hosts",
			"name", host, "resolved", ip, "listens", g.bound)
	}
	return true, g.beginList(ip)
}

// beginList begins to gossip at an IP address. Call with moving held.
func (g *Gossip) beginList(ip netip.Addr) (err error) {
	if g.transport == nil {
		if g.transport, err = g.listen(g.bound); err != nil {
			return fmt.Errorf("start gossip on %s: %w", g.cfg.Addr, err)
		}
	}
	g.events = &listEvents{g: g}
	cfg := memberlist.DefaultLANConfig()
	cfg.Name = g.cfg.Name
	gated := gatedTransport{g.transport, make(chan struct{})}
	defer close(gated.open)
	cfg.Transport = gated
	cfg.AdvertiseAddr, cfg.AdvertisePort = ip.WithZone("").String(), g.port
	cfg.BindPort = int(g.bound.Port())
	cfg.ProbeInterval, cfg.ProbeTimeout = 300*time.Millisecond, 100*time.Millisecond
	cfg.SuspicionMult, cfg.SuspicionMaxTimeoutMult = 2, 3
	cfg.GossipInterval = 100 * time.Millisecond
	cfg.EnableCompression = false // of messages that fit a packet: it costs more than it saves
	cfg.PushPullInterval = 15 * time.Second
	cfg.TCPTimeout = 2 * time.Second
	cfg.DeadNodeReclaimTime = time.Second // a restarted node may have another address
	cfg.Keyring = g.keyring
	cfg.Delegate, cfg.Events, cfg.Merge, cfg.Alive, cfg.Conflict = g, g.events, g, g, g
	cfg.Logger = g.logger()
	list, err := memberlist.Create(cfg)
	if err != nil {
		return fmt.Errorf("start gossip on %s: %w", g.cfg.Addr, err)
	}
	g.mu.Lock()
	g.list, g.ip = list, ip
	g.mu.Unlock()
	return nil
}

// gatedTransport keeps what arrives from a list until open is closed. memberlist reads messages before it has entered
// its own node. One about this node's earlier life can then make it drop that entry for good, and panic in UpdateNode.
type gatedTransport struct {
	*memberlist.NetTransport
	open chan struct{}
}

func (t gatedTransport) PacketCh() <-chan *memberlist.Packet {
	<-t.open
	return t.NetTransport.PacketCh()
}

func (t gatedTransport) StreamCh() <-chan net.Conn {
	<-t.open
	return t.NetTransport.StreamCh()
}

// endList closes the sockets, and forgets the other members. Call with moving held.
func (g *Gossip) endList() error {
	if g.events != nil {
		g.events.end()
	}
	g.mu.Lock()
	list := g.list
	g.list, g.alive = nil, map[string]Member{g.cfg.Name: g.self}
	g.mu.Unlock()
	t := g.transport
	g.transport = nil
	switch {
	case list != nil:
		return list.Shutdown()
	case t == nil:
		return nil
	}
	// The transport ends only after what has arrived was taken.
	done := make(chan error)
	go func() { done <- t.Shutdown() }()
	for {
		select {
		case <-t.PacketCh():
		case conn := <-t.StreamCh():
			_ = conn.Close() // it was never used
		case err := <-done:
			return err
		}
	}
}

var errNoAddress = errors.New("not contacted: the name that this node advertises does not resolve")

// tellUpdate sends what this node says of itself. Without a list there is nobody to tell, but a list that
// is beginning may have read the old state.
func (g *Gossip) tellUpdate(patience time.Duration) error {
	g.moving.Lock()
	list, left := g.current(), g.left
	g.moving.Unlock()
	switch {
	case left: // memberlist forgets a node that has left, also its own
		return nil
	case list == nil:
		return errNoAddress
	}
	return list.UpdateNode(patience)
}

// listEvents passes the events of one list on, until that ends. Its timers still fire afterwards.
type listEvents struct {
	g     *Gossip
	mu    sync.Mutex // guards ended, and is held during an event
	ended bool
}

func (e *listEvents) NotifyJoin(n *memberlist.Node)   { e.pass(e.g.NotifyJoin, n) }
func (e *listEvents) NotifyLeave(n *memberlist.Node)  { e.pass(e.g.NotifyLeave, n) }
func (e *listEvents) NotifyUpdate(n *memberlist.Node) { e.pass(e.g.NotifyUpdate, n) }

func (e *listEvents) pass(to func(*memberlist.Node), n *memberlist.Node) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.ended {
		to(n)
	}
}

func (e *listEvents) end() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.ended = true
}

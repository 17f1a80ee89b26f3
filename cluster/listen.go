package cluster

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"syscall"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/errno"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// openNetwork makes the node's network, unless the configuration has one.
func (n *Node) openNetwork(guard *skewGuard) error {
	if n.cfg.Network != nil {
		n.net = n.cfg.Network
		return nil
	}
	if n.cfg.alone() {
		if l := n.data.Record().Layout; l != nil && len(l.Nodes) > 1 {
			return fmt.Errorf("%w: the cluster has %d nodes, but this one has no addresses for the others; set APIAddr, or PeerAddr and GossipAddr", ErrConfig, len(l.Nodes))
		}
		n.net = peer.NewMemory(0).Node(n.self)
		return nil
	}
	listener, err := net.Listen("tcp", n.cfg.PeerAddr)
	if err != nil {
		return listenError("peer address", n.cfg.PeerAddr, err)
	}
	n.addrs.peer = listener.Addr().String()
	cfg := peer.TCPConfig{
		Self: n.self, Listener: listener, Identify: n.identify, Key: n.secrets.TLS.Key, Logger: n.log,
		Cluster: func() string { return n.data.Record().Cluster }, Resolve: n.resolve, Dial: n.cfg.dialPeer(),
	}
	if n.secrets.TLS != nil {
		cfg.TLS = n.secrets.TLS.Peers()
	}
	cfg.Answers = n.memory.Answers
	t := peer.NewTCP(cfg)
	n.net = guardedNetwork{TCP: t, Guard: guard}
	n.closers = append(n.closers, t)
	return nil
}

// alone reports whether the configuration has nothing that concerns other nodes.
func (c Config) alone() bool {
	return c.PeerAddr == "" && c.GossipAddr == "" && len(c.Join) == 0 && c.BootstrapExpect <= 1 && c.Network == nil && c.Members == nil
}

// resolve returns where a node listens for its peers: by the membership or, if that does not
// know it, by the layout.
func (n *Node) resolve(name peer.NodeID) (string, bool) {
	if addr := n.members.Address(name); addr != "" {
		return addr, true
	}
	l := n.layouts.Current()
	if l == nil { // the stores are not open yet
		l = n.data.Record().Layout
	}
	if l != nil {
		if node, ok := l.Node(name); ok && node.PeerAddr != "" {
			return node.PeerAddr, true
		}
	}
	return "", false
}

// openMembership makes the node's membership, unless the configuration has one.
func (n *Node) openMembership(guard *skewGuard) error {
	if n.cfg.Members != nil || n.cfg.alone() {
		n.members = local.NewMembers(n.self, cmp.Or[Membership](n.cfg.Members, new(local.Alone)))
		n.advertise(n.cfg.advertised(n.addrs.gossip, n.cfg.AdvertiseGossipAddr, ""))
		return nil
	}
	advertised, err := n.cfg.advertisedGossip(local.HostIPs)
	if err != nil {
		return err
	}
	g, err := gossip.Listen(gossip.Config{
		Name: n.cfg.Name, Addr: n.cfg.GossipAddr, Advertise: advertised, LookupHost: n.cfg.LookupHost, Keys: n.secrets.GossipKeys, Logger: n.log,
		Banned: func(name string) bool { return n.revoked.get().Bans(name) },
	})
	if err != nil {
		return listenError("gossip address", n.cfg.GossipAddr, err)
	}
	guard.Membership = g
	n.gossip, n.members = g, local.NewMembers(n.self, guard)
	if n.cfg.GossipKeyFile != "" {
		n.secrets.FollowGossipKeys(n.cfg.GossipKeyFile, g)
	}
	host, port, err := g.Advertised()
	if err != nil {
		return listenError("gossip address", n.cfg.GossipAddr, err)
	}
	n.advertise(net.JoinHostPort(host, strconv.Itoa(port)))
	return nil
}

// advertise replaces the addresses at which the node listens by those that it tells others.
func (n *Node) advertise(gossipAddr string) {
	host, _, _ := net.SplitHostPort(gossipAddr) // it is valid, or empty
	n.addrs.gossip = gossipAddr
	n.addrs.api = n.cfg.advertised(n.addrs.api, n.cfg.AdvertiseAPIAddr, host)
	n.addrs.peer = n.cfg.advertised(n.addrs.peer, n.cfg.AdvertisePeerAddr, host)
}

// describe returns what this node says of itself.
func (n *Node) describe() Member {
	disk := n.space.State()
	m := Member{
		Name: n.self, PeerAddr: n.addrs.peer, APIAddr: n.addrs.api, GossipAddr: n.addrs.gossip,
		Process: n.process, Cluster: n.data.Record().Cluster, Functions: n.code.Hash(), Leaving: n.isLeaving(),
		DiskLow: disk.Low, DiskFull: disk.Full, FormatLevel: n.cfg.FormatLevel, Zone: n.cfg.Zone,
	}
	if m.Cluster == "" {
		m.Expect = n.cfg.BootstrapExpect
	}
	if l := n.layouts.Current(); l != nil {
		m.Layout = l.Version
		m.Leaving = m.Leaving || l.HasRemoved(n.self)
	}
	return m
}

// announce tells the others what changed about this node. The lock keeps an older description
// from replacing a newer one.
func (n *Node) announce() {
	n.announcing.Lock()
	defer n.announcing.Unlock()
	n.members.Update(n.describe())
}

// listenError explains why the node cannot listen at an address.
func listenError(what, addr string, err error) error {
	if errno.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s %s: %w: another program, or another node, listens there; choose another address", what, addr, ErrPortInUse)
	}
	return fmt.Errorf("%w: %s %s: %w", ErrConfig, what, addr, err)
}

// startError turns errors of raftlog into those of this package.
func startError(err error) error {
	for _, e := range []struct{ theirs, ours error }{
		{raftlog.ErrLocked, ErrLocked},
		{raftlog.ErrNewerFormat, ErrNewerFormat},
		{raftlog.ErrCorrupt, ErrCorrupt},
	} {
		if errors.Is(err, e.theirs) && !errors.Is(err, e.ours) {
			return local.Mark(err, e.ours)
		}
	}
	if errno.Is(err, syscall.ENOSPC) {
		return fmt.Errorf("%w; make space on the disk, then start the node again", err)
	}
	return err
}

// identify returns the node on the other side of a connection between nodes.
func (n *Node) identify(s tls.ConnectionState) (peer.NodeID, error) {
	name, err := certs.Identify(s)
	if err == nil {
		err = n.revoked.check(s.PeerCertificates[0])
	}
	return peer.NodeID(name), err
}

//go:build long

package sim

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/peer"
)

// gossipDelay is the time until other nodes learn of a change.
const gossipDelay = 50 * time.Millisecond

// deathDelay is the time until a silent node is declared dead. memberlist takes as long with the
// timeouts of a real node.
const deathDelay = 1400 * time.Millisecond

// gossip simulates the membership of a cluster. It tells nodes about changes after a delay, and not at
// all if the network is cut.
type gossip struct {
	mu      sync.Mutex // guards all below
	members map[peer.NodeID]*membership
	gone    map[peer.NodeID]departure
	cuts    map[[2]peer.NodeID]time.Time // when the link from one node to another was cut
}

// departure is a node that stopped without notice.
type departure struct {
	last cluster.Member
	at   time.Time
}

func newGossip() *gossip {
	return &gossip{
		members: map[peer.NodeID]*membership{},
		gone:    map[peer.NodeID]departure{},
		cuts:    map[[2]peer.NodeID]time.Time{},
	}
}

// membership is the view of one node. It implements cluster.Membership.
type membership struct {
	hub     *gossip
	self    cluster.Member
	changed func()
}

// node returns the membership of a new process of a node.
func (g *gossip) node() *membership { return &membership{hub: g} }

// Start implements cluster.Membership.
func (m *membership) Start(_ context.Context, self cluster.Member, _ []string, changed func()) error {
	m.hub.mu.Lock()
	m.self, m.changed = self, changed
	m.hub.members[self.Name] = m
	delete(m.hub.gone, self.Name)
	m.hub.mu.Unlock()
	m.hub.announce(gossipDelay)
	return nil
}

// Members implements cluster.Membership.
func (m *membership) Members() []cluster.Member {
	m.hub.mu.Lock()
	defer m.hub.mu.Unlock()
	var view []cluster.Member
	for _, name := range slices.Sorted(maps.Keys(m.hub.members)) {
		other := m.hub.members[name]
		if other == m || !m.hub.silent(other.self.Name, m.self.Name) {
			view = append(view, other.self)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.hub.gone)) {
		if d := m.hub.gone[name]; time.Since(d.at) < deathDelay && name != m.self.Name {
			view = append(view, d.last)
		}
	}
	return view
}

// Update implements cluster.Membership.
func (m *membership) Update(self cluster.Member) {
	m.hub.mu.Lock()
	m.self = self
	m.hub.mu.Unlock()
	m.hub.announce(gossipDelay)
}

// Leave implements cluster.Membership.
func (m *membership) Leave(context.Context) error { return m.Close() }

// Close implements cluster.Membership.
func (m *membership) Close() error {
	m.hub.mu.Lock()
	if m.hub.members[m.self.Name] == m {
		delete(m.hub.members, m.self.Name)
	}
	m.hub.mu.Unlock()
	m.hub.announce(gossipDelay)
	return nil
}

// silent reports whether one node considers another one dead. Nodes also reach each other through
// a third one, so one cut link is not enough.
func (g *gossip) silent(from, to peer.NodeID) bool {
	if !g.cutOff(from, to) {
		return false
	}
	for third := range g.members {
		if third != from && third != to && !g.cutOff(from, third) && !g.cutOff(third, to) {
			return false
		}
	}
	return true
}

// cutOff reports whether the link between two nodes was cut long ago, in at least one direction.
func (g *gossip) cutOff(a, b peer.NodeID) bool {
	for _, cut := range [][2]peer.NodeID{{a, b}, {b, a}} {
		if since, ok := g.cuts[cut]; ok && time.Since(since) >= deathDelay {
			return true
		}
	}
	return false
}

// crashed notes that the process of a node stopped without notice.
func (g *gossip) crashed(name peer.NodeID) {
	g.mu.Lock()
	if m := g.members[name]; m != nil {
		delete(g.members, name)
		g.gone[name] = departure{m.self, time.Now()}
	}
	g.mu.Unlock()
	g.announce(deathDelay + gossipDelay)
}

// cut notes that the link from one node to another was cut or repaired.
func (g *gossip) cut(from, to peer.NodeID, on bool) {
	g.mu.Lock()
	if on {
		g.cuts[[2]peer.NodeID{from, to}] = time.Now()
	} else {
		delete(g.cuts, [2]peer.NodeID{from, to})
	}
	g.mu.Unlock()
	g.announce(deathDelay + gossipDelay)
}

// announce tells all nodes after a delay that the members have changed.
func (g *gossip) announce(after time.Duration) {
	time.AfterFunc(after, func() {
		g.mu.Lock()
		var told []func()
		for _, m := range g.members {
			told = append(told, m.changed)
		}
		g.mu.Unlock()
		for _, changed := range told {
			changed()
		}
	})
}

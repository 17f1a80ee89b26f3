package layout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/internal/peer"
)

// WithZones returns the layout in which the given nodes have these zones; l itself if that changes
// nothing. An empty zone is none. Other nodes keep theirs.
func (l *Layout) WithZones(zones map[peer.NodeID]string) *Layout {
	return l.with(func(next *Layout) { next.setZones(zones) })
}

// WithNodeInZone is [Layout.WithNode] for a node whose zone is known. Groups are placed once, so no
// replica moves because of a moment without the zone.
func (l *Layout) WithNodeInZone(n Node, zone string) *Layout {
	return l.with(func(next *Layout) {
		next.setNode(n)
		next.setZones(map[peer.NodeID]string{n.Name: zone})
	})
}

// setZones changes the zones of some nodes, and forgets those of nodes that the layout does not have.
func (l *Layout) setZones(changed map[peer.NodeID]string) {
	zones := make(map[peer.NodeID]string)
	maps.Copy(zones, l.Zones)
	maps.Copy(zones, changed)
	maps.DeleteFunc(zones, func(name peer.NodeID, zone string) bool {
		_, known := l.Node(name)
		return !known || zone == ""
	})
	l.Zones = zones
}

// zoning says how many replicas of a group each zone may have. The zero value allows everything.
type zoning struct {
	zones map[peer.NodeID]string
	// double is the zone that has two replicas. All others have one.
	double string
}

// zoning returns the rule for groups on the usable nodes, which are at least [replication].
//
// With two zones, one of them has the majority of all groups, so that the cluster survives the loss of
// the other one. It is the zone that has the most replicas now, because a change would give that up.
//
// A node without a zone is a zone of its own, but only beside three named ones. Otherwise the last nodes
// that get their zones in a rolling restart would first have to take a replica of every group.
func (l *Layout) zoning(usable []peer.NodeID, current []Placement) zoning {
	named := slices.Compact(slices.Sorted(maps.Values(l.Zones)))
	if len(named) < replication && len(l.Zones) < len(l.Nodes) {
		return zoning{}
	}
	z := zoning{zones: l.Zones}
	nodes, replicas := z.count(usable), make(map[string]int)
	if len(nodes) == 1 {
		return zoning{}
	}
	if len(nodes) >= replication {
		return z
	}
	for _, p := range current {
		for _, n := range p.Replicas {
			replicas[z.of(n)]++
		}
	}
	large := slices.DeleteFunc(slices.Sorted(maps.Keys(nodes)), func(zone string) bool { return nodes[zone] < 2 })
	z.double = slices.MaxFunc(large, func(a, b string) int { return cmp.Or(replicas[a]-replicas[b], nodes[a]-nodes[b]) })
	return z
}

// of returns the zone of a node. No named zone has the "@" of a node without one.
func (z zoning) of(n peer.NodeID) string { return cmp.Or(z.zones[n], "@"+string(n)) }

// count returns how many of the nodes each zone has.
func (z zoning) count(nodes []peer.NodeID) map[string]int {
	count := make(map[string]int)
	for _, n := range nodes {
		count[z.of(n)]++
	}
	return count
}

// fits reports whether a group may have a replica on n beside its other replicas.
func (z zoning) fits(replicas []peer.NodeID, n peer.NodeID) bool {
	if len(z.zones) == 0 {
		return true
	}
	zone, room := z.of(n), 1
	if zone == z.double {
		room = 2
	}
	for _, other := range replicas {
		if other != n && z.of(other) == zone {
			room--
		}
	}
	return room > 0
}

// Next is [Placement.Next] for a placement of this layout. It exchanges voters in an order that gives no
// zone a majority on the way, unless the zone had one or shall have one. Leadership goes to a drained
// node only if no other can take it.
//
// Raft changes one voter at a time. So when a replica moves within a zone, that zone has two of four
// votes until the next step.
func (l *Layout) Next(p Placement, replicas []Replica) (Step, int) {
	c := p.count(replicas)
	l.passOverDrained(&c, p, replicas)
	if len(l.Zones) > 0 {
		zoning{zones: l.Zones}.order(&c, p, replicas)
	}
	return p.next(c, replicas)
}

// order changes which follower gets a vote next, and which voter loses it. Zones that lack votes get
// them first, and zones with too many lose them first.
func (z zoning) order(c *census, p Placement, replicas []Replica) {
	var voters []peer.NodeID
	for _, r := range replicas {
		if r.Voter {
			voters = append(voters, r.Node)
		}
	}
	has, wants := z.count(voters), z.count(p.Voters())
	excess := func(n peer.NodeID) int { return has[z.of(n)] - wants[z.of(n)] }
	for i, r := range replicas {
		shallVote := slices.Contains(p.Voters(), r.Node) && !r.Lost
		switch {
		case r.Member && !r.Voter && shallVote && r.good():
			if excess(r.Node) < excess(replicas[c.newcomer].Node) {
				c.newcomer = i
			}
		case r.Voter && !shallVote && r.Alive && !r.Leader:
			if excess(r.Node) > excess(replicas[c.leaves].Node) {
				c.leaves = i
			}
		}
	}
	if c.leaderLeaves && c.leaves >= 0 && c.stays >= 0 {
		leader := slices.IndexFunc(replicas, func(r Replica) bool { return r.Leader })
		if excess(replicas[leader].Node) > excess(replicas[c.leaves].Node) {
			c.leaves = -1 // the leader is next, so it hands over
		}
	}
	// A group that lacks a voter takes any. A whole one can wait for the right one, and until no voter
	// is behind, which would delay the step from four voters back to three.
	if c.newcomer >= 0 && c.dead < 0 && c.voters >= replication && excess(replicas[c.newcomer].Node) >= 0 {
		if c.behind || slices.ContainsFunc(p.Voters(), func(n peer.NodeID) bool { return excess(n) < 0 }) {
			c.newcomer = -1
		}
	}
}

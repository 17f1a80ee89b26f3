package layout

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/internal/peer"
)

// A drain moves no replica. With three nodes or more, it does not change the preferred leaders either: leaders
// pass a drained node over, and it gets the same groups back when the drain is undone.

// IsDrained reports whether a node shall get no new work.
func (l *Layout) IsDrained(name peer.NodeID) bool { return slices.Contains(l.Drained, name) }

// WithDrain returns the layout in which a node is drained; l itself if it is already. It refuses the last node
// that is not drained.
func (l *Layout) WithDrain(name peer.NodeID) (*Layout, error) {
	switch _, known := l.Node(name); {
	case l.IsDrained(name):
		return l, nil
	case !known:
		return nil, fmt.Errorf("the cluster has no node %q", name)
	case len(l.Drained)+1 == len(l.Nodes):
		return nil, fmt.Errorf("%s is the last node that takes work", name)
	}
	return l.with(func(next *Layout) {
		next.Drained = append(slices.Clone(l.Drained), name)
		slices.Sort(next.Drained)
	}), nil
}

// WithoutDrain returns the layout in which a node is not drained; l itself if it is not.
func (l *Layout) WithoutDrain(name peer.NodeID) *Layout {
	return l.with(func(next *Layout) { next.Drained = without(l.Drained, name) })
}

// unfitToLead returns the nodes that shall not be the single voter among some nodes: those that are away, and
// the drained ones unless no node would be left.
func (l *Layout) unfitToLead(nodes []peer.NodeID) []peer.NodeID {
	if unfit := slices.Concat(l.Away, l.Drained); len(except(nodes, unfit)) > 0 {
		return unfit
	}
	return l.Away
}

// passOverDrained chooses another successor for a leader that loses its vote, if the first choice is drained.
func (l *Layout) passOverDrained(c *census, p Placement, replicas []Replica) {
	for i, r := range replicas {
		if c.stays >= 0 && l.IsDrained(replicas[c.stays].Node) && !l.IsDrained(r.Node) && r.Voter && r.good() && !r.Lost && slices.Contains(p.Voters(), r.Node) {
			c.stays = i
		}
	}
}

package control

import (
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// withZones returns the layout with the zones that its nodes name now. A dead node keeps its zone.
func withZones(l *layout.Layout, members *local.Members) *layout.Layout {
	zones := make(map[peer.NodeID]string)
	for _, n := range l.Names() {
		if m, alive := members.Get(n); alive && m.Zone != l.Zones[n] {
			zones[n] = m.Zone
		}
	}
	if len(zones) == 0 {
		return l
	}
	return l.WithZones(zones)
}

// withJoined returns the layout with a node that asks for a place.
func withJoined(l *layout.Layout, req joinRequest) *layout.Layout {
	if req.Zone == "" {
		return l.WithNode(req.Node)
	}
	return l.WithNodeInZone(req.Node, req.Zone)
}

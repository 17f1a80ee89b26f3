package control

import (
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// knowZones reports whether a layout may get zones. Release 0.3 reads such a layout, but as the leader of
// the system group it drops the zones and moves replicas back. So zones wait until no node runs it. They need
// not wait for the format level: after a rollback, the cluster places its replicas as that release does.
func knowZones(l *layout.Layout, members *local.Members) bool {
	return l.FormatLevel >= layout.RolloutLevel ||
		!slices.ContainsFunc(l.Names(), func(n peer.NodeID) bool { return members.FormatLevel(n) < layout.RolloutLevel })
}

// withZones returns the layout with the zones that its nodes name now. A dead node keeps its zone.
func withZones(l *layout.Layout, members *local.Members) *layout.Layout {
	if !knowZones(l, members) {
		return l
	}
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
func withJoined(l *layout.Layout, req joinRequest, members *local.Members) *layout.Layout {
	if req.Zone == "" || !knowZones(l, members) {
		return l.WithNode(req.Node)
	}
	return l.WithNodeInZone(req.Node, req.Zone)
}

package nearby

import "github.com/reprise-run/reprise/internal/peer"

// Nearness says how near another node is, and so its workers. More is nearer.
type Nearness uint8

// A worker that is busy counts as Far, wherever it is. So work goes by load once the near workers have enough.
const (
	Far Nearness = iota
	SameZone
	SameNode
)

// Between returns the nearness of two nodes. Nodes without a zone do not share one.
func Between(a, b peer.NodeID, zoneOf func(peer.NodeID) string) Nearness {
	if a == b {
		return SameNode
	}
	if zone := zoneOf(a); zone != "" && zone == zoneOf(b) {
		return SameZone
	}
	return Far
}

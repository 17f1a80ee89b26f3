package gossip

import "github.com/reprise-run/reprise/internal/peer"

// Member is what a node says of itself. In encoded form it has at most 512 bytes.
type Member struct {
	Name       peer.NodeID
	PeerAddr   string
	APIAddr    string
	GossipAddr string
	// Process is a random number that differs in each process of the node.
	Process uint64
	// Cluster is the ID of the node's cluster; empty if it has none yet.
	Cluster string
	// Expect is with how many nodes the node creates a cluster; 0 if it only joins one.
	Expect int
	// Layout is the version of the layout that the node knows.
	Layout uint64
	// Functions is a hash of the functions that the node binds.
	Functions uint64
	// Leaving is set while the node stops: it takes no new work.
	Leaving bool
	// DiskLow: the node has little space left; DiskFull: it has nearly none.
	DiskLow, DiskFull bool
	// FormatLevel is the newest format level that the node's program knows.
	FormatLevel int
	// Zone is empty if the node has none.
	Zone string
}

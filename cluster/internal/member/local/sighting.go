package local

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// Sighting says that the process of a Go worker was connected to the process of a node.
type Sighting struct {
	Hub history.TaskHub
	// Process and Revision are those of [history.GoWorker].
	Process     string
	Revision    uint64
	Node        peer.NodeID
	NodeProcess uint64
	// Sides has the processes of the nodes to which it had side connections.
	Sides map[peer.NodeID]uint64 `msgpack:",omitempty" json:",omitempty"`
}

// OnEveryNode reports whether something holds for each process of a node at which the worker may have attempts.
func (s *Sighting) OnEveryNode(holds func(node peer.NodeID, process uint64) bool) bool {
	for node, process := range s.Sides {
		if !holds(node, process) {
			return false
		}
	}
	return holds(s.Node, s.NodeProcess)
}

// Witnessed says that a worker of the Durable Task protocol has got an attempt from the process of another node.
type Witnessed struct {
	Attempt     contract.AttemptID
	Node        peer.NodeID
	NodeProcess uint64
	// Left is how long a leader that does not reach that node should wait for the result.
	Left time.Duration
	// Beats is set if the attempt sends heartbeats.
	Beats bool
}

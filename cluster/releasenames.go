package cluster

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// releaseName returns the [contract.NamedRelease] of a Go worker, or else of a node.
func (n *Node) releaseName(w *history.Worker, node peer.NodeID) string {
	if w != nil {
		return contract.NamedRelease(w.Go.Program)
	}
	program := n.cfg.Program
	if node != n.self {
		program = n.members.ProgramOf(node)
	}
	if program == "dev" || program == "reprisetest" { // these only spare a node the hash of its executable
		return ""
	}
	return contract.NamedRelease(program)
}

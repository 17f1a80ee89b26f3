package cluster

import (
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// releaseName returns the name that runs and attempts record for a Go worker, or else for a node. The default program
// of a node, a hash in 32 digits, has none: no list shows it as a release.
func (n *Node) releaseName(w *history.Worker, node peer.NodeID) string {
	if w != nil {
		return history.ReleaseName(w.Go.Program)
	}
	program := n.cfg.Program
	if node != n.self {
		program = n.members.ProgramOf(node)
	}
	if program == "dev" || program == "reprisetest" { // these only spare a node the hash of its executable
		return ""
	}
	if len(program) == 32 && strings.TrimLeft(program, "0123456789abcdef") == "" {
		return ""
	}
	return history.ReleaseName(program)
}

// connectedReleases returns the release of each Go worker of a task hub.
func (n *Node) connectedReleases(hub history.TaskHub) (all []string) {
	for _, w := range n.directory.Workers(hub) {
		if w.Go != nil {
			all = append(all, w.Go.ShortProgram())
		}
	}
	return all
}

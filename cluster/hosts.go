package cluster

import (
	"context"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/tether"
)

// connectHosts lets the leaders run steps on Go workers, and leave executions with other nodes. Nothing of that is
// stored, so it is enough that the other node knows the format level.
func (n *Node) connectHosts() {
	c := &n.goCode.Cluster
	c.KnowsSteps = func(node peer.NodeID) bool {
		return min(n.cfg.FormatLevel, n.members.FormatLevel(node)) >= layout.RolloutLevel
	}
	c.Workers, c.Drained, c.Recovered, c.KeptBytes = n.directory.Workers, n.drains.has, n.bindingsChanged, n.memory.Executions/4
	c.Withheld, c.Guard = n.goIndex.Withheld, n.code.guard
	c.ReleaseOf, c.Older = n.releaseOf, n.goIndex.Releases.Older
	c.CallWorker = func(ctx context.Context, w *history.Worker, method string, body []byte) ([]byte, error) {
		return n.gateway.Call(ctx, w, tether.Method(method), body)
	}
}

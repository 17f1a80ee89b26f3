//go:build long

package outcomes

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/cluster"
)

// gossip is the membership of a node. It loses the nodes on the other side of a long cut.
type gossip struct {
	cluster.Membership
	self    *host
	nodes   []*host
	changed func()
}

// Start implements [cluster.Membership].
func (g *gossip) Start(ctx context.Context, self cluster.Member, join []string, changed func()) error {
	g.changed = changed
	return g.Membership.Start(ctx, self, join, changed)
}

// Members implements [cluster.Membership].
func (g *gossip) Members() []cluster.Member {
	return slices.DeleteFunc(g.Membership.Members(), func(m cluster.Member) bool {
		return slices.ContainsFunc(g.nodes, func(h *host) bool {
			return h.name == string(m.Name) && h != g.self && h.missed.Load()+g.self.missed.Load() > 0
		})
	})
}

// miss changes the number of fates for which the nodes take a host for dead.
func (w *world) miss(h *host, change int32) {
	h.missed.Add(change)
	for _, node := range w.nodes {
		if p := w.processOf(node); p != nil {
			p.members.changed()
		}
	}
}

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/peer"
)

// skewGuard is a membership without the nodes that are more than one release away. Only consecutive releases are
// tested together. It is safe for concurrent use once its fields are set.
//
// It compares the newest format levels that the programs know, because all releases tell them in gossip. The level
// of the cluster does not count, so a cluster can skip releases while all its nodes are stopped.
type skewGuard struct {
	local.Membership
	Self  peer.NodeID
	Level int // the newest format level that this program knows
	Log   *slog.Logger

	mu      sync.Mutex // held while the members are judged, so that an old list cannot overrule a new one
	refused sync.Map   // from peer.NodeID to error; a node stays until it comes with a release that fits
}

// Start returns an ErrConfig if it meets a refused node. The exception is a member of a cluster that also meets
// a node that fits: one forgotten node must not keep the others from restarting.
func (g *skewGuard) Start(ctx context.Context, self gossip.Member, seeds []string, changed func()) error {
	if err := g.Membership.Start(ctx, self, seeds, changed); err != nil {
		return err
	}
	var refusal error
	for _, m := range g.Membership.Members() {
		if err := g.check(m); err != nil {
			refusal = local.Mark(err, local.ErrConfig)
		} else if m.Name != g.Self && self.Cluster != "" {
			return nil
		}
	}
	return refusal
}

// Members judges the members, and leaves out the refused ones. A node without a cluster still sees them.
// Otherwise it might create a second cluster beside theirs.
func (g *skewGuard) Members() []gossip.Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := g.Membership.Members()
	someRefused, inCluster := false, false
	for _, m := range all {
		inCluster = inCluster || m.Name == g.Self && m.Cluster != ""
		err := g.check(m)
		if err == nil {
			g.refused.Delete(m.Name)
			continue
		}
		someRefused = true
		if _, known := g.refused.Swap(m.Name, err); !known {
			g.Log.Error("refused a node", "peer", m.Name, "error", err)
		}
	}
	if someRefused && inCluster {
		return slices.DeleteFunc(slices.Clone(all), g.distant)
	}
	return all
}

// Warnings has a line for each refused node that gossip knows. Such a node looks dead otherwise.
func (g *skewGuard) Warnings() (text string) {
	if g.Membership == nil { // the configuration has a membership of its own
		return ""
	}
	for _, m := range g.Membership.Members() {
		if err := g.check(m); err != nil {
			text += err.Error() + "\n"
		}
	}
	return text
}

func (g *skewGuard) distant(m gossip.Member) bool {
	return m.FormatLevel < g.Level-1 || m.FormatLevel > g.Level+1
}

func (g *skewGuard) check(m gossip.Member) error {
	if !g.distant(m) {
		return nil
	}
	return fmt.Errorf("nodes %s and %s are more than one release apart (their programs know format levels %d and %d); "+
		"upgrade one release at a time, or stop all nodes and then start all with the newer release", g.Self, m.Name, g.Level, m.FormatLevel)
}

// guardedNetwork exchanges no requests with refused nodes. Raft does not ask gossip, so hiding them is not enough.
type guardedNetwork struct {
	*peer.TCP
	Guard *skewGuard
}

// Refusal implements [peer.Refuser].
func (n guardedNetwork) Refusal(node peer.NodeID) error {
	if err, ok := n.Guard.refused.Load(node); ok {
		return fmt.Errorf("%w: %w", peer.ErrRefused, err.(error))
	}
	return nil
}

// Handle implements [peer.Network].
func (n guardedNetwork) Handle(method peer.Method, h peer.Handler) {
	n.TCP.Handle(method, func(from peer.NodeID, body []byte, answer func([]byte, error)) {
		if err := n.Refusal(from); err != nil {
			answer(nil, err)
			return
		}
		h(from, body, answer)
	})
}

// Request implements [peer.Network].
func (n guardedNetwork) Request(ctx context.Context, to peer.NodeID, method peer.Method, class peer.Class, body []byte, done func([]byte, error)) {
	if err := n.Refusal(to); err != nil {
		done(nil, fmt.Errorf("%w: %w", peer.ErrUnreachable, err))
		return
	}
	n.TCP.Request(ctx, to, method, class, body, done)
}

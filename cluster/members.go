package cluster

import (
	"context"
	"slices"

	"github.com/reprise-run/reprise/cluster/gossip"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/internal/peer"
)

// Membership tells which nodes are alive. It is only a hint: news may come late, twice, or be
// wrong. It is safe for concurrent use.
type Membership interface {
	// Start makes this node known as self and begins to watch the others. It calls changed,
	// which does not block, after the members or what they say of themselves have changed. It
	// contacts the seeds again and again until one answers. An error is about this node's own
	// configuration, or [ErrOtherCluster] if a seed refused it.
	Start(ctx context.Context, self Member, seeds []string, changed func()) error
	// Members returns the members that are alive, including this node.
	Members() []Member
	// Update changes what this node says of itself.
	Update(self Member)
	// Leave tells the others that this node stops.
	Leave(ctx context.Context) error
	// Close ends the watch and waits for everything that Start started.
	Close() error
}

// Member is what a node says of itself.
type Member = gossip.Member

// activityPeers is what activities know of the other nodes.
type activityPeers struct {
	*local.Members
	self    peer.NodeID
	layouts *local.Layouts
}

// Isolated implements [activities.Peers]. The only voter of two nodes is never isolated: the
// other node can do nothing without it.
func (p activityPeers) Isolated() bool {
	l := p.layouts.Current()
	return l == nil || len(p.Members.Members()) < 2 && !slices.Equal(l.System.Voters(), []peer.NodeID{p.self})
}

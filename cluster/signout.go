package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
)

// methodSignOut ends a session of the console. The request is its ID.
var methodSignOut = rpc.Declare[string, rpc.None]("cluster/sign-out", rpc.Verbatim)

// tellSignOut ends a session on the other nodes that are alive.
func (n *Node) tellSignOut(ctx context.Context, session string) error {
	others := slices.DeleteFunc(slices.Clone(n.members.Names()), func(name peer.NodeID) bool { return name == n.self })
	told := askEach(ctx, others, func(ctx context.Context, to peer.NodeID) (rpc.None, error) {
		return methodSignOut.Call(ctx, n.rpc, to, session)
	})
	if untold := slices.DeleteFunc(others, func(name peer.NodeID) bool { return told[name] != nil }); len(untold) > 0 {
		return fmt.Errorf("the nodes %v have not heard of it, so close its other windows of the console", untold)
	}
	return nil
}

func (n *Node) handleSignOut(_ context.Context, _ peer.NodeID, session string) (rpc.None, error) {
	n.access.EndSession(session)
	return nil, nil
}

package cluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/internal/peer"
)

// methodSignOut ends a session of the console. The body is its ID.
const methodSignOut = peer.Method("cluster/sign-out")

// tellSignOut ends a session on the other nodes that are alive.
func (n *Node) tellSignOut(ctx context.Context, session string) error {
	others := slices.DeleteFunc(slices.Clone(n.members.Names()), func(name peer.NodeID) bool { return name == n.self })
	told := askEach(ctx, others, func(ctx context.Context, to peer.NodeID) ([]byte, error) {
		return n.rpc.Call(ctx, to, methodSignOut, []byte(session))
	})
	if untold := slices.DeleteFunc(others, func(name peer.NodeID) bool { return told[name] != nil }); len(untold) > 0 {
		return fmt.Errorf("the nodes %v have not heard of it, so close its other windows of the console", untold)
	}
	return nil
}

func (n *Node) handleSignOut(_ context.Context, _ peer.NodeID, session []byte) ([]byte, error) {
	n.access.EndSession(string(session))
	return nil, nil
}

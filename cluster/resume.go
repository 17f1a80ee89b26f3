package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/peer"
)

// tellTimeout is how long [Node.ResumeCluster] waits for each node.
const tellTimeout = 2 * time.Second

// ResumeCluster ends the pause of a cluster that was made by [Restore]. It changes nothing
// if the cluster is not paused. Error: ErrUnavailable.
func (n *Node) ResumeCluster(ctx context.Context) error {
	d, err := n.Describe(ctx)
	if err != nil || !d.Paused { // a pause never begins again, so an old layout cannot be wrong about this
		return err
	}
	return n.atSystemLeader(ctx, func(to peer.NodeID, d Description) error { return n.resumeAt(ctx, to, d) })
}

func (n *Node) resumeAt(ctx context.Context, to peer.NodeID, d Description) error {
	if err := n.control.AskToResume(ctx, to, d.ClusterID); err != nil {
		return fmt.Errorf("%w: resume the cluster by way of %s: %w", ErrUnavailable, to, err)
	}
	n.log.Info("resumed the cluster")
	// The caller may start something at once, so the leaders must not wait for gossip.
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	var told sync.WaitGroup
	for _, node := range d.Nodes {
		if node.State == NodeDead {
			continue
		}
		told.Go(func() {
			if err := n.control.TellResumed(ctx, peer.NodeID(node.Name), to, d.ClusterID); err != nil {
				n.log.Warn("could not tell a node that the cluster was resumed; it learns that by gossip", "peer", node.Name, "error", err)
			}
		})
	}
	told.Wait()
	return nil
}

// paused reports whether the leaders on this node must run nothing. Without a layout, that is not known yet.
func (n *Node) paused() bool {
	l := n.layouts.Current()
	return l == nil || l.Paused
}

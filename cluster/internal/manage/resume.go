package manage

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
)

// tellTimeout is how long [Admin.ResumeCluster] waits for each node.
const tellTimeout = 2 * time.Second

// ResumeCluster ends the pause of a cluster that was made by cluster.Restore. It changes nothing
// if the cluster is not paused. Error: ErrUnavailable.
func (ad *Admin) ResumeCluster(ctx context.Context) error {
	d, err := ad.Describe(ctx)
	if err != nil || !d.Paused { // a pause never begins again, so an old layout cannot be wrong about this
		return err
	}
	return ad.atSystemLeader(ctx, func(to peer.NodeID, d api.Cluster) error { return ad.resumeAt(ctx, to, d) })
}

// resumeAt asks the leader of the system group to end the pause, and then tells all nodes.
func (ad *Admin) resumeAt(ctx context.Context, to peer.NodeID, d api.Cluster) error {
	if err := ad.control.AskToResume(ctx, to, d.ID); err != nil {
		return fmt.Errorf("%w: resume the cluster by way of %s: %w", rpc.ErrUnavailable, to, err)
	}
	ad.log.Info("resumed the cluster")
	// The caller may start something at once, so the leaders must not wait for gossip.
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	var told sync.WaitGroup
	for _, node := range d.Nodes {
		if node.State == api.NodeDead {
			continue
		}
		told.Go(func() {
			if err := ad.control.TellResumed(ctx, peer.NodeID(node.Name), to, d.ID); err != nil {
				ad.log.Warn("could not tell a node that the cluster was resumed; it learns that by gossip", "peer", node.Name, "error", err)
			}
		})
	}
	told.Wait()
	return nil
}

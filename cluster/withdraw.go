package cluster

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// WithdrawRelease takes all work from the Go workers of a release, also from those that connect later. With undo, they
// get work again. It returns when that is committed. Errors: as for [Node.SetTaskHub].
func (n *Node) WithdrawRelease(ctx context.Context, hub history.TaskHub, release string, undo bool) error {
	if err := checkHubOfWorkers(hub); err != nil {
		return err
	}
	if err := (history.Canary{Release: release}).Check(); err != nil {
		return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	if err := n.layouts.NeedsLevel(history.EditionLevel, "the withdrawal of a release"); err != nil {
		return err
	}
	return n.changeHub(ctx, hub, func(to peer.NodeID, cluster string) error {
		return n.control.AskToWithdraw(ctx, to, cluster, hub, history.ReleaseName(release), undo)
	})
}

func (n *Node) isWithdrawn(hub history.TaskHub, release string) bool {
	l := n.layouts.Current()
	return l != nil && l.IsWithdrawn(hub, release)
}

// followReleases is called with each new layout.
func (n *Node) followReleases() {
	if n.goIndex.SetWithdrawn(n.layouts.Current().Withdrawn) {
		n.gateway.FollowWithdrawals()
		n.workersChanged() // also without workers: nothing waits for them any more
	}
	n.goIndex.SetCanaries(n.layouts.Current().Canaries)
}

package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/peer"
)

// upgradeTimeout is how long an upgrade may take: a write on the disk of each node, and a
// change of the layout.
const upgradeTimeout = 10 * time.Second

// UpgradeCluster raises the format level of the cluster to the newest that all nodes know, and
// returns it. If no node knows a newer one, it returns the present level.
// Errors: ErrUpgradeRefused, ErrUnavailable.
func (ad *Admin) UpgradeCluster(ctx context.Context) (int, error) {
	d, err := ad.Describe(ctx)
	if err != nil {
		return 0, err
	}
	switch {
	case d.NextFormatLevel == 0:
		return d.FormatLevel, nil // an earlier attempt of this request may have done it
	case len(d.UpgradeWaitsFor) > 0:
		return 0, fmt.Errorf("%w: the cluster has format level %d, and not all nodes support level %d: %s; start them with the newer release, or remove them", ErrUpgradeRefused, d.FormatLevel, d.NextFormatLevel, strings.Join(d.UpgradeWaitsFor, ", "))
	}
	for level := d.FormatLevel + 1; level <= d.NextFormatLevel; level++ {
		err := ad.atSystemLeader(ctx, func(to peer.NodeID, d api.Cluster) error { return ad.askToRaise(ctx, to, d.ID, level) })
		if err != nil {
			return 0, err
		}
	}
	return d.NextFormatLevel, nil
}

// askToRaise asks the leader of the system group to raise the format level by one.
func (ad *Admin) askToRaise(ctx context.Context, to peer.NodeID, cluster string, level int) error {
	ctx, cancel := context.WithTimeout(ctx, upgradeTimeout)
	defer cancel()
	if err := ad.control.AskToRaise(ctx, to, cluster, level); err != nil {
		is := ErrUpgradeRefused
		if isTransient(err) || ctx.Err() != nil {
			is = rpc.ErrUnavailable
		}
		return fmt.Errorf("%w: raise the format level from %d to %d by way of %s: %w", is, level-1, level, to, err)
	}
	// The caller may use the new level at once, for example to make a backup.
	if err := ad.control.Joiner.FetchLayout(ctx, to); err != nil {
		return fmt.Errorf("%w: raised the format level to %d, and could not learn it from %s: %w", rpc.ErrUnavailable, level, to, err)
	}
	return nil
}

// findUpgrade finds out whether the format level can rise, and what it waits for.
func findUpgrade(d *api.Cluster) {
	var known []int
	for _, n := range d.Nodes {
		known = append(known, n.FormatLevel)
	}
	if len(known) == 0 || slices.Max(known) <= d.FormatLevel {
		return
	}
	d.NextFormatLevel = max(slices.Min(known), d.FormatLevel+1)
	for _, n := range d.Nodes {
		switch {
		case n.State != api.NodeAlive:
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s is %s", n.Name, n.State))
		case n.FormatLevel < d.NextFormatLevel && n.Release == "": // gossip tells the level, but not the release
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s runs an older release, and does not answer", n.Name))
		case n.FormatLevel < d.NextFormatLevel:
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s runs release %s", n.Name, n.Release))
		}
	}
}

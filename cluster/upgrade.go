package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Release is the release of this program, and FormatLevel the newest format level that it knows.
const (
	Release     = layout.Release
	FormatLevel = layout.FormatLevel
)

// defaultUpgradeAfter leaves time to notice that a new release does not work, and to go back.
const defaultUpgradeAfter = 24 * time.Hour

// upgradePatience is how long an upgrade may take: a write on the disk of each node, and a
// change of the layout.
const upgradePatience = 10 * time.Second

// levelAlone returns the format level that a node without peers takes when it starts.
func (c Config) levelAlone() int {
	if c.UpgradeAfter < 0 {
		return layout.OldestLevel
	}
	return c.FormatLevel
}

// raiseDirectory raises the directory of an older release to [layout.OldestLevel], before its stores are opened. The
// node meets its peers first: if they are too old and it refuses to start, the old program can go on.
func (n *Node) raiseDirectory(startMembers func() error) error {
	record := n.data.Record()
	if !record.Outdated() {
		return nil
	}
	if record.Layout != nil {
		n.revoked.Store(&record.Layout.Revoked)
		n.expect(record.Layout)
	} else {
		n.expect(record.Bootstrap.Layout)
	}
	if err := startMembers(); err != nil {
		return err
	}
	if err := n.data.TryUpdate(func(r *local.Record) { r.Format = layout.OldestLevel }); err != nil {
		return err
	}
	n.log.Info("raised the format level of the data directory; releases that do not know it cannot open it", "from", record.Format, "level", layout.OldestLevel)
	return nil
}

// UpgradeCluster raises the format level of the cluster to the newest that all nodes know, and
// returns it. If no node knows a newer one, it returns the present level.
// Errors: ErrUpgradeRefused, ErrUnavailable.
func (n *Node) UpgradeCluster(ctx context.Context) (int, error) {
	d, err := n.Describe(ctx)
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
		err := n.atSystemLeader(ctx, func(to peer.NodeID, d Description) error { return n.askToRaise(ctx, to, d.ClusterID, level) })
		if err != nil {
			return 0, err
		}
	}
	return d.NextFormatLevel, nil
}

// askToRaise asks the leader of the system group to raise the format level by one.
func (n *Node) askToRaise(ctx context.Context, to peer.NodeID, cluster string, level int) error {
	ctx, cancel := context.WithTimeout(ctx, upgradePatience)
	defer cancel()
	if err := n.control.AskToRaise(ctx, to, cluster, level); err != nil {
		is := ErrUpgradeRefused
		if isNoRefusal(err) || ctx.Err() != nil {
			is = ErrUnavailable
		}
		return fmt.Errorf("%w: raise the format level from %d to %d by way of %s: %w", is, level-1, level, to, err)
	}
	// The caller may use the new level at once, for example to make a backup.
	if err := n.control.Joiner.FetchLayout(ctx, to); err != nil {
		return fmt.Errorf("%w: raised the format level to %d, and could not learn it from %s: %w", ErrUnavailable, level, to, err)
	}
	return nil
}

// findUpgrade finds out whether the format level can rise, and what it waits for.
func (d *Description) findUpgrade() {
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
		case n.State != NodeAlive:
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s is %s", n.Name, n.State))
		case n.FormatLevel < d.NextFormatLevel && n.Release == "": // gossip tells the level, but not the release
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s runs an older release, and does not answer", n.Name))
		case n.FormatLevel < d.NextFormatLevel:
			d.UpgradeWaitsFor = append(d.UpgradeWaitsFor, fmt.Sprintf("%s runs release %s", n.Name, n.Release))
		}
	}
}

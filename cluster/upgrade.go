package cluster

import (
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/layout"
)

// Release is the release of this program, and FormatLevel the newest format level that it knows.
const (
	Release     = layout.Release
	FormatLevel = layout.FormatLevel
)

// defaultUpgradeAfter leaves time to notice that a new release does not work, and to go back.
const defaultUpgradeAfter = 24 * time.Hour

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
		n.revoked.now.Store(&record.Layout.Revoked)
		n.gossip.Expect(record.Layout.Nodes)
	} else {
		n.gossip.Expect(record.Bootstrap.Layout.Nodes)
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

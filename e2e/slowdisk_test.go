//go:build long

package e2e

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/reprise-run/reprise/client"
	nodes "github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// slowness is how much longer an fsync of a slow disk takes.
const slowness = 2 * time.Second

// slowDisk gives a node a disk that is slow while the node's directory has a file named "slow".
func slowDisk(c *nodes.Config) {
	marker := filepath.Join(c.DataDir, "slow")
	c.FS = errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			if _, err := os.Stat(marker); err == nil {
				time.Sleep(slowness)
			}
		}
		return nil
	}))
}

// TestSlowDisk makes the disk of the busiest node slow. The node must give its leaderships away (G19),
// and no order may be lost.
func TestSlowDisk(t *testing.T) {
	dose.ProofOnly(t, "waits in real time for a slow disk")
	c, api, ledger := cluster(t, "slow disk")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	load := begin(t.Context(), api, 20, 0, "slow")
	victim, _ := c.Busiest(ctx)
	marker := filepath.Join(victim.Dir(), "slow")
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, victim.Name()+" leads nothing", func() bool { return leadsOf(ctx, c, victim) == 0 })
	if _, err := client.Execute(ctx, api, fill, order{ID: "while-slow", N: 1}, client.WithID("while-slow")); err != nil {
		t.Errorf("an order while a disk was slow: %v", err)
	}
	if err := os.Remove(marker); err != nil {
		t.Fatal(err)
	}
	starts := load.end()
	report(t, judge(ctx, t, api, ledger, starts), ledger, starts)
}

func leadsOf(ctx context.Context, c *testcluster.Cluster, n *testcluster.Node) (leads int) {
	for _, leader := range c.Leaders(ctx) {
		if leader == n.Name() {
			leads++
		}
	}
	return leads
}

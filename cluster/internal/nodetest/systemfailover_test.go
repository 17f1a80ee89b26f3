//go:build long

package nodetest

import (
	"context"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The HTTP API has no client that would repeat these requests.
func TestChangesWaitForTheNextSystemLeader(t *testing.T) {
	for name, change := range map[string]func(context.Context, *testNode, api.Cluster) error{
		"withdraw": func(ctx context.Context, n *testNode, _ api.Cluster) error {
			return n.WithdrawRelease(ctx, "shop", "v2", false)
		},
		"record a backup": func(ctx context.Context, n *testNode, d api.Cluster) error {
			return n.RecordBackup(ctx, d.ID)
		},
		"freeze": func(ctx context.Context, n *testNode, _ api.Cluster) error {
			_, err := n.BeginFreeze(ctx)
			return err
		},
		"drain": func(ctx context.Context, n *testNode, d api.Cluster) error {
			_, err := n.DrainNode(ctx, d.Partitions[0].Leader)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				d := w.eventually(w.nodes["n1"], "the system group has a leader", func(d api.Cluster) bool { return d.Partitions[0].Leader != "" })
				survivor := w.nodes["n1"]
				if d.Partitions[0].Leader == "n1" {
					survivor = w.nodes["n2"]
				}
				if err := survivor.SetCanary(w.within(time.Minute), "shop", history.Canary{Release: "v2"}); err != nil {
					t.Fatal(err)
				}
				w.crash(d.Partitions[0].Leader)
				if err := change(w.within(time.Minute), survivor, d); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

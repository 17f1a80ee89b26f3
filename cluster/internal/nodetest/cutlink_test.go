//go:build long

package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestCutLink: two of three nodes cannot reach each other. Orchestrations with children in all
// partitions still end. The third node then leads all partitions, until the link is repaired.
func TestCutLink(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		names := []string{"a", "b", "c"}
		for _, n := range names {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["c"], "leaders are spread", spreadAsPreferred)
		w.network.Isolate([]peer.NodeID{"a"}, []peer.NodeID{"b"})
		var refs []api.InstanceRef
		for i := range 12 {
			req := startOf("tree", fmt.Sprint("tree", i), branch{3, 2})
			if _, err := w.nodes[names[i%3]].StartInstance(w.within(time.Minute), req); err != nil {
				t.Fatalf("start %s: %v", req.Instance.ID, err)
			}
			refs = append(refs, req.Instance)
		}
		for i, ref := range refs {
			got, err := w.nodes[names[(i+1)%3]].Wait(w.within(2*time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
			if err != nil || string(got.Output) != "9" {
				t.Errorf("%s: %s, %v", ref.ID, got.Output, err)
			}
		}
		// Only c reaches all replicas.
		before := w.eventually(w.nodes["c"], "c leads everything, and no replica is left behind", func(d api.Cluster) bool {
			for _, p := range d.Partitions {
				if p.Leader != "c" || len(p.Replicas) != 3 {
					return false
				}
				for _, r := range p.Replicas {
					if r.Applied != p.Replicas[0].Applied {
						return false
					}
				}
			}
			return true
		})
		time.Sleep(time.Minute) // in which no leader may change
		after, err := w.nodes["c"].Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for i, p := range after.Partitions {
			if p.Epoch != before.Partitions[i].Epoch {
				t.Errorf("partition %d changed its leader: %s, then %s", p.ID, before.Partitions[i].Leader, p.Leader)
			}
		}
		w.network.Heal()
		w.eventually(w.nodes["c"], "leaders are spread again", spreadAsPreferred)
	})
}

//go:build long

package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/raftlog"
)

func TestReplacedNodeShowsItsProgress(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) {
			c.TuneRaft = func(c *raftlog.Config) { c.SnapshotRate, c.CompactAtOnce = 100, true }
		}
		for _, name := range []string{"n1", "n2"} {
			w.crash(name)
			w.start(name, 0)
			w.ready()
			if _, err := w.nodes[name].CompactNode(w.within(time.Minute), name); err != nil {
				t.Fatal(err)
			}
		}
		w.crash("n3")
		delete(w.disks, "n3")
		w.start("n3", 0)
		w.eventually(w.nodes["n1"], "n3 gets a snapshot", func(d cluster.Description) bool {
			return !everyGroup(func(p cluster.PartitionDescription) bool {
				return !slices.ContainsFunc(p.Replicas, func(r cluster.ReplicaDescription) bool { return r.Node == "n3" && r.CatchUp.Stage == "snapshot" })
			})(d)
		})
		if m := "reprise_raft_followers_behind"; gathered(t, w.nodes["n1"])[m]+gathered(t, w.nodes["n2"])[m] == 0 {
			t.Errorf("%s is 0", m)
		}
		w.eventually(w.nodes["n1"], "all replicas vote", everyGroup(func(p cluster.PartitionDescription) bool {
			return len(p.Replicas) == 3 && !slices.ContainsFunc(p.Replicas, func(r cluster.ReplicaDescription) bool {
				return !r.Voter || !r.Reachable || r.CatchUp.Stage != ""
			})
		}))
	})
}

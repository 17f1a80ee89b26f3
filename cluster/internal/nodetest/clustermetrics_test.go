//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
)

// everyNodeSays waits until a metric has the same sum on each node.
func (w *testCluster) everyNodeSays(metric string, want float64) {
	w.t.Helper()
	for name, n := range w.nodes {
		w.until(fmt.Sprintf("%s of %s is %v", metric, name, want), func() bool {
			got, ok := gathered(w.t, n)[metric]
			return ok && got == want
		})
	}
}

func TestLastBackupSurvivesNodes(t *testing.T) {
	const metric = "reprise_last_backup_timestamp_seconds"
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		n := w.nodes["n1"]
		cut, err := n.BeginBackup(w.within(time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		n.EndBackup(w.within(time.Minute), cut.Number)
		if err := n.RecordBackup(w.within(time.Minute), "another"); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("the backup of another cluster: %v", err)
		}
		w.everyNodeSays(metric, 0)

		var d api.Cluster
		for name, n := range w.nodes { // one of them leads the system group
			time.Sleep(time.Second) // so that the times differ
			before := time.Now()
			if err := n.RecordBackup(w.within(time.Minute), cut.Cluster); err != nil {
				t.Fatal(err)
			}
			if d, err = n.Describe(w.within(time.Minute)); err != nil || d.LastBackup.Before(before) {
				t.Fatalf("%s says %v, %v", name, d.LastBackup, err)
			}
			w.everyNodeSays(metric, float64(d.LastBackup.Unix()))
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			w.crash(name)
		}
		w.start("n1", 0)
		w.everyNodeSays(metric, float64(d.LastBackup.Unix()))
		if err := w.nodes["n1"].RecordBackup(w.within(time.Minute), cut.Cluster); !errors.Is(err, cluster.ErrUnavailable) {
			t.Errorf("without a majority: %v", err)
		}
		w.start("n2", 0)
		w.start("n4", 0)
		w.everyNodeSays(metric, float64(d.LastBackup.Unix()))
	})
}

func TestLastBackupIsRecorded(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 1)
		w.ready()
		d := w.eventually(a, "the system group has a leader", func(d api.Cluster) bool { return d.Partitions[0].Leader != "" })
		if err := a.RecordBackup(w.within(time.Minute), d.ID); err != nil {
			t.Fatal(err)
		}
		if after, err := a.Describe(w.within(time.Minute)); err != nil || !d.LastBackup.IsZero() || after.LastBackup.IsZero() {
			t.Errorf("the last backup went from %v to %v: %v", d.LastBackup, after.LastBackup, err)
		}
	})
}

func TestOpenInstancesAreCountedOnce(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		for i := range 7 {
			start := startOf("nobody-binds-this", fmt.Sprint("o", i), 0)
			if i%2 == 0 {
				start.Instance.Hub = "other"
			}
			w.submit(start)
		}
		w.run(w.nodes["n1"], w.nodes["n1"], startOf("chain", "ended", 1))
		allOpen := func() bool {
			var sum float64
			for _, n := range w.nodes {
				sum += gathered(t, n)["reprise_instances_open"]
			}
			return sum == 7
		}
		w.until("seven are open", allOpen)
		w.everyNodeSays("reprise_peer_down", 0)
		w.crash("n2")
		w.until("seven are open after a failover", allOpen)
		w.everyNodeSays("reprise_peer_down", 1)
	})
}

func TestInfoMetrics(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Zone = "west" }
		n := w.start("a", 1)
		w.ready()
		_, metrics := asked(n, "/metrics")
		for name, labels := range map[string]string{
			"reprise_build_info": fmt.Sprintf("release=%q", cluster.Release),
			"reprise_node_info":  `cluster_id="\w+",node_name="a",zone="west"`,
		} {
			if !hasSeries(metrics, name, labels, "1") {
				t.Errorf("the node has no series %s{%s}", name, labels)
			}
		}
	})
}

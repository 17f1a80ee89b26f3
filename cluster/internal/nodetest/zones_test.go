//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var fiveZones = map[string]string{"n1": "a", "n2": "b", "n3": "c", "n4": "a", "n5": "b"}

// fiveNodes starts n1 to n5.
func fiveNodes(w *testCluster) {
	for i := range 5 {
		w.start(fmt.Sprint("n", i+1), 5)
	}
	w.ready()
}

// votersIn is true if each group has three replicas, which vote and answer, in so many zones.
func votersIn(zones int) func(api.Cluster) bool {
	return everyGroup(func(p api.Partition) bool {
		in := make(map[string]bool)
		for _, r := range p.Replicas {
			if !r.Voter || !r.Reachable {
				return false
			}
			in[fiveZones[r.Node]] = true
		}
		return p.Leader != "" && len(p.Replicas) == 3 && len(in) == zones
	})
}

func TestLossOfZone(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Zone = fiveZones[c.Name] }
		fiveNodes(w)
		n3 := w.nodes["n3"]
		if d, err := n3.Describe(t.Context()); err != nil || !votersIn(3)(d) || d.Nodes[3].Zone != "a" {
			t.Fatalf("a new cluster is not spread: %+v, %v", d, err)
		}
		time.Sleep(10 * time.Second) // simulated; the followers of a new cluster have yet to catch up
		for query, want := range map[string]string{
			"zone=a":          "ok\n",
			"node=n1&node=n4": "ok\n",
			"node=n1,n3":      "with 1 of 3 copies left",
			"zone=x":          `no such node in zone "x"; the zones are a, b, c`,
			"zone=":           `no such node in zone ""`,
			"node=n1,n9":      `no such node: "n9"`,
			"zone=a&node=n3":  "either nodes or one zone",
		} {
			if status, text := asked(n3, "/safe-to-stop?"+query); (status == http.StatusOK) != (want == "ok\n") || !strings.Contains(text, want) {
				t.Errorf("%s: %d %q, want %q", query, status, text, want)
			}
		}
		w.crash("n1")
		w.crash("n4")
		w.run(n3, n3, startOf("tree", "without-a", branch{Width: 16, Depth: 1}))
		if cost, err := n3.SafeToStopZone(t.Context(), "b"); err != nil || len(cost.Partitions) == 0 {
			t.Errorf("zone b while a is down: %+v, %v", cost, err)
		}
	})
}

// A node without a replica of a partition last heard of a leader that is dead now. It still delivers the results
// of its activities, though no request of a client corrects it.
func TestResultsPassADeadLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		fiveNodes(w)
		req := startOf("fan", "fan", 40)
		p, _ := w.nodes["n1"].Router.PartitionOf(req.Instance)
		placed, _ := w.nodes["n1"].Layouts.Current().Group(p)
		dead, by := placed.Replicas[0], w.nodes[string(placed.Replicas[1])]
		w.crash(string(dead))
		for _, n := range w.nodes {
			n.Router.Hint(p, dead)
		}
		w.run(by, by, req)
	})
}

// While a zone is away, the others have three replicas. When it is back, it gets its share again.
func TestZoneAwayForLong(t *testing.T) {
	dose.FullOnly(t, "it runs five nodes for minutes")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Zone = fiveZones[c.Name] }
		fiveNodes(w)
		w.crash("n3")
		time.Sleep(awayAfter)
		if d := w.eventually(w.nodes["n1"], "three voters in two zones", votersIn(2)); d.Nodes[2].Zone != "c" {
			t.Errorf("the dead node has the zone %q", d.Nodes[2].Zone)
		}
		w.start("n3", 0)
		w.eventually(w.nodes["n1"], "three zones again", votersIn(3))
	})
}

// The two nodes of a zone come back, and each gets some groups that the other one had. Their old
// replicas of the remaining groups hear of no leader any more, and are deleted.
func TestNodesServeWhenTheirZoneIsBack(t *testing.T) {
	dose.FullOnly(t, "it runs five nodes for minutes")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Zone = fiveZones[c.Name] }
		fiveNodes(w)
		w.crash("n1")
		w.crash("n4")
		time.Sleep(awayAfter)
		w.eventually(w.nodes["n3"], "three voters in two zones", votersIn(2))
		w.start("n1", 0)
		w.start("n4", 0)
		w.eventually(w.nodes["n3"], "three zones again", votersIn(3))
		w.eventually(w.nodes["n3"], "both nodes serve", func(api.Cluster) bool {
			return w.nodes["n1"].Serving(t.Context()) == nil && w.nodes["n4"].Serving(t.Context()) == nil
		})
		w.until("the old replicas are deleted", func() bool { return len(w.nodes["n1"].groups())+len(w.nodes["n4"].groups()) == 5 })
	})
}

// A cluster without zones gets them when its nodes restart one by one.
func TestClusterGetsZones(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		fiveNodes(w)
		if _, err := w.nodes["n1"].SafeToStopZone(t.Context(), "a"); !errors.Is(err, cluster.ErrNoNode) {
			t.Errorf("a zone that no node has: %v", err)
		}
		w.configure = func(c *cluster.Config) { c.Zone = fiveZones[c.Name] }
		for i := range 5 {
			name := fmt.Sprint("n", i+1)
			w.stoppable(w.nodes[name], name)
			w.crash(name)
			w.start(name, 0)
			w.serving(name)
		}
		n3 := w.nodes["n3"]
		w.eventually(n3, "three zones", votersIn(3))
		w.crash("n2")
		w.crash("n5")
		w.run(n3, n3, startOf("tree", "without-b", branch{Width: 16, Depth: 1}))
	})
}

func TestZoneOfANodeIsUnknown(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.Zone = map[string]string{"a": "east", "b": "west"}[c.Name] }
		w.three()
		cost, err := w.nodes["b"].SafeToStopZone(t.Context(), "east")
		if err != nil || !strings.Contains(strings.Join(cost.Reasons(), "\n"), "c has no zone, and may be in east") {
			t.Errorf("got %+v, %v", cost, err)
		}
	})
}

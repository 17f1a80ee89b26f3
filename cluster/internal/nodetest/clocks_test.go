//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// leads returns how many partitions each node leads, without the system group.
func leads(d api.Cluster) map[string]int {
	count := make(map[string]int)
	for _, p := range d.Partitions {
		if p.ID != layout.SystemGroup {
			count[p.Leader]++
		}
	}
	return count
}

// TestWrongClockLeadsNothing: a node whose clock is wrong gives its partitions to
// others, does not get them back, and gets them when its clock is right again.
func TestWrongClockLeadsNothing(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["b"], "leaders are spread", spreadAsPreferred)
		w.setClock("a", time.Hour)
		w.eventually(w.nodes["b"], "a leads nothing", func(d api.Cluster) bool { return leads(d)["a"] == 0 && leads(d)[""] == 0 })
		for range 60 {
			time.Sleep(time.Second)
			if d, err := w.nodes["b"].Describe(t.Context()); err != nil || leads(d)["a"] > 0 {
				t.Fatalf("a leads with a wrong clock: %v, %v", leads(d), err)
			}
		}
		d, err := w.nodes["c"].Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range d.Nodes {
			off := (n.ClockAhead - time.Hour).Abs() < time.Second
			if wrong := n.Name == "a"; n.ClockWrong != wrong || off != wrong {
				t.Errorf("%s is ahead by %v, wrong: %v", n.Name, n.ClockAhead, n.ClockWrong)
			}
		}
		w.setClock("a", 0)
		w.eventually(w.nodes["b"], "leaders are spread again", spreadAsPreferred)
	})
}

// TestClocksWithoutMajority: where most clocks are wrong, nobody knows who is
// right, and nothing moves.
func TestClocksWithoutMajority(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		before := w.eventually(w.nodes["b"], "leaders are spread", spreadAsPreferred)
		w.setClock("a", time.Hour)
		w.setClock("b", -time.Hour)
		time.Sleep(time.Minute) // a dozen comparisons of clocks
		after, err := w.nodes["c"].Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for i, p := range after.Partitions {
			if p.Epoch != before.Partitions[i].Epoch {
				t.Errorf("partition %d changed its leader: %s, then %s", p.ID, before.Partitions[i].Leader, p.Leader)
			}
		}
	})
}

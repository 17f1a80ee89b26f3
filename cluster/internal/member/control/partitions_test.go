package control

import "testing"

// docs/deploy/scaling.md states this rule.
func TestDefaultPartitions(t *testing.T) {
	for _, c := range []struct{ nodes, cores, want int }{{1, 2, 6}, {3, 8, 6}, {3, 16, 15}, {3, 64, 24}, {5, 16, 25}, {20, 64, MaxPartitions}} {
		if got := partitionsFor(c.nodes, c.cores); got != c.want {
			t.Errorf("%d nodes with %d cores get %d partitions, want %d", c.nodes, c.cores, got, c.want)
		}
	}
}

package layout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// placements returns the placements of all partitions.
func (l *Layout) placements() (placed []Placement) {
	for _, p := range l.Partitions {
		placed = append(placed, p.Placement)
	}
	return placed
}

// spread returns the least and the greatest number of replicas and of leaderships of a node
// that is not away.
func (l *Layout) spread() (replicas, leads [2]int) {
	r, led := map[peer.NodeID]int{}, map[peer.NodeID]int{}
	for _, p := range l.placements() {
		for _, n := range p.Replicas {
			r[n]++
		}
		led[p.Preferred]++
	}
	bounds := func(m map[peer.NodeID]int) [2]int {
		b := [2]int{1 << 30, 0}
		for _, n := range except(l.Names(), l.Away) {
			b[0], b[1] = min(b[0], m[n]), max(b[1], m[n])
		}
		return b
	}
	return bounds(r), bounds(led)
}

// moved counts the partition replicas that a layout has and the earlier one did not.
func (l *Layout) moved(before *Layout) (n int) {
	for i, p := range l.Partitions {
		n += len(except(p.Replicas, before.Partitions[i].Replicas))
	}
	return n
}

// TestPlan: nodes join, die, return and are removed in random order. Every group always has
// all replicas that are possible, evenly spread, and few of them move.
func TestPlan(t *testing.T) {
	for seed := range dose.Of[uint64](40, 200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		groups := []int{1, 7, 12, 64}[rng.IntN(4)]
		l := New("c", []Node{{Name: "n0"}}, groups)
		story := fmt.Sprintf("seed %d: %d groups", seed, groups)
		for step := range 30 {
			before := l
			names := l.Names()
			n := names[rng.IntN(len(names))]
			switch what := rng.IntN(4); {
			case what == 0 && len(names) < 8:
				n = peer.NodeID(fmt.Sprintf("n%d", step+1))
				l = l.WithNode(Node{Name: n})
				story += fmt.Sprintf(", %s joins", n)
			case what == 1 && len(names) > 1:
				l = l.WithoutNode(n)
				story += fmt.Sprintf(", %s is removed", n)
			case what == 2 && len(l.Away) < len(names)-1:
				l = l.WithAway(append(l.Away, n))
				story += fmt.Sprintf(", %s dies", n)
			case what == 3:
				l = l.WithAway(without(l.Away, n))
				story += fmt.Sprintf(", %s returns", n)
			}
			if err := checkPlan(before, l); err != nil {
				t.Fatalf("%s: %v\nbefore %s\nafter  %s", story, err, show(before.placements()), show(l.placements()))
			}
		}
	}
}

func checkPlan(before, l *Layout) error {
	if err := l.Check(); err != nil {
		return err
	}
	if again := l.WithAway(l.Away); again != l {
		return fmt.Errorf("not stable: then %s", show(again.placements()))
	}
	there := except(l.Names(), l.Away)
	for _, id := range l.Groups() {
		p, _ := l.Group(id)
		if want := min(len(l.Nodes), replication); len(p.Replicas) != want || len(slices.Compact(slices.Clone(p.Replicas))) != want {
			return fmt.Errorf("group %d has replicas on %v, want %d", id, p.Replicas, want)
		}
		if alive := len(except(p.Replicas, l.Away)); alive < min(len(there), replication) {
			return fmt.Errorf("group %d has replicas on %v, and %v are there", id, p.Replicas, there)
		}
		if len(l.Nodes) < replication && p.Preferred != l.System.Preferred {
			return fmt.Errorf("group %d and the system group need different nodes", id)
		}
	}
	if len(there) < replication {
		return nil
	}
	replicas, leads := l.spread()
	if replicas[1]-replicas[0] > 1 || leads[1]-leads[0] > 1 {
		return fmt.Errorf("uneven: replicas %v, leaders %v", replicas, leads)
	}
	// At most the share of one node moves, and one more for each node that has one less.
	limit := len(l.Partitions)*replication/len(there) + len(there)
	if moved := l.moved(before); len(except(before.Names(), before.Away)) >= replication && moved > limit {
		return fmt.Errorf("%d replicas moved, %d would do", moved, limit)
	}
	return nil
}

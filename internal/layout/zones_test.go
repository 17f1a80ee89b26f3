package layout

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// inZones returns the zones of the nodes 1, 2, …: one letter each, or - for none.
func inZones(letters string) map[peer.NodeID]string {
	zones := make(map[peer.NodeID]string)
	for i, z := range letters {
		zones[peer.NodeID(fmt.Sprint(i+1))] = strings.Trim(string(z), "-")
	}
	return zones
}

// withoutZones returns a new cluster of the nodes 1, 2, …
func withoutZones(nodes, partitions int) *Layout {
	var all []Node
	for i := range nodes {
		all = append(all, Node{Name: peer.NodeID(fmt.Sprint(i + 1))})
	}
	return New("c", all, partitions)
}

// patterns returns the zones that groups have their replicas in, such as "aab abc".
func (l *Layout) patterns() string {
	seen := make(map[string]bool)
	for _, p := range append(l.placements(), l.System) {
		var zones []string
		for _, n := range p.Replicas {
			zones = append(zones, (l.Zones[n] + "-")[:1])
		}
		slices.Sort(zones)
		seen[strings.Join(zones, "")] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(seen)), " ")
}

func TestZones(t *testing.T) {
	for _, c := range []struct{ name, zones, away, want string }{
		{"three zones", "abcab", "", "abc"},
		{"one node of a zone is away", "abcab", "4", "abc"},
		{"a small zone is away", "abcab", "3", "aab"},
		{"a large zone is away", "abcab", "1 4", "bbc"},
		{"two zones", "abab", "", "aab"},
		{"two zones, the second one larger", "abbb", "", "abb"},
		{"a node without a zone", "abc-", "", "-ab -ac -bc abc"},
		{"two nodes", "ab", "", "ab"},
	} {
		l := withoutZones(len(c.zones), 12).WithZones(inZones(c.zones))
		before := l.patterns()
		if l = l.WithAway(names(c.away)); l.patterns() != c.want {
			t.Errorf("%s: replicas in %s, want %s", c.name, l.patterns(), c.want)
		}
		if l = l.WithAway(nil); l.patterns() != before {
			t.Errorf("%s: replicas in %s when all are back, want %s", c.name, l.patterns(), before)
		}
	}
}

func TestZonesThatMoveNothing(t *testing.T) {
	plain := withoutZones(5, 12)
	for _, zones := range []string{"-----", "aaaaa", "aaa--", "aabb-", "abc--", "abcde"} {
		if l := plain.WithZones(inZones(zones)); show(l.placements()) != show(plain.placements()) {
			t.Errorf("%s: %s, want %s", zones, show(l.placements()), show(plain.placements()))
		}
	}
	if l := plain.WithZones(inZones("-----")); l != plain {
		t.Errorf("empty zones changed the layout: %s", l.Encode())
	}
}

// TestPlanInZones: nodes join, die, return, change their zones and are removed in random order. The plan is
// always spread, and every group gets there from the plan before without harm.
func TestPlanInZones(t *testing.T) {
	for seed := range dose.Of[uint64](30, 150) {
		rng := rand.New(rand.NewPCG(seed, 0))
		l := withoutZones(3+rng.IntN(4), []int{1, 7, 12}[rng.IntN(3)])
		choice := []string{"ab", "abc", "abc", "abcd"}[rng.IntN(4)]
		zone := func() string { return string(choice[rng.IntN(len(choice))]) }
		for step := range 20 {
			before, all := l, l.Names()
			n := all[rng.IntN(len(all))]
			switch what := rng.IntN(5); {
			case step == 0:
				zones := make(map[peer.NodeID]string)
				for _, n := range all {
					zones[n] = zone()
				}
				l = l.WithZones(zones)
			case what == 0 && len(all) < 9:
				l = l.WithNodeInZone(Node{Name: peer.NodeID(fmt.Sprint("n", step))}, zone())
			case what == 1 && len(all)-len(l.Away) > replication:
				l = l.WithoutNode(n)
			case what == 2 && len(all)-len(l.Away) > replication:
				l = l.WithAway(append(slices.Clone(l.Away), n))
			case what == 3:
				l = l.WithAway(without(l.Away, n))
			case what == 4:
				l = l.WithZones(map[peer.NodeID]string{n: zone()})
			}
			err := checkSpread(l)
			for _, g := range l.Groups() {
				if from, _ := before.Group(g); err == nil && len(except(from.Replicas, l.Names())) == 0 {
					to, _ := l.Group(g)
					err = checkWay(l, from, to, rng)
				}
			}
			if err != nil {
				t.Fatalf("seed %d, step %d: %v\nzones %v, away %v\nbefore %s\nafter  %s", seed, step, err, l.Zones, l.Away, show(before.placements()), show(l.placements()))
			}
		}
	}
}

func checkSpread(l *Layout) error {
	if err := l.Check(); err != nil {
		return err
	}
	if again := l.WithAway(l.Away); again != l {
		return fmt.Errorf("not stable: then %s", show(again.placements()))
	}
	z, there := zoning{zones: l.Zones}, except(l.Names(), l.Away)
	zones := len(z.count(there))
	for _, g := range l.Groups() {
		p, _ := l.Group(g)
		if len(except(there, p.Replicas)) != len(there)-replication || len(z.count(p.Replicas)) != min(zones, replication) {
			return fmt.Errorf("group %d has replicas on %v", g, p.Replicas)
		}
	}
	if zones == 2 && strings.Contains(l.patterns(), " ") {
		return fmt.Errorf("both zones have majorities: %s", l.patterns())
	}
	load := make(map[peer.NodeID]int)
	for _, p := range l.placements() {
		for _, n := range p.Replicas {
			load[n]++
		}
	}
	for _, a := range there {
		for _, b := range there {
			if z.of(a) == z.of(b) && load[a] > load[b]+1 {
				return fmt.Errorf("uneven within a zone: %v", load)
			}
		}
	}
	return nil
}

// checkWay takes a group from one placement to another, while new replicas catch up in random order. If
// it survives the loss of a zone at both ends, it must do so whenever it has three voters. A fourth
// voter stays for no longer than a change of the leader.
func checkWay(l *Layout, from, to Placement, rng *rand.Rand) error {
	z := zoning{zones: l.Zones}
	var replicas []Replica
	for _, n := range append(except(to.Replicas, from.Replicas), from.Replicas...) {
		old := slices.Contains(from.Replicas, n)
		replicas = append(replicas, Replica{Node: n, Leader: n == from.Preferred, Member: old, Voter: old, Alive: true, CaughtUp: old})
	}
	voters := from.Replicas
	for range 100 {
		step, i := l.Next(to, replicas)
		if len(voters) > replication && step != Demote && step != HandOver {
			return fmt.Errorf("from %v to %v: step %q with the voters %v", from, to, step, voters)
		}
		switch step {
		case Nothing:
			if len(except(to.Replicas, voters)) == 0 {
				return nil
			}
			replicas[rng.IntN(len(replicas))].CaughtUp = true
		case Add, Remove:
			replicas[i].Member = step == Add
		case Promote:
			replicas[i].Voter, voters = true, append(slices.Clone(voters), replicas[i].Node)
		case Demote:
			replicas[i].Voter, voters = false, without(voters, replicas[i].Node)
		case HandOver:
			for j := range replicas {
				replicas[j].Leader = j == i
			}
		}
		for zone, votes := range z.count(voters) {
			if len(voters) < replication || len(voters) == replication && votes > 1 && z.count(from.Replicas)[zone] < 2 && z.count(to.Replicas)[zone] < 2 {
				return fmt.Errorf("from %v to %v: the voters %v need zone %s", from, to, voters, zone)
			}
		}
	}
	return fmt.Errorf("from %v to %v: it stays at %v", from, to, voters)
}

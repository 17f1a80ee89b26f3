package layout

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

func names(list string) []peer.NodeID {
	var ids []peer.NodeID
	for _, n := range strings.Fields(list) {
		ids = append(ids, peer.NodeID(n))
	}
	return ids
}

// show prints placements as "replicas>leader", one a group.
func show(placed []Placement) string {
	var out []string
	for _, p := range placed {
		s := ""
		for _, r := range p.Replicas {
			s += string(r)
		}
		out = append(out, s+">"+string(p.Preferred))
	}
	return strings.Join(out, " ")
}

func parse(s string) []Placement {
	var placed []Placement
	for _, f := range strings.Fields(s) {
		replicas, leader, _ := strings.Cut(f, ">")
		p := Placement{Preferred: peer.NodeID(leader)}
		for _, r := range replicas {
			p.Replicas = append(p.Replicas, peer.NodeID(r))
		}
		placed = append(placed, p)
	}
	return placed
}

func TestPlace(t *testing.T) {
	cases := []struct{ name, nodes, current, want string }{
		{"three nodes", "a b c", "> > > >", "abc>a abc>b abc>c abc>a"},
		{"four nodes spread", "a b c d", "> > > >", "abc>a abd>b acd>c bcd>d"},
		{"nothing to do", "a b c", "abc>c abc>b abc>a", "abc>c abc>b abc>a"},
		{"a node fewer", "a b d", "abc>a abd>b acd>c bcd>d", "abd>a abd>b abd>a abd>d"},
		{"too many replicas", "a b c d", "abcd>a", "abc>a"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			if got := show(place(names(c.nodes), zoning{}, parse(c.current))); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// TestPlaceOnFew: with two nodes, one leads everything. It is the one that has led most.
func TestPlaceOnFew(t *testing.T) {
	for _, c := range []struct{ name, nodes, away, current, want string }{
		{"one node", "a", "", "> >", "a>a a>a"},
		{"two new nodes", "a b", "", "> > >", "ab>a ab>a ab>a"},
		{"the second node", "a b", "", "b>b b>b", "ab>b ab>b"},
		{"two voters before", "a b", "", "ab>a ab>b ab>b", "ab>b ab>b ab>b"},
		{"a node fewer", "a b", "", "abc>a abc>b abc>c", "ab>a ab>a ab>a"},
		{"one is dead", "a b", "a", "abc>a abc>a abc>c", "ab>b ab>b ab>b"},
		{"both are dead", "a b", "a b", "ab>a ab>a", "ab>a ab>a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := show(placeOnFew(names(c.nodes), names(c.away), parse(c.current))); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestLayout(t *testing.T) {
	for _, partitions := range []int{1, 3, 12, 64} {
		l := New("c", []Node{{Name: "a"}}, partitions)
		if err := l.Check(); err != nil {
			t.Fatal(err)
		}
		if first, last := l.PartitionOf(0), l.PartitionOf(history.Slots-1); first != 1 || last != uint32(partitions) {
			t.Errorf("%d partitions: first slot in %d, last in %d", partitions, first, last)
		}
		same := l.WithNode(Node{Name: "a"})
		grown := l.WithNode(Node{Name: "b", PeerAddr: "x:1"})
		if same != l || grown.Version != 2 || len(l.Nodes) != 1 || len(l.Partitions[0].Replicas) != 1 {
			t.Errorf("withNode changed what it should not")
		}
		again, err := Decode(grown.Encode(), FormatLevel)
		if err != nil {
			t.Fatal(err)
		}
		if string(again.Encode()) != string(grown.Encode()) {
			t.Error("layout changed by coding")
		}
	}
}

func TestLayoutCheck(t *testing.T) {
	cases := []struct {
		name   string
		damage func(*Layout)
	}{
		{"slot twice", func(l *Layout) { l.Partitions[0].Slots[0].Last++ }},
		{"slot to nobody", func(l *Layout) { l.Partitions[0].Slots[0].Last-- }},
		{"no replicas", func(l *Layout) { l.Partitions[1].Replicas = nil }},
		{"stranger", func(l *Layout) { l.System = Placement{names("z"), "z"} }},
		{"leader elsewhere", func(l *Layout) { l.System.Preferred = "b" }},
		{"format", func(l *Layout) { l.FormatLevel++ }},
	}
	for _, c := range cases {
		l := New("c", []Node{{Name: "a"}}, 2)
		c.damage(l)
		if _, err := Decode(l.Encode(), FormatLevel); err == nil {
			t.Errorf("%s: accepted", c.name)
		}
	}
}

// A recovered system group continues with the newest layout that its leader knows.
func TestRecoveredLayout(t *testing.T) {
	old := &Layout{Cluster: "c", Version: 5}
	newer := &Layout{Cluster: "c", Version: 7, Nodes: []Node{{Name: "n"}}}
	for name, c := range map[string]struct {
		known      *Layout
		generation uint64
		version    uint64
		nodes      int
	}{
		"never recovered":     {newer, 0, 5, 0},
		"recovered":           {nil, 1, 5 + recoveredVersions, 0},
		"a newer one is here": {newer, 1, 7 + recoveredVersions, 1},
		"another cluster's":   {&Layout{Cluster: "d", Version: 9}, 1, 5 + recoveredVersions, 0},
	} {
		got := old.AfterRecovery(c.known, c.generation)
		if got.Version != c.version || len(got.Nodes) != c.nodes || got.Recovered != c.generation {
			t.Errorf("%s: %+v", name, got)
		}
		if again := got.AfterRecovery(newer, c.generation); again != got {
			t.Errorf("%s: the next leader changes it again", name)
		}
	}
}

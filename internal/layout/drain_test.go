package layout

import (
	"reflect"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/peer"
)

func drained(t *testing.T, l *Layout, name peer.NodeID) *Layout {
	t.Helper()
	next, err := l.WithDrain(name)
	if err != nil || !next.IsDrained(name) {
		t.Fatalf("drain %s: %v", name, err)
	}
	return next
}

func TestDrainIsOnlyAMark(t *testing.T) {
	before := New("c", []Node{{Name: "a"}, {Name: "b"}, {Name: "c"}}, 6)
	l := drained(t, before, "b")
	if !reflect.DeepEqual(l.Partitions, before.Partitions) || before.IsDrained("b") || l.Version != before.Version+1 {
		t.Errorf("the drain made %+v of %+v", l, before)
	}
	if drained(t, l, "b") != l || l.WithoutDrain("a") != l || l.WithAway(nil) != l {
		t.Error("a change without effect makes a new layout")
	}
	if !l.WithNode(Node{Name: "b", PeerAddr: "new"}).IsDrained("b") {
		t.Error("the node loses the mark with new addresses")
	}
	if l.WithoutDrain("b").IsDrained("b") || l.WithoutNode("b").WithNode(Node{Name: "b"}).IsDrained("b") {
		t.Error("the mark outlasts its undo, or the removal of the node")
	}
}

func TestDrainIsRefused(t *testing.T) {
	l := drained(t, New("c", []Node{{Name: "a"}, {Name: "b"}}, 2), "a")
	for want, c := range map[string]struct {
		layout *Layout
		node   peer.NodeID
	}{"last node": {l, "b"}, "no node": {l, "x"}} {
		if _, err := c.layout.WithDrain(c.node); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestDrainMovesTheOnlyVote(t *testing.T) {
	l := drained(t, New("c", []Node{{Name: "a"}, {Name: "b"}}, 2), "a")
	if got := l.System.Preferred; got != "b" {
		t.Errorf("%s shall lead", got)
	}
	if got := l.WithAway(names("b")).System.Preferred; got != "a" {
		t.Errorf("%s shall lead while b is away", got)
	}
}

func TestLeaderThatLeavesPassesOverADrainedNode(t *testing.T) {
	p := Placement{Replicas: names("a b c"), Preferred: "a"}
	for drainedNodes, want := range map[string]peer.NodeID{"": "a", "a": "b", "a b": "c", "a b c": "a"} {
		l := &Layout{Drained: names(drainedNodes)}
		var replicas []Replica
		for _, n := range names("a b c d") {
			replicas = append(replicas, Replica{Node: n, Leader: n == "d", Member: true, Voter: true, Alive: true, CaughtUp: true})
		}
		if step, i := l.Next(p, replicas); step != HandOver || replicas[i].Node != want {
			t.Errorf("with %q drained: %s, replica %d; want that %s leads", drainedNodes, step, i, want)
		}
	}
}

package nearby

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

func TestBetween(t *testing.T) {
	zones := map[peer.NodeID]string{"a": "west", "b": "west", "c": "east"}
	for nodes, want := range map[[2]peer.NodeID]Nearness{
		{"a", "a"}: SameNode, {"x", "x"}: SameNode, {"a", "b"}: SameZone, {"a", "c"}: Far, {"a", "x"}: Far, {"x", "y"}: Far,
	} {
		if got := Between(nodes[0], nodes[1], func(n peer.NodeID) string { return zones[n] }); got != want {
			t.Errorf("%v: got %v, want %v", nodes, got, want)
		}
	}
}

// fleet has the spreaders of some nodes, whose addresses are their names.
type fleet struct {
	nodes     map[peer.NodeID]Node
	spreaders []*Spreader
	workers   []history.Worker
	now       time.Time
	moves     int
	pinned    bool // each worker comes back to its node
}

func newFleet(counts ...int) *fleet {
	f := &fleet{nodes: make(map[peer.NodeID]Node), now: time.Unix(1e9, 0)}
	for i, count := range counts {
		name := fmt.Sprint("n", i)
		f.nodes[peer.NodeID(name)] = Node{Address: name}
		for j := range count {
			f.workers = append(f.workers, history.Worker{ID: fmt.Sprint(name, "-", j), Node: name, Go: &history.GoWorker{Code: "1"}})
		}
		f.spreaders = append(f.spreaders, &Spreader{
			Self: peer.NodeID(name), Nodes: func() map[peer.NodeID]Node { return maps.Clone(f.nodes) }, Move: f.move,
			Here: func() []history.Worker { return f.at(name) }, Workers: func(history.TaskHub) []history.Worker { return f.workers },
		})
	}
	return f
}

func (f *fleet) at(node string) []history.Worker {
	return slices.DeleteFunc(slices.Clone(f.workers), func(w history.Worker) bool { return w.Node != node })
}

func (f *fleet) move(_ context.Context, id, address string) {
	if f.moves++; !f.pinned {
		f.workers[slices.IndexFunc(f.workers, func(w history.Worker) bool { return w.ID == id })].Node = address
	}
}

// pass lets the spreaders work, and returns the workers of each node.
func (f *fleet) pass(d time.Duration) (counts []int) {
	for end := f.now.Add(d); f.now.Before(end); f.now = f.now.Add(lookEvery) {
		for _, s := range f.spreaders {
			s.look(context.Background(), f.now)
		}
	}
	for _, s := range f.spreaders {
		counts = append(counts, len(f.at(string(s.Self))))
	}
	return counts
}

func TestWorkersSpread(t *testing.T) {
	for _, c := range []struct {
		before, after []int
		moves         int
	}{
		{[]int{2, 1, 0}, []int{1, 1, 1}, 1},
		{[]int{1, 1, 0}, []int{1, 1, 0}, 0},
		{[]int{2, 2, 2, 2, 0}, []int{1, 2, 2, 2, 1}, 1},
		{[]int{75, 65, 60}, []int{75, 65, 60}, 0},
		{[]int{100, 100, 0}, []int{75, 75, 50}, 50},
	} {
		f := newFleet(c.before...)
		if f.pass(settleTime); f.moves > 0 {
			t.Errorf("%v: workers have moved before the nodes have settled", c.before)
		}
		if got := f.pass(time.Minute); !slices.Equal(got, c.after) || f.moves != c.moves {
			t.Errorf("%v became %v with %d moves, want %v with %d", c.before, got, f.moves, c.after, c.moves)
		}
	}
}

func TestOnlyCopiesThatWorkAreSpread(t *testing.T) {
	f := newFleet(5, 0, 0)
	f.workers[1].Go.Code, f.workers[2].Hub, f.workers[3].Go.Stopping, f.workers[4].Go = "2", "other", true, nil
	if f.pass(time.Minute); f.moves > 0 {
		t.Errorf("%d workers have moved, although none has a copy", f.moves)
	}
}

func TestNoWorkerIsSentToANodeWithoutAnAddress(t *testing.T) {
	f := newFleet(2, 2, 0)
	f.nodes["n2"] = Node{}
	if f.pass(time.Minute); f.moves > 0 {
		t.Errorf("%d workers have moved", f.moves)
	}
}

func TestMovesThatDoNotHelpBecomeRare(t *testing.T) {
	f := newFleet(2, 0, 0)
	f.pinned = true
	if f.pass(time.Hour); f.moves < 2 || f.moves > 12 {
		t.Errorf("%d moves in an hour", f.moves)
	}
	f.pinned, f.nodes = false, map[peer.NodeID]Node{"n0": f.nodes["n0"], "n2": f.nodes["n2"]}
	if got := f.pass(settleTime + lookEvery); !slices.Equal(got, []int{1, 0, 1}) {
		t.Errorf("after the nodes have changed, they have %v workers", got)
	}
}

package nearby

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
)

const (
	// lookEvery is the pause between two looks at the workers.
	lookEvery = 5 * time.Second
	// settleTime is how long the nodes must stay the same before a worker moves.
	settleTime = 10 * time.Second
	// maxMoves is how many copies of a release a node sends away at one look.
	maxMoves = 8
	// longestPause bounds the pause after moves that have not helped.
	longestPause = 24 * time.Hour
)

// Node is a node that takes workers.
type Node struct {
	Process uint64
	Address string // for clients; without one, no worker is sent there
}

// Spreader moves Go workers from this node to nodes that have few copies of their release, such as one that has just
// restarted. All nodes make the same plan, and each carries out its own part.
//
// A worker may be unable to reach the other node, or a load balancer may choose for it. So the pause between moves
// doubles while they do not help.
type Spreader struct {
	Self peer.NodeID
	// Nodes returns the nodes that take workers, in a new map.
	Nodes func() map[peer.NodeID]Node
	// Here returns the Go workers of this node, and Workers all workers of a task hub.
	Here    func() []history.Worker
	Workers func(history.TaskHub) []history.Worker
	// Move asks a worker of this node to connect to an address, unless that would disturb its work.
	Move func(ctx context.Context, worker, address string)

	nodes   map[peer.NodeID]Node
	changed time.Time // the nodes
	efforts map[release]effort
}

// release stands for workers that can replace each other.
type release struct {
	hub  history.TaskHub
	code string
}

// effort is about the last moves of a release.
type effort struct {
	at      time.Time
	pause   time.Duration
	planned int // moves, for all nodes
}

type move struct{ from, to peer.NodeID }

// Run spreads the workers until ctx is done.
func (s *Spreader) Run(ctx context.Context) {
	for tick := idle.Of(ctx).Tick(lookEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick():
			s.look(ctx, time.Now())
		}
	}
}

func (s *Spreader) look(ctx context.Context, now time.Time) {
	nodes := s.Nodes()
	maps.DeleteFunc(nodes, func(_ peer.NodeID, n Node) bool { return n.Address == "" })
	if !maps.Equal(nodes, s.nodes) {
		s.nodes, s.changed, s.efforts = nodes, now, make(map[release]effort)
	}
	if _, takesWork := s.nodes[s.Self]; !takesWork || now.Sub(s.changed) < settleTime {
		return
	}
	here := make(map[release][]string)
	for _, w := range s.Here() {
		if r, ok := releaseOf(&w); ok {
			here[r] = append(here[r], w.ID)
		}
	}
	maps.DeleteFunc(s.efforts, func(r release, _ effort) bool { return len(here[r]) == 0 })
	for r, workers := range here {
		if last := s.efforts[r]; len(workers) > 1 && now.Sub(last.at) >= last.pause {
			s.spread(ctx, r, workers, now)
		}
	}
}

// spread moves some of the workers that a release has at this node.
func (s *Spreader) spread(ctx context.Context, r release, workers []string, now time.Time) {
	moves := plan(s.count(r))
	last, planned := s.efforts[r], len(moves)
	if planned == 0 {
		delete(s.efforts, r)
	}
	if moves = slices.DeleteFunc(moves, func(m move) bool { return m.from != s.Self }); len(moves) == 0 {
		return
	}
	pause := 2 * last.pause
	if planned < last.planned {
		pause = last.pause / 2
	}
	s.efforts[r] = effort{now, min(max(pause, lookEvery/2), longestPause), planned}
	rand.Shuffle(len(workers), func(i, j int) { workers[i], workers[j] = workers[j], workers[i] })
	for i, m := range moves[:min(len(moves), len(workers)-1, maxMoves)] {
		s.Move(ctx, workers[i], s.nodes[m.to].Address)
	}
}

// count returns how many copies of a release each node has.
func (s *Spreader) count(r release) map[peer.NodeID]int {
	counts := make(map[peer.NodeID]int)
	for _, w := range s.Workers(r.hub) {
		if its, ok := releaseOf(&w); ok && its == r {
			counts[peer.NodeID(w.Node)]++
		}
	}
	ofNodes := make(map[peer.NodeID]int, len(s.nodes))
	for node := range s.nodes {
		ofNodes[node] = counts[node]
	}
	return ofNodes
}

// releaseOf returns false for a worker that does not count: it stops, or is not through its preflight.
func releaseOf(w *history.Worker) (release, bool) {
	if w.Go == nil || w.Go.Stopping || len(w.Go.Withheld) > 0 {
		return release{}, false
	}
	return release{w.Hub, w.Go.Code}, true
}

// plan returns the moves after which each node has at least two thirds of the workers of the fullest one, or one
// fewer. It changes counts.
func plan(counts map[peer.NodeID]int) (moves []move) {
	nodes := slices.Sorted(maps.Keys(counts))
	byCount := func(a, b peer.NodeID) int { return cmp.Compare(counts[a], counts[b]) }
	for {
		from, to := slices.MaxFunc(nodes, byCount), slices.MinFunc(nodes, byCount)
		if counts[from]-counts[to] < 2 || 3*counts[to] >= 2*counts[from] {
			return moves
		}
		counts[from]--
		counts[to]++
		moves = append(moves, move{from, to})
	}
}

package crashes

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// Method brings cases to another node.
const Method = peer.Method("cluster/suspects")

// Cluster is what a guard needs of its node.
type Cluster struct {
	// Call calls [Guard.Handle] on another node.
	Call func(ctx context.Context, to peer.NodeID, method peer.Method, body []byte) ([]byte, error)
	// Processes returns the nodes that are alive.
	Processes func() map[peer.NodeID]uint64
	// Released has the leaders on this node try their held instances again.
	Released func()
	// Gone reports whether an instance is known to have ended, or not to exist.
	Gone func(context.Context, Subject) bool
}

const (
	shareTimeout = 500 * time.Millisecond
	// sharePause lets changes gather.
	sharePause = 100 * time.Millisecond
	// reviewPause is the time between two looks at the cases, while there are any.
	reviewPause = 5 * time.Second
	// maxReviewed is how many held instances one look checks for their end.
	maxReviewed = 64
)

// shared says what a process has got.
type shared struct{ process, version uint64 }

// Handle takes the cases of another node.
func (g *Guard) Handle(_ context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	f, err := decode(body)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	g.learn(f.Cases)
	var all []record
	if f.WantAll {
		all = g.ledger.since(0)
	}
	g.mu.Unlock()
	return encode(all, false)
}

// learn takes cases. Call with mu held.
func (g *Guard) learn(cases []record) {
	before := g.ledger.version
	for _, r := range cases {
		if g.ledger.merge(r) && g.ledger.cases[r.Subject].retried() {
			g.released = true
		}
	}
	if g.ledger.version != before {
		g.judge()
	}
}

// Introduce exchanges all cases with the given nodes if the previous process has died. Call it before this node
// votes: its vote may let another node lead, and run the code that has ended that process.
func (g *Guard) Introduce(ctx context.Context, c Cluster, nodes []peer.NodeID) {
	if !g.died {
		return
	}
	var wg sync.WaitGroup
	for _, node := range nodes {
		if string(node) != g.cfg.Node {
			wg.Go(func() { g.send(ctx, c, node, 0, true) })
		}
	}
	wg.Wait()
}

// send sends the cases that have changed after a version, and returns the version that the node has now.
func (g *Guard) send(ctx context.Context, c Cluster, to peer.NodeID, has uint64, wantAll bool) uint64 {
	g.mu.Lock()
	cases, version := g.ledger.since(has), g.ledger.version
	g.mu.Unlock()
	if len(cases) == 0 && !wantAll {
		return version
	}
	ctx, cancel := context.WithTimeout(ctx, shareTimeout+time.Duration(len(cases))*time.Millisecond)
	defer cancel()
	b, err := encode(cases, wantAll)
	if err == nil {
		b, err = c.Call(ctx, to, Method, b)
	}
	var answer form
	if err == nil {
		answer, err = decode(b)
	}
	if err != nil {
		g.cfg.Log.Debug("could not share suspects", "peer", to, "error", err)
		return has
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.learn(answer.Cases)
	return version
}

// Wake has [Guard.Run] share the cases now, for example with a node that has come. It does not block.
func (g *Guard) Wake() {
	chans.Signal(g.changed)
}

// Run saves and shares the cases, and ends their pauses, until ctx is done. Without cases it sleeps.
func (g *Guard) Run(ctx context.Context, c Cluster) {
	var reviews sync.WaitGroup
	defer reviews.Wait()
	needed := make(chan struct{}, 1)
	reviews.Go(func() { g.review(ctx, c, needed) })
	var saved uint64
	peers := make(map[peer.NodeID]shared)
	for {
		select {
		case <-g.changed:
		case <-ctx.Done():
			return
		}
		g.mu.Lock()
		version, released := g.ledger.version, g.released
		g.released = false
		g.mu.Unlock()
		if version != saved {
			saved = g.save()
		}
		if released {
			c.Released()
		}
		if g.hasCases.Load() {
			peers = g.share(ctx, c, peers)
			chans.Signal(needed)
		}
		chans.Sleep(ctx, sharePause)
	}
}

// share sends each node what it lacks, and returns what they have now.
func (g *Guard) share(ctx context.Context, c Cluster, before map[peer.NodeID]shared) map[peer.NodeID]shared {
	var wg sync.WaitGroup
	var mu sync.Mutex // guards after
	after := make(map[peer.NodeID]shared)
	for node, process := range c.Processes() {
		if string(node) == g.cfg.Node {
			continue
		}
		has := before[node]
		if has.process != process {
			has = shared{process: process}
		}
		wg.Go(func() {
			has.version = g.send(ctx, c, node, has.version, false)
			mu.Lock()
			defer mu.Unlock()
			after[node] = has
		})
	}
	wg.Wait()
	return after
}

// review closes the cases of instances that have ended, and judges all again as time passes.
func (g *Guard) review(ctx context.Context, c Cluster, needed <-chan struct{}) {
	for {
		select {
		case <-needed:
		case <-ctx.Done():
			return
		}
		if !chans.Sleep(ctx, reviewPause) {
			return
		}
		var gone []Subject
		for _, s := range g.Held(maxReviewed) {
			if s.Kind == Turn && !s.isName() && c.Gone(ctx, s) {
				gone = append(gone, s)
			}
		}
		g.mu.Lock()
		for _, s := range gone {
			if d := g.ledger.cases[s]; d != nil {
				g.ledger.raise(d, closed, anyEntry)
			}
		}
		g.judge()
		g.mu.Unlock()
	}
}

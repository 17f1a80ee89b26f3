//go:build long

package sim

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise"
	api "github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/worker"
)

// Placement says which processes bind the user's code.
type Placement int

const (
	// InNodes has no Go workers.
	InNodes Placement = iota
	// InBoth has Go workers beside nodes that bind the same code.
	InBoth
	// InGoWorkers has nodes that bind no code.
	InGoWorkers
)

// mostGoWorkers is the largest number of Go workers at a time.
const mostGoWorkers = 5

// fleet is the Go workers of a world. It has faults of its own, so that they meet those of the nemesis.
// It is safe for concurrent use.
type fleet struct {
	*workload
	code    func(name peer.NodeID) *reprise.Registry
	stops   *stopWatch
	running sync.WaitGroup // also workers that were killed

	mu      sync.Mutex // guards the fields below
	rng     *rand.Rand
	workers []*goWorker
	started int
	steady  bool           // no fault begins
	done    map[string]int // how often each fault was injected
}

// goWorker is the process of a Go worker.
type goWorker struct {
	oldCode bool // see [journalCode]
	cable   *cable
	routes  map[peer.NodeID]*cable // behind its cable; the fleet's mu guards the map
	stop    context.CancelFunc
}

// kill cuts the worker off for ever. Its functions run on for a while, because Go cannot kill a goroutine.
func (g *goWorker) kill() {
	g.cable.remove()
	g.stop()
}

// routeTo returns the worker's way to one node. Call with the fleet's mu held.
func (g *goWorker) routeTo(n *node) *cable {
	if g.routes[n.name] == nil {
		g.routes[n.name] = newCable()
	}
	return g.routes[n.name]
}

func apiAddress(node peer.NodeID) string { return string(node) + ":4001" }

func newFleet(l *workload, seed uint64, code func(peer.NodeID) *reprise.Registry, stops *stopWatch) *fleet {
	return &fleet{workload: l, code: code, stops: stops, rng: rand.New(rand.NewPCG(seed, 20)), done: map[string]int{}}
}

// run injects faults until ctx ends.
func (f *fleet) run(ctx context.Context) {
	for next := time.Second; pause(ctx, next); {
		f.mu.Lock()
		if !f.steady {
			f.done[f.strike()]++
		}
		next = f.upTo(6 * time.Second)
		f.mu.Unlock()
	}
}

// strike injects a random fault, and returns its name.
func (f *fleet) strike() string {
	n := f.rng.IntN(9)
	if n == 0 || len(f.workers) == 0 {
		size := f.rng.IntN(mostGoWorkers + 1)
		for len(f.workers) > size {
			f.takeOne().stop()
		}
		for len(f.workers) < size {
			f.start(f.rng.IntN(2) == 0)
		}
		return "workers scaled"
	}
	victim := f.workers[f.rng.IntN(len(f.workers))]
	switch n {
	case 1:
		f.takeOne().kill()
		f.start(f.rng.IntN(2) == 0)
		return "worker killed"
	case 2:
		f.takeOne().stop()
		f.start(f.rng.IntN(2) == 0)
		return "worker stopped"
	case 3:
		victim.cable.silence(f.upTo(30 * time.Second)) // some last longer than any grace
		return "worker cut"
	case 4:
		victim.cable.silence(f.upTo(2 * time.Second))
		return "worker late"
	case 5:
		victim.routeTo(f.anyNode()).silence(f.upTo(30 * time.Second))
		return "worker cut from a node"
	case 6:
		victim.routeTo(f.anyNode()).reset()
		return "worker's connection reset"
	default:
		victim.cable.reset()
		return "worker moved"
	}
}

func (f *fleet) takeOne() *goWorker {
	i := f.rng.IntN(len(f.workers))
	g := f.workers[i]
	f.workers = slices.Delete(f.workers, i, i+1)
	return g
}

func (f *fleet) anyNode() *node { return f.world.nodes[f.rng.IntN(len(f.world.nodes))] }

// dial connects a worker to the node with an address, or else to a random one, as a load balancer does.
func (f *fleet) dial(ctx context.Context, g *goWorker, address string) (net.Conn, error) {
	f.mu.Lock()
	n := f.anyNode()
	if i := slices.IndexFunc(f.world.nodes, func(n *node) bool { return apiAddress(n.name) == address }); i >= 0 {
		n = f.world.nodes[i]
	}
	route := g.routeTo(n)
	f.mu.Unlock()
	return g.cable.connect(func() (net.Conn, error) {
		return route.connect(func() (net.Conn, error) { return f.world.dial(ctx, n) })
	})
}

func (f *fleet) upTo(d time.Duration) time.Duration { return time.Duration(f.rng.Int64N(int64(d))) }

// start starts a worker that knows the load balancer. Two of three also connect to the nodes that they learn of.
func (f *fleet) start(oldCode bool) {
	f.started++
	name := fmt.Sprint("w", f.started)
	g := &goWorker{oldCode: oldCode, cable: newCable(), routes: make(map[peer.NodeID]*cable)}
	options := []api.Option{
		api.WithTaskHub("sim"),
		api.WithDialer(func(ctx context.Context, address string) (net.Conn, error) { return f.dial(ctx, g, address) }),
	}
	if f.rng.IntN(3) == 0 {
		options = append(options, api.WithGivenAddressesOnly())
	}
	if plant := f.world.bug.GoWorker; plant != nil {
		options = append(options, api.WithDialOptions(grpc.WithChainStreamInterceptor(plant())))
	}
	c, err := api.Dial([]string{"cluster:4001"}, options...)
	if err != nil {
		f.complain("connect the Go worker %s: %v", name, err)
		return
	}
	code := f.code(peer.NodeID(name)).With(journalCode(oldCode))
	ctx, cancel := context.WithCancel(context.Background())
	g.stop = func() {
		f.stops.workerStops(name)
		cancel()
	}
	f.workers = append(f.workers, g)
	f.running.Go(func() {
		err := worker.Run(ctx, c, code, worker.WithName(name), worker.WithProgram(fmt.Sprint("old: ", oldCode)),
			worker.WithStopGrace(stopGrace), worker.WithLogger(f.world.logger))
		if ctx.Err() == nil {
			f.complain("the Go worker %s ended by itself: %v", name, err)
		}
		g.cable.remove()
		if err := c.Close(); err != nil {
			f.complain("close the client of the Go worker %s: %v", name, err)
		}
	})
}

// calm ends all faults of workers, and begins no more until [fleet.unleash]. Two workers then have the new release
// of the user's code.
func (f *fleet) calm() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.steady = true
	missing := 2
	for _, g := range f.workers {
		g.cable.silence(0)
		for _, route := range g.routes {
			route.silence(0)
		}
		if !g.oldCode {
			missing--
		}
	}
	for range missing {
		f.start(false)
	}
}

func (f *fleet) unleash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.steady = false
}

// close kills all workers, and waits for their end.
func (f *fleet) close() {
	f.mu.Lock()
	for len(f.workers) > 0 {
		f.takeOne().kill()
	}
	f.mu.Unlock()
	f.running.Wait()
}

// addFaults adds the counts of the fleet's faults to others.
func (f *fleet) addFaults(to map[string]int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.Copy(to, f.done)
}

// checkFences checks that no attempt has run twice, for example on a worker that has claimed it and on another one.
// It returns how many effects came from Go workers.
func (l *workload) checkFences(book *ledger) (onGoWorkers int) {
	book.mu.Lock()
	defer book.mu.Unlock()
	for key, all := range book.effects {
		for i, e := range all {
			if j := slices.IndexFunc(all, func(first effect) bool { return first.fence == e.fence }); j < i {
				l.complain("G4: activity %s ran on %s and on %s with the fence %v", key, all[j].node, e.node, e.fence)
			}
			if !slices.ContainsFunc(l.world.nodes, func(n *node) bool { return n.name == e.node }) {
				onGoWorkers++
			}
		}
	}
	return onGoWorkers
}

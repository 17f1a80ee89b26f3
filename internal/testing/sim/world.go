//go:build long

package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/valuewatch"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// World is a simulated cluster: processes, disks, clocks and the network between them. It must be used in
// a synctest bubble. Only the goroutine of the nemesis may call its methods, unless they say otherwise.
type World struct {
	rng         *rand.Rand
	logger      *slog.Logger
	registry    func(node peer.NodeID) *reprise.Registry
	bug         Bug
	partitions  uint32
	tune        func(*cluster.Config) // may be nil
	refusals    atomic.Uint64         // a proposal is refused with the probability refusals / 2^32
	offers      atomic.Uint64         // a leader offers a snapshot with a heartbeat with the probability offers / 2^32
	connections atomic.Int64          // that ports have accepted
	leaderships leaderships
	places      *placeWatch
	permits     *permitWatch
	values      valuewatch.Watch
	ambush      atomic.Pointer[ambush] // nil while the nemesis waits for no value
	lostValue   atomic.Pointer[string] // the first file in which a node has missed a value

	// Until upgrade, nodes that start have this release or the one before it.
	upgrade time.Time

	// strikes gets a value when a fault begins.
	strikes chan struct{}

	hardware  Hardware
	placement Placement
	fleet     *fleet // nil without Go workers

	network *peer.Memory
	gossip  *gossip
	nodes   []*node
	ended   sync.WaitGroup // waits for the end of crashed processes

	mu     sync.Mutex // guards fatal and the processes and ports of nodes
	fatal  []string   // why nodes ended themselves
	stales uint64     // refused entries of processes that have ended
}

// leaderships counts the leaderships in which something was proposed.
type leaderships struct {
	mu   sync.Mutex // guards seen
	seen map[leadership]bool
}

type leadership struct {
	group raftlog.GroupID
	epoch uint64
}

func (r *leaderships) note(g raftlog.GroupID, epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen == nil {
		r.seen = map[leadership]bool{}
	}
	r.seen[leadership{g, epoch}] = true
}

func (r *leaderships) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.seen)
}

// node is a machine. Its name, disk and clock stay when its process ends.
type node struct {
	name    peer.NodeID
	zone    string
	disk    *vfs.MemFS
	backup  *vfs.MemFS // from the first crash
	clock   wallClock
	process *wholenode.Node
	port    *port // nil until a worker connects to the process
	level   int   // the newest format level that the process knows
	oldCode bool  // it has the old release of the user's code; see [journalCode]
	paused  bool
	failing atomic.Bool // it cannot write what it decides as a leader
}

func newWorld(seed uint64, nodes int, partitions uint32, registry func(peer.NodeID) *reprise.Registry, bug Bug, logger *slog.Logger) *World {
	w := &World{
		rng:        rand.New(rand.NewPCG(seed, 1)),
		registry:   registry,
		bug:        bug,
		strikes:    make(chan struct{}, 1),
		network:    peer.NewMemory(seed),
		gossip:     newGossip(),
		places:     newPlaceWatch(partitions),
		partitions: partitions,
		permits:    newPermitWatch(),
	}
	w.values.At, w.values.Damaged, w.logger = w.atValue, w.noteDamaged, w.values.Logger(logger)
	dice := rand.New(rand.NewPCG(seed, 2))
	var mu sync.Mutex // guards dice
	happens := func(limit uint64) bool {
		if limit == 0 {
			return false
		}
		mu.Lock()
		defer mu.Unlock()
		return uint64(dice.Uint32()) < limit
	}
	w.bug.Replica.RefuseProposal = func(g raftlog.GroupID, epoch, _ uint64) bool {
		w.leaderships.note(g, epoch)
		return happens(w.refusals.Load())
	}
	w.bug.Replica.OfferSnapshot = func(raftlog.GroupID) bool { return happens(w.offers.Load()) }
	for i := range nodes {
		w.nodes = append(w.nodes, &node{
			name:    peer.NodeID(fmt.Sprintf("n%d", i+1)),
			disk:    vfs.NewCrashableMem(),
			oldCode: i%2 == 1,
		})
	}
	return w
}

// paces simulate monotonic clocks that run too fast or too slow. All timeouts of a process are multiplied
// by one of them.
var paces = []float64{0.5, 1, 2.5}

// tuneRaft makes snapshots and truncations much more frequent. It also keeps the WAL short, because a
// simulated fsync copies the whole file.
//
// A leader with a slow pace learns late that there is a new leader.
func (w *World) tuneRaft(pace float64) func(*raftlog.Config) {
	return func(c *raftlog.Config) {
		c.MemTableBytes = 256 << 10
		c.SnapshotLogBytes = 128 << 10
		c.TrailingLogBytes = 32 << 10
		c.TruncateEntries = 20
		c.ValueFilesFrom, c.ValueFileBytes = 512, 16<<10
		c.HashInterval = 64
		c.CompactAtOnce = true
		timeout := time.Duration(pace * float64(500*time.Millisecond))
		c.Faults = &w.bug.Replica
		c.HeartbeatTimeout, c.ElectionTimeout, c.LeaderLeaseTimeout = timeout, timeout, timeout
	}
}

// between returns a random number.
func (w *World) between(low, high float64) float64 { return low + w.rng.Float64()*(high-low) }

// start starts the process of a node. It returns an error only if the configuration is wrong.
func (w *World) start(n *node) error {
	disk := w.hardware.disk(n.disk)
	if w.bug.Disk != nil {
		disk = w.bug.Disk(disk)
	}
	first := n.level == 0 && n == w.nodes[0] // so the cluster begins with the older level
	n.level = layout.FormatLevel
	if time.Now().Before(w.upgrade) && (first || w.rng.IntN(2) == 0) {
		n.level = layout.OldestLevel
	}
	config := cluster.Config{
		Name:            string(n.name),
		Zone:            n.zone,
		FormatLevel:     n.level,
		DataDir:         "/data",
		APIAddr:         apiAddress(n.name),
		BootstrapExpect: len(w.nodes),
		Partitions:      int(w.partitions),
		OperationWait:   operationWait,
		StopGrace:       stopGrace,
		FS:              w.values.Disk(string(n.name), disk),
		Clock:           n.clock.read,
		Network:         w.network.Node(n.name),
		Members:         w.gossip.node(),
		Logger:          w.logger,
		OnFatal:         func(err error) { w.died(n, err) },
		TuneRaft:        w.tuneRaft(paces[w.rng.IntN(len(paces))]),
		// After the loss of a node, an entity waits this long for its worker. The default would outlast healTime.
		WorkerOperationTimeout: time.Minute,
		TuneLeader: func(c *leader.Config) {
			w.places.plant(c, n)
			w.permits.plant(c)
			c.Stage = w.values.Stage(string(n.name), c.Stage)
			if w.bug.Leader != nil {
				w.bug.Leader(c)
			}
			c.Log = failingLog{c.Log, &n.failing}
		},
		// Two entries in flight, so that one can be lost and the next one accepted. Few messages in a
		// lane, so that senders are held back while a partition is unreachable.
		// Few waiting attempts in memory, so that their queues move to the disk.
		Limits: leader.Limits{InFlight: 2, Attempts: 2, LaneMessages: 12},
	}
	if w.hardware.RoundTrip >= farRoundTrip {
		config.Limits.InFlight = 0 // the leaders choose
	}
	if w.tune != nil {
		w.tune(&config)
	}
	code := reprise.NewRegistry()
	if w.placement != InGoWorkers {
		code = w.registry(n.name).With(journalCode(n.oldCode))
	}
	process, err := cluster.Start(context.Background(), config, code)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	w.mu.Lock()
	n.process = wholenode.Of(process)
	w.mu.Unlock()
	return nil
}

// died records that a node ended itself.
func (w *World) died(n *node, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fatal = append(w.fatal, fmt.Sprintf("%s: %v", n.name, err))
}

// crash ends the process of a node like kill -9 or like a power cut. A power cut loses all data that was
// not synced. (It never loses only a part of that data. Otherwise a marker file of Pebble could survive
// without the file that it names, which does not happen on a real file system.)
func (w *World) crash(n *node) { w.end(n, func() int { return 100 * w.rng.IntN(2) }) }

// exit ends the process of a node, but not its machine: the disk keeps what was not synced.
func (w *World) exit(n *node) { w.end(n, func() int { return 100 }) }

func (w *World) end(n *node, unsyncedPercent func() int) {
	w.mu.Lock()
	process := n.process
	n.process = nil
	w.mu.Unlock()
	if process == nil {
		return
	}
	w.network.Crash(n.name)
	w.gossip.crashed(n.name)
	w.closePort(n)
	n.paused = false
	crashed := n.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercent(), RNG: w.rng})
	if w.bug.Crashed != nil {
		if err := w.bug.Crashed(process, crashed); err != nil {
			w.died(n, err)
		}
	}
	if w.bug.Backup && n.backup == nil {
		n.backup = crashed.CrashClone(vfs.CrashCloneCfg{})
	}
	n.disk = crashed
	w.putAway(process)
}

// loseDisk takes away the disk of a node that has crashed.
func (w *World) loseDisk(n *node) {
	n.disk = vfs.NewCrashableMem()
	if w.bug.Backup {
		n.disk = n.backup.CrashClone(vfs.CrashCloneCfg{})
	}
}

// putAway stops a process that is already cut off from the network.
func (w *World) putAway(process *wholenode.Node) {
	w.mu.Lock()
	w.stales += process.StaleRejected()
	w.mu.Unlock()
	w.ended.Go(func() {
		now, cancel := context.WithCancel(context.Background())
		cancel()
		_ = process.Stop(now) // the node no longer uses this disk
	})
}

// stop stops the process of a node normally.
func (w *World) stop(n *node) error {
	w.mu.Lock()
	process := n.process
	n.process = nil
	w.mu.Unlock()
	if w.fleet != nil {
		process.PrepareStop(context.Background()) // its Go workers are still connected
	}
	w.closePort(n)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := process.Stop(ctx)
	w.mu.Lock()
	w.stales += process.StaleRejected()
	w.mu.Unlock()
	return err
}

// running returns the process of a node, or nil. Any goroutine may call it.
func (w *World) running(i int) *wholenode.Node {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes[i].process
}

// cut cuts or repairs the link from one node to another.
func (w *World) cut(from, to *node, on bool) {
	w.network.Cut(from.name, to.name, on)
	w.gossip.cut(from.name, to.name, on)
}

// calm ends all faults. After it every node runs and has the correct time.
func (w *World) calm() error {
	w.refusals.Store(0)
	w.offers.Store(0)
	w.network.SetUsual(w.hardware.link())
	w.network.Heal()
	if w.fleet != nil {
		w.fleet.calm()
	}
	for _, a := range w.nodes {
		for _, b := range w.nodes {
			w.gossip.cut(a.name, b.name, false)
		}
		if a.paused {
			w.network.Resume(a.name)
			a.paused = false
		}
		a.clock.run(0)
		a.clock.set(0)
		a.failing.Store(false)
	}
	for i, n := range w.nodes {
		if w.running(i) == nil {
			if err := w.start(n); err != nil {
				return err
			}
		}
	}
	return nil
}

// staleRejected returns the number of entries that all processes have refused at apply.
func (w *World) staleRejected() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	sum := w.stales
	for _, n := range w.nodes {
		if n.process != nil {
			sum += n.process.StaleRejected()
		}
	}
	return sum
}

// close stops all processes.
func (w *World) close() {
	if w.fleet != nil {
		w.fleet.close()
	}
	for i, n := range w.nodes {
		if p := w.running(i); p != nil {
			w.mu.Lock()
			n.process = nil // or a late dial would open its port again
			w.mu.Unlock()
			w.network.Crash(n.name)
			w.closePort(n)
			w.putAway(p)
		}
	}
	w.ended.Wait()
}

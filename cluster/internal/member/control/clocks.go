package control

import (
	"context"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Timers of a partition fire by its leader's wall clock. A slow clock makes them late. A fast
// one drags all later leaders along, because the clock of a partition never runs backward. So
// nodes compare their clocks, and a node with a wrong clock gives its partitions away (fitness.go).
var methodClock = rpc.Declare[rpc.None, []byte]("cluster/clock", rpc.Verbatim) // nanoseconds since 1970, in 8 bytes

const (
	// maxClockError is how far a clock may be from the median of all.
	maxClockError = time.Second
	// maxClockTrip is how long an answer may take. A slower one is not exact enough.
	maxClockTrip = 300 * time.Millisecond
	// clockMemory is how long a reading counts.
	clockMemory = 3 * fitnessPause
)

// Clocks compares the wall clocks of the nodes. Its methods are safe for concurrent use.
type Clocks struct {
	self    peer.NodeID
	log     *slog.Logger
	now     func() time.Time
	rpc     *rpc.Endpoint
	layouts *local.Layouts
	members *local.Members

	mu       sync.Mutex // guards the fields below
	readings map[peer.NodeID]clockReading
	own      local.ClockState
}

// clockReading says how far a node's clock was ahead of this node's.
type clockReading struct {
	ahead time.Duration
	at    time.Time
}

// compare finds out whether the clock of this node is wrong. Two nodes cannot tell, but see [Clocks.Fastest].
func (c *Clocks) compare(ctx context.Context) {
	if l := c.layouts.Current(); l != nil && len(l.Nodes) >= 2 {
		c.read(ctx, l)
		c.judge(l)
	}
}

// read asks the other nodes for their clocks.
func (c *Clocks) read(ctx context.Context, l *layout.Layout) {
	var wg sync.WaitGroup
	for _, other := range l.Names() {
		if m, alive := c.members.Get(other); !alive || m.Cluster != l.Cluster || other == c.self {
			continue
		}
		wg.Go(func() { c.readOne(ctx, other) })
	}
	wg.Wait()
}

func (c *Clocks) readOne(ctx context.Context, other peer.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, maxClockTrip)
	defer cancel()
	sent, own := time.Now(), c.now()
	answer, err := methodClock.Call(ctx, c.rpc, other, nil)
	trip := time.Since(sent)
	if err != nil || trip > maxClockTrip || len(answer) != 8 {
		return // the next round tries again
	}
	theirs := time.Unix(0, int64(binary.BigEndian.Uint64(answer)))
	c.mu.Lock()
	c.readings[other] = clockReading{theirs.Sub(own.Add(trip / 2)), time.Now()}
	c.mu.Unlock()
}

func (c *Clocks) handle(context.Context, peer.NodeID, rpc.None) ([]byte, error) {
	return binary.BigEndian.AppendUint64(nil, uint64(c.now().UnixNano())), nil
}

func (c *Clocks) judge(l *layout.Layout) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ahead := []time.Duration{0} // this node
	for name, r := range c.readings {
		if _, there := l.Node(name); !there || time.Since(r.at) > clockMemory {
			delete(c.readings, name)
			continue
		}
		ahead = append(ahead, r.ahead)
	}
	median, agreed := agreedClock(ahead, len(l.Nodes))
	before := c.own
	c.own = local.ClockState{}
	if agreed {
		c.own = local.ClockState{Ahead: -median, Wrong: median.Abs() > maxClockError}
	}
	switch {
	case c.own.Wrong && !before.Wrong:
		c.log.Warn("the clock of this node is wrong: it differs from most others, so this node gives its leaderships away. Correct the clock", "ahead", c.own.Ahead)
	case before.Wrong && !c.own.Wrong && agreed:
		c.log.Info("the clock of this node is right again", "ahead", c.own.Ahead)
	}
}

// agreedClock returns the median of clocks. agreed is true if at least three are known and
// most of all nodes are close to the median. Otherwise no node can tell which clock is right.
func agreedClock(ahead []time.Duration, nodes int) (median time.Duration, agreed bool) {
	if len(ahead) < 3 {
		return 0, false
	}
	sorted := slices.Sorted(slices.Values(ahead))
	median = sorted[len(sorted)/2]
	near := 0
	for _, a := range sorted {
		if (a - median).Abs() <= maxClockError {
			near++
		}
	}
	return median, near > max(nodes, len(sorted))/2
}

// Fastest returns the time on the fastest clock of all nodes. They agree about it even if nobody can tell
// which clock is right.
func (c *Clocks) Fastest() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	ahead := time.Duration(0)
	for _, r := range c.readings {
		ahead = max(ahead, r.ahead)
	}
	return c.now().Add(ahead)
}

// State returns what this node knows of its own clock.
func (c *Clocks) State() local.ClockState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.own
}

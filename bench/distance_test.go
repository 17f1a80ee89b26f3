package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/raftlog"
)

// distance is three nodes in three zones, and their load. They run in virtual time: links and fsyncs take time, and
// processors do not. So the figures are the same on any machine.
type distance struct {
	roundTrip, fsync time.Duration
	partitions       int
	goWorkers        bool // one beside each node, which then has no code
	at, bytes        int
}

// TestDistance runs five steps in sequence. Each caller is beside the leader. With -v, it prints the figures.
func TestDistance(t *testing.T) {
	dose.FullOnly(t, "it simulates clusters under load")
	const ms = time.Millisecond
	for _, c := range []struct {
		name string
		distance
		leastRate  float64
		longestP50 time.Duration
	}{
		{"Far", distance{60 * ms, 2 * ms, 1, false, 128, 10_000}, 250, 500 * ms},
		{"FarSlowDisks", distance{60 * ms, 10 * ms, 1, false, 64, 10_000}, 80, 800 * ms},
		{"FarSmallPayloads", distance{60 * ms, 2 * ms, 1, false, 32, 80}, 70, 450 * ms},
		{"FarGoWorkers", distance{60 * ms, 2 * ms, 6, true, 1, 80}, 2, 400 * ms},
		{"NearSlowDisks", distance{1500 * time.Microsecond, 10 * ms, 1, false, 16, 80}, 110, 140 * ms},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if rate, p50 := c.start(t).measure(); rate < c.leastRate || p50 > c.longestP50 {
					t.Errorf("want at least %v orch/s, and a p50 of at most %v", c.leastRate, c.longestP50)
				}
			})
		})
	}
}

type distantCluster struct {
	distance
	t      *testing.T
	nodes  map[string]*cluster.Node
	leader [history.Slots]*cluster.Node
}

func distantCode() *reprise.Registry {
	r, step := reprise.NewRegistry(), reprise.NewActivity[[]byte, []byte]("distant-step")
	reprise.Bind(r, step, func(_ context.Context, in []byte) ([]byte, error) { return distantNoise(len(in)), nil })
	reprise.Bind(r, reprise.NewOrchestrator[[]byte, []byte]("distant"), func(o *reprise.Orchestration, v []byte) (_ []byte, err error) {
		for i := 0; i < 5 && err == nil; i++ {
			v, err = step.Call(o, v)
		}
		return v, err
	})
	return r
}

func distantNoise(bytes int) []byte {
	noise := make([]byte, bytes)
	for i := range noise {
		noise[i] = byte(rand.Uint32())
	}
	return noise
}

func (d distance) start(t *testing.T) *distantCluster {
	c := &distantCluster{distance: d, t: t, nodes: make(map[string]*cluster.Node)}
	network, members, log := peer.NewMemory(1), new(steadyMembers), slog.New(slog.DiscardHandler)
	t.Cleanup(func() { time.Sleep(time.Minute) }) // until no message is under way
	names := []peer.NodeID{"a", "b", "c"}
	for _, name := range names {
		for _, other := range names {
			if other != name {
				network.SetLink(name, other, peer.Fault{MinDelay: d.roundTrip * 49 / 100, MaxDelay: d.roundTrip * 51 / 100})
			}
		}
	}
	for _, name := range names {
		code := distantCode()
		if d.goWorkers {
			code = reprise.NewRegistry()
		}
		n, err := cluster.Start(context.Background(), cluster.Config{
			Name: string(name), Zone: string(name), DataDir: "/data", BootstrapExpect: len(names), Partitions: d.partitions, Memory: 4 << 30,
			Activities: 512, FS: vfs.NewMem(), Network: network.Node(name), Members: members, Logger: log,
			TuneRaft: func(c *raftlog.Config) { c.Faults, c.CompactAtOnce = &raftlog.Faults{CommitDelay: d.fsync}, true },
		}, code)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes[string(name)] = n
		t.Cleanup(func() { _ = n.Stop(t.Context()) }) // the context has ended, so it reports that it did not wait
	}
	for began := time.Now(); !c.findLeaders(); time.Sleep(time.Second) { // in virtual time
		if time.Since(began) > 3*time.Minute {
			t.Fatal("the leaders do not settle")
		}
	}
	for name, n := range c.nodes {
		if d.goWorkers {
			c.connectWorker(name, n, log)
		}
	}
	return c
}

// findLeaders returns false while a leader is missing, or may still move.
func (c *distantCluster) findLeaders() bool {
	d, err := c.nodes["a"].Admin().Describe(c.t.Context())
	for _, p := range d.Partitions {
		if p.Leader != p.Preferred {
			return false
		}
		for _, s := range p.Slots {
			for slot := s.First; slot <= s.Last; slot++ {
				c.leader[slot] = c.nodes[p.Leader]
			}
		}
	}
	return err == nil && c.leader[0] != nil
}

func (c *distantCluster) connectWorker(name string, to *cluster.Node, log *slog.Logger) {
	connect := func(ctx context.Context, serve func(workerconn.Stream) error) error {
		ctx, cut := context.WithCancelCause(ctx)
		here, there := workerconn.Pipe(ctx)
		go func() { cut(to.Hosts().ConnectGoWorker(ctx, cluster.WorkerCaller{Hub: history.DefaultTaskHub}, there)) }()
		cut(serve(here))
		return context.Cause(ctx)
	}
	w := goworker.New(goworker.Config{Name: name, Program: "1", Registry: distantCode(), Log: log, Connect: connect})
	ended := make(chan error)
	go func() { ended <- w.Run(c.t.Context()) }()
	c.t.Cleanup(func() {
		if err := <-ended; err != nil {
			c.t.Errorf("worker %s: %v", name, err)
		}
	})
}

// measure runs the load, and logs the figures. A single caller gets more time, for a median of many runs.
func (c *distantCluster) measure() (rate float64, p50 time.Duration) {
	const warmUp = 1500 * time.Millisecond
	length := max(2*time.Second, 15*time.Second/time.Duration(c.at))
	var (
		callers sync.WaitGroup
		runs    atomic.Int64
		mu      sync.Mutex // guards took
		took    []time.Duration
	)
	from := time.Now().Add(warmUp)
	for i := range c.at {
		callers.Go(func() {
			time.Sleep(6 * c.roundTrip * time.Duration(i) / time.Duration(c.at)) // or they would end in waves
			for began := time.Now(); began.Sub(from) < length && c.run(runs.Add(1)); began = time.Now() {
				if at := time.Since(from); at >= 0 && at < length {
					mu.Lock()
					took = append(took, time.Since(began))
					mu.Unlock()
				}
			}
		})
	}
	if callers.Wait(); len(took) == 0 {
		c.t.Fatal("no orchestration has ended in time")
	}
	var entries, bytes float64
	for _, n := range c.nodes {
		work := n.Stats().Work
		entries, bytes = entries+float64(work.Entries), bytes+float64(work.EntryBytes)
	}
	slices.Sort(took)
	rate, p50 = float64(len(took))/length.Seconds(), took[len(took)/2]
	c.t.Logf("%.1f orch/s, p50 %d ms, p99 %d ms; %.2f entries and %.1f KB of log for each",
		rate, p50.Milliseconds(), took[len(took)*99/100].Milliseconds(), entries/float64(runs.Load()), bytes/1e3/float64(runs.Load()))
	return rate, p50
}

func (c *distantCluster) run(number int64) bool {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	ref := api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(fmt.Sprintf("%032x", number))}
	input, _ := json.Marshal(distantNoise(c.bytes * 3 / 4)) // cannot fail; Base64 adds a third
	in, err := c.leader[history.SlotOf(ref.Hub, ref.ID)].Runs().Execute(ctx, api.StartRequest{
		Instance: ref, Execution: history.ExecutionID(ref.ID), Name: "distant", Input: input,
	})
	if err != nil || in.Status != history.Completed {
		c.t.Errorf("%s is %v: %v", ref.ID, in.Status, err)
		return false
	}
	return true
}

// steadyMembers is the [cluster.Membership] of all nodes of a cluster in which none dies.
type steadyMembers struct {
	mu       sync.Mutex // guards the fields below
	all      map[peer.NodeID]cluster.Member
	watchers []func()
}

func (m *steadyMembers) Start(_ context.Context, self cluster.Member, _ []string, changed func()) error {
	m.mu.Lock()
	if m.watchers = append(m.watchers, changed); m.all == nil {
		m.all = make(map[peer.NodeID]cluster.Member)
	}
	m.mu.Unlock()
	m.Update(self)
	return nil
}

func (m *steadyMembers) Update(self cluster.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil || m.all[self.Name] == self {
		return
	}
	m.all[self.Name] = self
	for _, changed := range m.watchers {
		changed()
	}
}

func (m *steadyMembers) Members() []cluster.Member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Values(m.all))
}

func (*steadyMembers) Leave(context.Context) error { return nil }
func (*steadyMembers) Close() error                { return nil }

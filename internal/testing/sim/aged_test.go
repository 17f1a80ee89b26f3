//go:build long

package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// A state of 100 GB takes about two minutes over a fast link, the log is cut many times meanwhile, and nearly each
// read misses the cache. This cluster has these proportions with 30 MB.
func TestAgedCluster(t *testing.T) {
	dose.FullOnly(t, "simulates the replacement of a node, a backup and retention")
	synctest.Test(t, func(t *testing.T) {
		a := startAged(t)
		defer func() {
			a.close()
			time.Sleep(time.Minute) // until no message is under way
		}()
		a.underLoad(20, 12_000, func() { pause(t.Context(), 25*time.Second) })

		narrow := a.hardware
		narrow.RoundTrip, narrow.BytesPerSecond = 60*time.Millisecond, 250_000
		for _, n := range a.nodes[:2] {
			a.network.SetLink(n.name, a.nodes[2].name, narrow.link())
			a.network.SetLink(a.nodes[2].name, n.name, narrow.link())
		}
		a.underLoad(2, 3_000, a.replaceLast)
		a.network.Heal()

		a.underLoad(10, 3_000, func() { a.must(new(backup).read(t.Context(), a.running(0))) })
		if stored := a.stored(); stored != a.orders.Load() {
			t.Errorf("%d orders are stored, of %d that completed", stored, a.orders.Load())
		}

		pause(t.Context(), 2*time.Minute) // the leader may change, and a new one purges nothing for a minute
		const rate, retention = 200, 2 * time.Second
		a.must(a.running(0).SetTaskHub(t.Context(), history.DefaultTaskHub, &history.HubSettings{Retain: history.Retention{Completed: retention}}))
		a.underLoad(rate, 500, func() {
			pause(t.Context(), 4*retention)
			// Retention rests when it has caught up, so the number goes up and down.
			for began := time.Now(); a.stored() > int64(1.5*rate*retention.Seconds()); pause(t.Context(), time.Second/4) {
				if time.Since(began) > 20*time.Second {
					t.Fatalf("retention does not catch up: %d orders are stored", a.stored())
				}
			}
		})
		pause(t.Context(), time.Minute)
		judge := newWorkload(a.World, 10)
		judge.checkReplicas()
		if len(judge.problems)+len(a.fatal) > 0 || a.stored() > 0 {
			t.Errorf("at the end: %d orders, problems %q, nodes that ended %q", a.stored(), judge.problems, a.fatal)
		}
	})
}

type agedWorld struct {
	*World
	t         *testing.T
	orders    atomic.Int64
	snapshots snapshotCount
}

func startAged(t *testing.T) *agedWorld {
	a := &agedWorld{t: t}
	a.snapshots.Handler = slog.DiscardHandler
	a.World = newWorld(1, 3, 1, orderCode, Bug{}, slog.New(&a.snapshots))
	a.equip(Hardware{RoundTrip: 1500 * time.Microsecond, Fsync: 2 * time.Millisecond, Read: 500 * time.Microsecond})
	a.tune = func(c *cluster.Config) {
		c.Limits = leader.Limits{}
		c.TuneRaft = func(c *raftlog.Config) {
			a.tuneRaft(1)(c)
			c.MemTableBytes, c.CacheBytes, c.SnapshotLogBytes = 1<<20, 6<<20, 1<<20
		}
	}
	for _, n := range a.nodes {
		n.disk = vfs.NewMem() // one that can crash copies a whole file at each fsync
	}
	a.must(a.calm())
	a.awaitVoters()
	return a
}

// orderCode has an orchestrator of five steps. Each returns as many new random bytes as the input says.
func orderCode(peer.NodeID) *reprise.Registry {
	r, step := reprise.NewRegistry(), reprise.NewActivity[int, []byte]("order-step")
	reprise.Bind(r, step, func(_ context.Context, size int) ([]byte, error) {
		noise := make([]byte, size)
		for i := range noise {
			noise[i] = byte(rand.Uint32())
		}
		return noise, nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, size int) (_ int, err error) {
		for i := 0; i < 5 && err == nil; i++ {
			_, err = step.Call(o, size)
		}
		return size, err
	})
	return r
}

// underLoad starts so many orders a second during a phase. Each of them must complete.
func (a *agedWorld) underLoad(rate, size int, phase func()) {
	var load sync.WaitGroup
	defer load.Wait()
	ctx, cancel := context.WithCancel(a.t.Context())
	defer cancel()
	input, err := json.Marshal(size)
	a.must(err)
	order := func() {
		ctx, cancel := context.WithTimeout(a.t.Context(), time.Minute)
		defer cancel()
		id := fmt.Sprintf("%032x", a.orders.Add(1))
		in, err := a.running(0).Execute(ctx, api.StartRequest{
			Instance:  api.InstanceRef{Hub: history.DefaultTaskHub, ID: history.InstanceID(id)},
			Execution: history.ExecutionID(id), Name: "order", Input: input,
		})
		if err != nil || in.Status != history.Completed {
			a.t.Errorf("order %s is %v: %v", id, in.Status, err)
		}
	}
	load.Go(func() {
		for pause(ctx, time.Second/time.Duration(rate)) {
			load.Go(order)
		}
	})
	phase()
}

func (a *agedWorld) replaceLast() {
	n := a.nodes[2]
	a.must(a.stop(n))
	n.disk = vfs.NewMem()
	pause(a.t.Context(), 5*time.Second)
	a.snapshots.Store(0)
	a.must(a.start(n))
	took := a.awaitVoters()
	a.t.Logf("the new replica votes after %v", took)
	if got := a.snapshots.Load(); got != 1 || took < 110*time.Second {
		a.t.Errorf("the new replica needed %d snapshots in %v, want one that takes at least 110 s", got, took)
	}
}

// awaitVoters waits until the first node could stop, because the others have everything.
func (a *agedWorld) awaitVoters() time.Duration {
	began := time.Now()
	for {
		pause(a.t.Context(), 5*time.Second)
		cost, err := a.running(0).SafeToStop(a.t.Context(), string(a.nodes[0].name))
		if err == nil && len(cost.Partitions) == 0 {
			return time.Since(began)
		}
		if time.Since(began) > 6*time.Minute {
			a.t.Fatalf("after %d snapshots: %q, %v", a.snapshots.Load(), cost.Partitions, err)
		}
	}
}

func (a *agedWorld) stored() int64 {
	counts, err := a.running(0).CountInstances(a.t.Context(), cluster.CountQuery{Hub: history.DefaultTaskHub})
	a.must(err)
	return counts.Groups[""]
}

func (a *agedWorld) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

// snapshotCount counts the snapshots that replicas install. The system group is too small for one.
type snapshotCount struct {
	slog.Handler
	atomic.Int64
}

func (*snapshotCount) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelInfo }
func (c *snapshotCount) WithAttrs([]slog.Attr) slog.Handler         { return c }

func (c *snapshotCount) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "installed snapshot" {
		c.Add(1)
	}
	return nil
}

//go:build long

package sim

import (
	"cmp"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	seed     = flag.Uint64("sim.seed", 0, "seed of the simulation; 0: a new one")
	life     = flag.Duration("sim.life", 7*time.Minute, "simulated time under faults of each life")
	lives    = flag.Int("sim.lives", 6, "how many clusters are simulated, one per processor at a time")
	nodes    = flag.Int("sim.nodes", 3, "nodes of the simulated cluster")
	chatters = flag.Int("sim.chatters", 1, "clients that use streams, at most 20")
	only     = flag.String("sim.faults", "", "inject only these faults, such as \"crash,cut link\"")
	verbose  = flag.String("sim.log", "", "print log messages of the nodes from this level on: debug, info or warn")

	roundTrip = flag.Duration("sim.rtt", 0, "round trip between nodes; 0: up to 2 ms")
	bandwidth = flag.Int("sim.bandwidth", 0, "bytes a second from one node to another; 0: no limit")
	fsyncTime = flag.Duration("sim.fsync", 0, "time of an fsync of the log")
	readTime  = flag.Duration("sim.read", 0, "time of a read that misses the cache")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // saves a sixth of the time
	m.Run()
}

// TestSimulation checks the guarantees of docs/reference/guarantees.md under all faults of the nemesis. Each
// simulated cluster has its own seed. All of them together must not be void.
func TestSimulation(t *testing.T) {
	all := options(dose.Of(2, dose.Seed(5))) // an even seed has an upgrade
	all.Life = dose.Of(time.Minute, dose.Hunt(4*time.Minute, all.Life))
	reports := make([]Report, dose.Of(1, dose.Hunt(3, *lives)))
	t.Logf("to repeat it: -sim.seed=%d -sim.life=%v -sim.lives=%d", all.Seed, all.Life, len(reports))
	t.Run("lives", func(t *testing.T) {
		for i := range reports {
			t.Run(fmt.Sprint(i), func(t *testing.T) {
				t.Parallel()
				o := all
				o.Seed += uint64(i)
				o.Zones, o.Placement = zonesOf(o.Seed), placementOf(o.Seed)
				synctest.Test(t, func(t *testing.T) {
					reports[i] = Run(o)
					checkReport(t, reports[i])
				})
			})
		}
	})
	sum := Report{Faults: map[string]int{}}
	for _, r := range slices.Repeat(reports, dose.Hunt(8, 1)) { // 12 minutes instead of 42 must reach an eighth of the bounds
		sum.Acked += r.Acked
		sum.OldRules += r.OldRules
		sum.Leaderships += r.Leaderships
		sum.Stale += r.Stale
		sum.Banked += r.Banked
		sum.Canceled += r.Canceled
		sum.Books += r.Books
		sum.Rewound += r.Rewound
		sum.Decided += r.Decided
		sum.Freed += r.Freed
		sum.OnWorkers += r.OnWorkers
		sum.OnGoWorkers += r.OnGoWorkers
		sum.OnTime += r.OnTime
		sum.Admitted += r.Admitted
		sum.Permitted += r.Permitted
		sum.Streamed += r.Streamed
		sum.Retracted += r.Retracted
		sum.Resumed += r.Resumed
		sum.Lists += r.Lists
		sum.Explained += r.Explained
		sum.Followed += r.Followed
		sum.Restored += r.Restored
		sum.Values = sum.Values.Plus(r.Values)
	}
	for _, r := range reports {
		sum.Faults[ambushFault] += r.Faults[ambushFault]
	}
	// A few short lives may hardly draw a fault. Then it gets a life of its own.
	lifeWith := func(fault string) (r Report) {
		o := all
		o.Life, o.Faults = 2*time.Minute, []string{fault}
		synctest.Test(t, func(t *testing.T) {
			r = Run(o)
			checkReport(t, r)
		})
		return r
	}
	if dose.Full() && sum.Stale < minStale {
		sum.Stale += lifeWith("refused proposals").Stale
	}
	if dose.Full() && sum.Faults[ambushFault] < minAmbushes {
		sum.Faults[ambushFault] += lifeWith(ambushFault).Faults[ambushFault]
	}
	if void := sum.Void(); dose.Full() && void != "" {
		t.Errorf("the run is void: %s", void)
	}
	if sum.Acked == 0 || len(reports[0].Faults) == 0 {
		t.Errorf("the run is void: %d acknowledged starts under the faults %v", sum.Acked, reports[0].Faults)
	}
}

// With more nodes than replicas, no node has all partitions.
func TestMoreNodesThanReplicas(t *testing.T) {
	dose.FullOnly(t, "simulates five nodes for two minutes")
	o := options(dose.Seed(1))
	t.Logf("seed %d (repeat with -sim.seed)", o.Seed)
	o.Nodes, o.Life, o.Zones, o.Placement = 5, 2*time.Minute, zonesOf(o.Seed), placementOf(o.Seed)
	synctest.Test(t, func(t *testing.T) { checkReport(t, Run(o)) })
}

// checkReport ends with one line for each problem, because a summary of CI keeps only the last lines of a test.
func checkReport(t *testing.T, r Report) {
	t.Helper()
	t.Log(r)
	for _, problem := range r.Problems {
		head, _, _ := strings.Cut(problem, "\n")
		t.Errorf("seed %d: %s", r.Options.Seed, head)
	}
}

// zonesOf gives zones to two lives of three.
func zonesOf(seed uint64) []string {
	if seed%3 == 2 && !strings.Contains(*only, zoneFault.name) {
		return nil
	}
	return []string{"a", "b", "c"}
}

// placementOf gives Go workers to half of the lives.
func placementOf(seed uint64) Placement {
	return []Placement{InNodes, InGoWorkers, InBoth, InNodes}[seed%4]
}

// options returns what the flags ask for. -sim.seed replaces the given seed.
func options(usualSeed uint64) Options {
	o := Options{Seed: cmp.Or(*seed, usualSeed), Nodes: *nodes, Life: *life, Problems: 3, Clients: 8, Chatters: *chatters}
	o.Hardware = Hardware{RoundTrip: *roundTrip, BytesPerSecond: *bandwidth, Fsync: *fsyncTime, Read: *readTime}
	if *only != "" {
		o.Faults = strings.Split(*only, ",")
	}
	if *verbose != "" {
		var level slog.Level
		if err := level.UnmarshalText([]byte(*verbose)); err != nil {
			panic(err)
		}
		o.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: level}))
	}
	return o
}

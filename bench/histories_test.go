package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// hoard says what a hoarder does.
type hoard struct {
	MiB  int    // of results that it fetches before it waits for an event
	Keep bool   // it keeps them in its variables
	Runs string // a file that grows by a byte each time that the code runs from its beginning
}

var (
	hoarder  = reprise.NewOrchestrator[hoard, int]("bench.hoarder")
	fetchMiB = reprise.NewActivity[int, reprise.Raw]("bench.fetch-mib")
	goOn     = reprise.NewEvent[reprise.None]("go-on")
)

func init() {
	badDayCode = append(badDayCode, func(r *reprise.Registry) {
		reprise.Bind(r, hoarder, hoardResults)
		reprise.Bind(r, fetchMiB, func(_ context.Context, seed int) (reprise.Raw, error) {
			data := make(reprise.Raw, 1<<20)
			_, err := rand.NewChaCha8([32]byte{byte(seed)}).Read(data)
			return data, err
		})
	})
}

// hoardResults returns how many bytes it has fetched.
func hoardResults(o *reprise.Orchestration, in hoard) (bytes int, err error) {
	//reprisevet:ignore the benchmark counts replays
	if err := countRun(in.Runs); err != nil {
		return 0, err
	}
	var kept []reprise.Raw
	for i := range in.MiB {
		data, err := fetchMiB.Call(o, i)
		if err != nil {
			return 0, err
		}
		if in.Keep {
			kept = append(kept, data)
		} else {
			bytes += len(data)
		}
	}
	_, err = goOn.Await(o)
	for _, data := range kept {
		bytes += len(data)
	}
	return bytes, err
}

func countRun(file string) error {
	f, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.WriteString(".")
	return err
}

// hoarders are instances that all do the same.
type hoarders struct {
	hoard
	api *client.Client
	all []client.Handle[int]
}

// startHoarders starts n instances, so many at a time, and returns when all wait for their event.
func startHoarders(ctx context.Context, b *testing.B, api *client.Client, n, atATime int, in hoard) *hoarders {
	in.Runs = filepath.Join(b.TempDir(), "runs")
	hs := &hoarders{in, api, make([]client.Handle[int], n)}
	var group errgroup.Group
	group.SetLimit(atATime)
	for i := range n {
		group.Go(func() (err error) {
			if hs.all[i], err = client.Run(ctx, api, hoarder, in); err != nil {
				return err
			}
			return awaitsEvent(ctx, hs.all[i])
		})
	}
	if err := group.Wait(); err != nil {
		b.Fatal(err)
	}
	return hs
}

func awaitsEvent(ctx context.Context, h client.Handle[int]) error {
	for in, err := range h.Watch(ctx) {
		if err != nil {
			return err
		}
		if len(in.Causes) == 1 && in.Causes[0].Kind == history.WaitsForEvent {
			return nil
		}
	}
	return fmt.Errorf("%s has ended before its event", h.ID())
}

// finish sends each instance its event, and checks the results.
func (hs *hoarders) finish(ctx context.Context) error {
	var group errgroup.Group
	for _, h := range hs.all {
		group.Go(func() error {
			if err := client.Raise(ctx, hs.api, h.ID(), goOn, reprise.None{}); err != nil {
				return err
			}
			bytes, err := h.Result(ctx)
			if err == nil && bytes != hs.MiB<<20 {
				err = fmt.Errorf("%s has seen %d bytes, want %d", h.ID(), bytes, hs.MiB<<20)
			}
			return err
		})
	}
	return group.Wait()
}

// replays returns how often the code has run from its beginning, apart from the starts.
func (hs *hoarders) replays(b *testing.B) int {
	info, err := os.Stat(hs.Runs)
	if err != nil {
		b.Fatal(err)
	}
	return int(info.Size()) - len(hs.all)
}

// An execution outgrows a node of 256 MiB. It is parked, the node stays within its limit and serves others, and the
// instance goes on when the node has more memory.
func TestExecutionThatOutgrowsItsNode(t *testing.T) {
	dose.ProofOnly(t, "starts a process")
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c, err := testcluster.Start(ctx, testcluster.Config{Dir: t.ArtifactDir(), Nodes: 1, Partitions: 1, Role: roleNode})
	must(err)
	defer c.Close()
	must(c.Ready(ctx))
	api, err := client.Dial(c.APIAddrs())
	must(err)
	defer api.Close()
	node := c.Nodes[0]
	restart := func(limit string) {
		must(node.Kill())
		node.SetEnv("GOMEMLIMIT=" + limit)
		must(node.Start(ctx))
		must(c.Ready(ctx))
	}
	const sizeMiB = 200
	h, err := client.Run(ctx, api, hoarder, hoard{MiB: sizeMiB, Keep: true, Runs: filepath.Join(t.TempDir(), "runs")})
	must(err)
	must(awaitsEvent(ctx, h))

	restart("256MiB")
	must(client.Raise(ctx, api, h.ID(), goOn, reprise.None{}))
	for in, err := range h.Watch(ctx) {
		must(err)
		if in.Parked != "" {
			if in.Causes[0].State != history.MemoryTooSmall {
				t.Fatalf("it waits for %v", in.Causes)
			}
			break
		}
	}
	now, err := api.Overview(ctx)
	must(err)
	if len(now.Troubles) != 1 || now.Troubles[0].Title != "orchestrations need a node or worker with more memory" || now.Troubles[0].Example != h.ID() {
		t.Errorf("troubles: %+v", now.Troubles)
	}
	_, err = client.Execute(ctx, api, neighbour, newValue(1))
	must(err)
	info, _ := debug.ReadBuildInfo()
	racing := slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) // that multiplies the memory
	if u, err := node.Usage(); err == nil && !racing && u.PeakRSSBytes > 256<<20 {            // other systems than Linux do not tell
		t.Errorf("the node had %d MiB", u.PeakRSSBytes>>20)
	}

	restart("4GiB")
	if bytes, err := h.Result(ctx); err != nil || bytes != sizeMiB<<20 {
		t.Errorf("the result is %d, %v", bytes, err)
	}
}

// BenchmarkBadDayReplays restarts nodes of 512 MiB on which 20 instances wait with histories of 24 MiB. Then each
// gets an event. Their code keeps all results.
func BenchmarkBadDayReplays(b *testing.B) {
	const limit = 512 << 20
	instances := 20
	if testing.Short() {
		instances = 4
	}
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	c, api := startCluster(b, func(c *testcluster.Config) { c.Env = []string{fmt.Sprint("GOMEMLIMIT=", limit)} })
	hs := startHoarders(ctx, b, api, instances, 2, hoard{MiB: 24, Keep: true})
	for _, n := range c.Nodes {
		if err := n.Kill(); err != nil {
			b.Fatal(err)
		}
	}
	var group errgroup.Group
	for _, n := range c.Nodes {
		group.Go(func() error { return n.Start(ctx) })
	}
	if err := group.Wait(); err != nil {
		b.Fatal(err)
	}
	if err := c.Balanced(ctx); err != nil {
		b.Fatal(err)
	}
	var took time.Duration
	h := beside(b, c, func() {
		began := time.Now()
		if err := hs.finish(ctx); err != nil {
			b.Error(err)
		}
		took = time.Since(began)
	})
	h.report(b)
	b.ReportMetric(took.Seconds(), "s-to-complete")
	if h.peakRSSBytes > limit {
		b.Errorf("a node had %d MiB; its limit is %d", h.peakRSSBytes>>20, limit>>20)
	}
}

// BenchmarkBadDayLongHistories lets 12 instances grow to histories of 38 MiB on one node, and counts their replays.
// Their code keeps nothing.
func BenchmarkBadDayLongHistories(b *testing.B) {
	const instances = 12
	in := hoard{MiB: 38}
	if testing.Short() {
		in.MiB = 4
	}
	for _, limit := range []string{"off", "512MiB"} {
		b.Run("limit="+limit, func(b *testing.B) {
			ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
			defer cancel()
			c, api := startCluster(b, func(c *testcluster.Config) { c.Nodes, c.Env = 1, []string{"GOMEMLIMIT=" + limit} })
			var hs *hoarders
			h := beside(b, c, func() {
				hs = startHoarders(ctx, b, api, instances, instances, in)
				if err := hs.finish(ctx); err != nil {
					b.Error(err)
				}
			})
			h.report(b)
			b.ReportMetric(float64(hs.replays(b)), "replays")
		})
	}
}

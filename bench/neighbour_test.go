package bench

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// A bad day is a benchmark in which one orchestrator or activity misbehaves. It measures the harm to
// a neighbour: a small orchestration that is started ten times a second.
var (
	neighbour      = reprise.NewOrchestrator[value, value]("bench.neighbour")
	neighboursStep = reprise.NewActivity[value, value]("bench.neighbours-step")
)

const (
	neighboursHub = history.TaskHub("neighbour")
	neighbourGap  = 100 * time.Millisecond
	// neighbourPatience is the latency of a neighbour that fails, or has not ended by then.
	neighbourPatience = 10 * time.Second
)

// badDayCode binds the code of the bad days. Each of their files adds to it in its init function.
var badDayCode []func(*reprise.Registry)

// bindAll binds the workloads, the neighbour and the code of the bad days.
func bindAll(r *reprise.Registry) {
	bind(r)
	bindLimited(r, true)
	bindSpeech(r)
	reprise.Bind(r, neighbour, func(o *reprise.Orchestration, in value) (value, error) { return neighboursStep.Call(o, in) })
	reprise.Bind(r, neighboursStep, func(_ context.Context, in value) (value, error) { return in, nil })
	for _, bindOne := range badDayCode {
		bindOne(r)
	}
}

// harm is what a situation did to its neighbours and to the nodes.
type harm struct {
	otherHub, sameHub neighbours
	peakRSSBytes      int64 // of the largest node; 0: not known
}

// neighbours are the runs of the neighbour in one task hub.
type neighbours struct {
	latencies
	failed  int
	failure error // the first one
}

func (n neighbours) String() string {
	text := fmt.Sprintf("p50 %.0f ms, p99 %.0f ms", milliseconds(n.percentile(0.5)), milliseconds(n.percentile(0.99)))
	if n.failed > 0 {
		text += fmt.Sprintf(", %d of %d failed (%v)", n.failed, len(n.latencies), n.failure)
	}
	return text
}

func (h harm) String() string {
	return fmt.Sprintf("neighbour in another task hub: %v; in the same: %v; largest node %d MiB", h.otherHub, h.sameHub, h.peakRSSBytes>>20)
}

// report adds the figures to the output of a benchmark.
func (h harm) report(b *testing.B) {
	b.ReportMetric(0, "ns/op") // has no meaning here
	b.ReportMetric(milliseconds(h.otherHub.percentile(0.99)), "neighbour-p99-ms")
	b.ReportMetric(milliseconds(h.sameHub.percentile(0.99)), "same-hub-p99-ms")
	b.ReportMetric(float64(h.peakRSSBytes>>20), "rss-MiB")
	b.Log(h)
}

// beside runs the neighbour during a situation: in a task hub of its own and in the default one, each
// with a client of its own.
func beside(b *testing.B, c *testcluster.Cluster, situation func()) harm {
	for _, n := range c.Nodes {
		_ = n.ResetPeak() // fails on other systems than Linux, where there is no peak
	}
	var h harm
	var wg sync.WaitGroup
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	for hub, into := range map[history.TaskHub]*neighbours{neighboursHub: &h.otherHub, history.DefaultTaskHub: &h.sameHub} {
		api, err := client.Dial(c.APIAddrs(), client.WithTaskHub(hub))
		if err != nil {
			b.Fatal(err)
		}
		defer api.Close()
		wg.Go(func() { *into = runNeighbours(ctx, api) })
	}
	wg.Go(func() { h.peakRSSBytes = peakRSS(ctx, c) })
	situation()
	cancel()
	wg.Wait()
	return h
}

// runNeighbours starts neighbours until ctx ends, and waits for the last ones.
func runNeighbours(ctx context.Context, api *client.Client) (all neighbours) {
	var mu sync.Mutex // guards all
	var wg sync.WaitGroup
	ticker := time.NewTicker(neighbourGap)
	defer ticker.Stop()
	for {
		began := time.Now()
		wg.Go(func() {
			one, cancel := context.WithTimeout(context.WithoutCancel(ctx), neighbourPatience)
			defer cancel()
			_, err := client.Execute(one, api, neighbour, newValue(1))
			took := time.Since(began)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				took = neighbourPatience
				if all.failed++; all.failure == nil {
					all.failure = err
				}
			}
			all.latencies = append(all.latencies, took)
		})
		select {
		case <-ticker.C:
		case <-ctx.Done():
			wg.Wait()
			return all
		}
	}
}

// peakRSS returns the most memory that a node had until ctx ended. It looks often, because a process
// that ends takes its peak with it.
func peakRSS(ctx context.Context, c *testcluster.Cluster) (peak int64) {
	ticker := time.NewTicker(neighbourGap)
	defer ticker.Stop()
	for last := false; !last; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			last = true
		}
		for _, n := range c.Nodes {
			if u, err := n.Usage(); err == nil { // otherwise it has just ended, or this is not Linux
				peak = max(peak, u.PeakRSSBytes)
			}
		}
	}
	return peak
}

// BenchmarkBadDayNone measures the neighbour on an idle cluster.
func BenchmarkBadDayNone(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	h := beside(b, c, func() { time.Sleep(length()) }) // the situation is that nothing happens
	h.report(b)
	if h.otherHub.failed+h.sameHub.failed > 0 {
		b.Errorf("neighbours failed on an idle cluster: %v", h)
	}
}

package bench

import (
	"context"
	"flag"
	"fmt"
	"runtime/debug"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	workersFlag   = flag.Bool("workers", false, "run BenchmarkWorkers")
	oneWorkerFlag = flag.Bool("oneworker", false, "BenchmarkWorkers connects one worker to the first node, instead of one to each node")
)

// BenchmarkWorkers compares workers of the Durable Task protocol with embedded Go, on one cluster.
func BenchmarkWorkers(b *testing.B) {
	if !*workersFlag {
		b.Skip("-workers is false")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // as in the nodes, which run the embedded code
	limit(b)
	c, api := startCluster(b)
	startWorkers(b, c)
	warm(b, api)
	for _, pair := range []struct {
		embedded workload
		at       []int
	}{
		{hello5, []int{1, 64}},
		{workload{name: "W3", orchestration: empty, input: newValue(0)}, []int{1, 64}},
		{workload{name: "W6", orchestration: sequence, input: newValue(*stepsFlag), steps: *stepsFlag}, []int{1}},
	} {
		for _, n := range concurrencies(b, pair.at...) {
			b.Run(fmt.Sprintf("%s/at=%d", pair.embedded.name, n), func(b *testing.B) { compare(b, c, api, pair.embedded, n) })
		}
	}
	b.Run("step", func(b *testing.B) {
		b.ReportMetric(0, "ns/op")
		for _, events := range []int{2_000, 20_000} {
			b.ReportMetric(milliseconds(stepAt(b, api, events)), fmt.Sprintf("ms-at-%d-events", events))
		}
	})
}

// startWorkers runs workers in this process until the benchmark ends.
func startWorkers(b *testing.B, c *testcluster.Cluster) {
	addresses := c.APIAddrs()
	if *oneWorkerFlag {
		addresses = addresses[:1]
	}
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	b.Cleanup(func() { cancel(); workers.Wait() })
	for _, address := range addresses {
		conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithStaticStreamWindowSize(4<<20), grpc.WithStaticConnWindowSize(4<<20)) // or gRPC sends pings to measure the link
		if err != nil {
			b.Fatal(err)
		}
		workers.Go(func() {
			defer conn.Close()
			newWorker(func(err error) { b.Errorf("worker at %s: %v", address, err) }).Run(ctx, conn)
		})
	}
}

// compare measures a workload on workers. Embedded Go runs before and after it, so that a change in the
// speed of the machine favors neither.
func compare(b *testing.B, c *testcluster.Cluster, api *client.Client, embedded workload, concurrency int) {
	w := embedded
	w.name, w.orchestration = w.name+"-workers", workerSequence
	if w.steps == 0 {
		w.orchestration = workerEmpty
	}
	before := measure(b, c, api, embedded, concurrency)
	r := measure(b, c, api, w, concurrency)
	after := measure(b, c, api, embedded, concurrency)
	r.embeddedRate = float64(before.orchestrations+after.orchestrations) / (before.elapsed + after.elapsed).Seconds()
	results = append(results, before)
	keep(b, r)
	results = append(results, after)
}

// stepAt returns the median time of a step on workers, when the history has a little more than the given
// number of events.
func stepAt(b *testing.B, api *client.Client, events int) time.Duration {
	id := history.InstanceID(fmt.Sprintf("long-%d", time.Now().UnixNano()))
	long := workload{name: "a long history", orchestration: workerLong, input: newValue(events / 2)}
	if err := long.run(b.Context(), api, client.WithID(id)); err != nil {
		b.Fatal(err)
	}
	completed := completions(b, api, id, long.input.N+timedSteps)[long.input.N:]
	var steps latencies
	for i, at := range completed[1:] {
		steps = append(steps, at.Sub(completed[i]))
	}
	return steps.percentile(0.5)
}

package bench

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

var queuedFlag = flag.Int("queued", 0, "waiting runs of BenchmarkQueued, ten for each key; 0 skips it")

// BenchmarkFreeQueue runs W1 without a queue, through one that always has a place, and through one that might refuse.
func BenchmarkFreeQueue(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	through := func(q reprise.Queue) workload {
		w := hello5
		w.name, w.once = "W1-"+q.Name(), func(ctx context.Context, c *client.Client) error {
			return hello5.run(ctx, c, client.InQueue(q, fmt.Sprint("key-", rand.N(100))))
		}
		return w
	}
	for _, n := range concurrencies(b, 1, 64, 512) {
		b.Run(fmt.Sprintf("at=%d", n), func(b *testing.B) {
			rate := func(w workload) float64 {
				r := measure(b, c, api, w, n)
				return float64(r.orchestrations) / r.elapsed.Seconds()
			}
			plain, places := rate(hello5), reprise.PerKey(2*n) // so that no start waits for a release
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(plain, "W1/s")
			b.ReportMetric(rate(through(reprise.NewQueue("waits", places)))/plain, "of-W1")
			b.ReportMetric(rate(through(reprise.NewQueue("refuses", places, reprise.RefuseWhenFull())))/plain, "of-W1-may-refuse")
		})
	}
}

// BenchmarkQueued measures the memory of many runs that wait in a queue, and the time of one more start.
func BenchmarkQueued(b *testing.B) {
	if *queuedFlag == 0 {
		b.Skip("-queued is 0")
	}
	c, api := startCluster(b)
	// With MaxWaiting, a start returns only when the owner of the queue has answered.
	full := reprise.NewQueue("full", reprise.InAll(1), reprise.MaxWaiting(*queuedFlag+1000))
	started := 0
	start := func(runs, concurrency int) latencies {
		took := make(latencies, runs)
		err := each(runs, concurrency, func(i int) error {
			began := time.Now()
			_, err := client.Run(b.Context(), api, listener, newValue(1), client.InQueue(full, fmt.Sprint("key-", (started+i)/10)))
			took[i] = time.Since(began)
			return err
		})
		if err != nil {
			b.Fatal(err)
		}
		started += runs
		return took
	}
	few, before := start(100, 1), rest(b, c)
	start(*queuedFlag, 128)
	// Leaders list each instance by what it waits for, when it has stood still for a while.
	if err := wait(b.Context(), 2*partition.SettledAfter); err != nil {
		b.Fatal(err)
	}
	after := rest(b, c)
	many := start(100, 1)
	d, err := api.Queues().Get(b.Context(), history.QueueQuery{Queue: full.Name(), Max: 1})
	if err != nil || d.Holding != 1 || d.Waiting != int64(started-1) {
		b.Fatalf("of %d runs, %d have a place and %d wait: %v", started, d.Holding, d.Waiting, err)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(d.Keys), "keys")
	b.ReportMetric(float64(before.rss)/1e6, "rss-MB-without")
	b.ReportMetric(float64(after.rss)/1e6, "rss-MB")
	b.ReportMetric(100*after.cpu, "%-of-a-core")
	b.ReportMetric(milliseconds(few.percentile(0.5)), "start-p50-ms-without")
	b.ReportMetric(milliseconds(many.percentile(0.5)), "start-p50-ms")
}

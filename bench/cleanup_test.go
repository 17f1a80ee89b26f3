package bench

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var (
	purgedFlag   = flag.Int("purged", 0, "ended orchestrations that BenchmarkPurge purges under load; 0 skips it")
	retainedFlag = flag.Duration("retained", 0, "how long BenchmarkRetention runs; 0 skips it")
)

// BenchmarkPurge purges many ended orchestrations while W1 runs at half of the capacity. It tells how much
// longer W1 takes meanwhile. Then it purges the orchestrations of W1, too, and tells how much smaller the
// state is on the disks.
func BenchmarkPurge(b *testing.B) {
	if *purgedFlag == 0 {
		b.Skip("-purged is 0")
	}
	c, api := startCluster(b)
	half := capacity(b, api, hello5) / 2
	if _, err := startAll(b.Context(), api, empty, newValue(0), *purgedFlag, 256, "old"); err != nil {
		b.Fatal(err)
	}
	before := loaded(b, api, half, "before", func(ctx context.Context) error { return wait(ctx, length()) })
	began := time.Now()
	during := loaded(b, api, half, "during", func(ctx context.Context) error {
		return purge(ctx, api, client.Filter{IDPrefix: "old-"}, *purgedFlag)
	})
	took := time.Since(began)
	after := loaded(b, api, half, "after", func(ctx context.Context) error { return wait(ctx, length()) })

	full := disk(b, c, "state")
	left, err := api.Count(b.Context(), client.Filter{})
	if err != nil {
		b.Fatal(err)
	}
	if err := purge(b.Context(), api, client.Filter{}, int(left)); err != nil {
		b.Fatal(err)
	}

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(half, "W1/s")
	b.ReportMetric(float64(*purgedFlag)/took.Seconds(), "purged/s")
	b.ReportMetric(milliseconds(before.percentile(0.99)), "p99-ms-before")
	b.ReportMetric(milliseconds(during.percentile(0.99)), "p99-ms-during")
	b.ReportMetric(milliseconds(after.percentile(0.99)), "p99-ms-after")
	b.ReportMetric(float64(full)/1e6, "state-MB-before")
	b.ReportMetric(float64(disk(b, c, "state"))/1e6, "state-MB-after")
}

// purge purges all that fit a filter, and waits until that is done.
func purge(ctx context.Context, api *client.Client, f client.Filter, want int) error {
	id, matched, err := api.StartJob(ctx, f, client.Change{Action: "purge"}, client.Exactly(want))
	if err != nil {
		return fmt.Errorf("purge %d of %d: %w", want, matched, err)
	}
	for {
		job, err := api.Job(ctx, id)
		switch {
		case err != nil:
			return err
		case job.Status.Ended() && job.Done != int64(want):
			return fmt.Errorf("%d were purged of %d: %s %v", job.Done, want, job.Error, job.Failures)
		case job.Status.Ended():
			return nil
		}
		if err := wait(ctx, time.Second/10); err != nil {
			return err
		}
	}
}

// BenchmarkRetention runs W3 at half of the capacity, in a task hub that soon purges what has ended. It
// reports disk and memory after each tenth. The state and the memory must stay as they were after the first
// ones, and logs below their limit.
func BenchmarkRetention(b *testing.B) {
	if *retainedFlag == 0 {
		b.Skip("-retained is 0")
	}
	c, api := startCluster(b)
	// A twentieth: the first tenth ends with as many orchestrations as there will ever be.
	settings := history.HubSettings{Retain: history.Retention{Completed: *retainedFlag / 20}}
	if err := api.SetTaskHub(b.Context(), history.DefaultTaskHub, &settings); err != nil {
		b.Fatal(err)
	}
	w := workload{name: "W3", orchestration: empty, input: newValue(0)}
	half := capacity(b, api, w) / 2
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(half, "W3/s")
	for tenth := range 10 {
		for _, n := range c.Nodes {
			_ = n.ResetPeak() // fails on other systems than Linux, where the usage is unknown
		}
		ctx, cancel := context.WithTimeout(b.Context(), *retainedFlag/10)
		runs, late := w.openLoop(ctx, api, half, 4096, time.Minute, fmt.Sprint("tenth-", tenth))
		cancel()
		if late > 0 {
			b.Errorf("%d orchestrations were not started, because too many were under way", late)
		}
		var all latencies
		for _, d := range runs {
			if d.err != nil {
				b.Fatal(d.err)
			}
			all = append(all, d.ended.Sub(d.began))
		}
		stored, err := api.Count(b.Context(), client.Filter{})
		if err != nil {
			b.Fatal(err)
		}
		var rss int64
		for _, n := range c.Nodes {
			u, err := n.Usage()
			if err != nil {
				b.Skip(err) // other systems than Linux do not tell the usage
			}
			rss = max(rss, u.PeakRSSBytes)
		}
		state, log := disk(b, c, "state"), disk(b, c, "log")
		b.Logf("after %d/10: %d instances, %d MB of state and %d MB of logs on disk, %d MB of memory, p99 %.0f ms",
			tenth+1, stored, state/1e6, log/1e6, rss/1e6, milliseconds(all.percentile(0.99)))
		if tenth == 1 || tenth == 9 {
			at := fmt.Sprintf("-%d0%%", tenth+1)
			b.ReportMetric(float64(state)/1e6, "state-MB"+at)
			b.ReportMetric(float64(log)/1e6, "log-MB"+at)
			b.ReportMetric(float64(rss)/1e6, "rss-MB"+at)
		}
	}
}

// capacity returns how many orchestrations of a workload end a second, with 64 at a time.
func capacity(b *testing.B, api *client.Client, w workload) float64 {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), length())
	defer cancel()
	all, elapsed, err := w.closedLoop(ctx, api, 64)
	if err != nil {
		b.Fatal(err)
	}
	return float64(len(all)) / elapsed.Seconds()
}

// disk returns the bytes in a store of all nodes: the state or the log.
func disk(b *testing.B, c *testcluster.Cluster, store string) (sum int64) {
	b.Helper()
	for _, n := range c.Nodes {
		bytes, err := diskBytes(filepath.Join(n.Dir(), "raft", store))
		if err != nil {
			b.Fatal(err)
		}
		sum += bytes
	}
	return sum
}

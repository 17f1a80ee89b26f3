package bench

import (
	"bufio"
	"context"
	"flag"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var consoleFlag = flag.Int("console", 0, "rounds of BenchmarkConsole; 0 skips it")

// openViews are the ten pages of BenchmarkConsole.
var openViews = []string{
	"", "", "instances", "instances?status=running", "instance?id=waiting-1", "instance?id=waiting-2&view=history", "entities", "code", "schedules", "cluster",
}

// BenchmarkConsole measures what ten open pages cost: at rest, and for W1 at half of the capacity. Each round
// runs once without them and once with them.
func BenchmarkConsole(b *testing.B) {
	if *consoleFlag == 0 {
		b.Skip("-console is 0")
	}
	c, api := startCluster(b, func(c *testcluster.Config) { c.Console = true })
	if _, err := startAll(b.Context(), api, listener, newValue(1), 1000, 64, "waiting"); err != nil {
		b.Fatal(err)
	}
	if err := wait(b.Context(), 30*time.Second); err != nil { // until they are indexed as standing still
		b.Fatal(err)
	}
	rest := func() float64 { return coresInMinute(b, c, func() error { return nil }) }
	without := rest()
	whileOpen(b, c, func() { b.ReportMetric(100*(rest()-without), "%core-at-rest") })

	half := capacity(b, api, hello5) / 2
	var closed, open latencies
	var fresh, stale int64
	load := func(name string) latencies {
		return loaded(b, api, half, name, func(ctx context.Context) error { return wait(ctx, length()) })
	}
	for round := range *consoleFlag {
		closed = append(closed, load("closed"+strings.Repeat("+", round))...)
		f, s := whileOpen(b, c, func() { open = append(open, load("open"+strings.Repeat("+", round))...) })
		fresh, stale = fresh+f, stale+s
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(half, "W1/s")
	b.ReportMetric(milliseconds(closed.percentile(0.99)), "p99-ms-closed")
	b.ReportMetric(milliseconds(open.percentile(0.99)), "p99-ms-open")
	b.ReportMetric(float64(fresh), "updates")
	b.ReportMetric(float64(stale), "updates-refused")
}

// whileOpen follows the pages as browsers would, and counts their updates.
func whileOpen(b *testing.B, c *testcluster.Cluster, do func()) (fresh, stale int64) {
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	var readers sync.WaitGroup
	var all, refused atomic.Int64
	for i, view := range openViews {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, c.Nodes[i%len(c.Nodes)].ConsoleURL()+view, nil)
		if err != nil {
			b.Fatal(err)
		}
		req.Header.Set("Accept", "text/event-stream")
		answer, err := http.DefaultClient.Do(req)
		if err != nil {
			b.Fatal(err)
		}
		readers.Go(func() {
			defer answer.Body.Close()
			lines := bufio.NewScanner(answer.Body)
			for lines.Buffer(nil, 16<<20); lines.Scan(); lines.Scan() { // each second line is empty
				if all.Add(1); strings.HasPrefix(lines.Text(), `data: {"stale"`) {
					refused.Add(1)
				}
			}
			if ctx.Err() == nil {
				b.Errorf("the page %q is no longer live: %v", view, lines.Err())
			}
		})
	}
	do()
	cancel()
	readers.Wait()
	return all.Load() - refused.Load(), refused.Load()
}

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
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var listedFlag = flag.Int("listed", 5000, "orchestrations of BenchmarkList")

// pages is how many pages BenchmarkList reads for each filter.
const pages = 500

// customers is how many there are. Each has 50 orders, spread over the whole history.
func customers() int { return max(*listedFlag/50, 1) }

// BenchmarkList measures a page of 50 out of many orchestrations: the newest, the 100 that failed, and
// those with one name and status, of one customer, of one parent, and in a range of a tag, which has no index.
// Then it kills a node, and later restarts all nodes. Each time it measures
// again, from the first answer on.
func BenchmarkList(b *testing.B) {
	c, api := startCluster(b)
	ctx := b.Context()
	failed, err := startAll(ctx, api, exploding, reprise.None{}, min(100, *listedFlag), 16, "failed")
	if err != nil {
		b.Fatal(err)
	}
	if _, err := startAll(ctx, api, listener, newValue(1), *listedFlag/100, 128, "waiting"); err != nil {
		b.Fatal(err)
	}
	if _, err := startAll(ctx, api, family, newValue(50), 1, 1, "parent"); err != nil {
		b.Fatal(err)
	}
	err = each(*listedFlag, 256, func(i int) error {
		tags := map[string]string{"customer": fmt.Sprint(i % customers()), "app": "shop", "total": fmt.Sprint(i % 10)}
		_, err := client.Run(ctx, api, empty, newValue(0), client.WithID(history.InstanceID(fmt.Sprint("done-", i))), client.WithTags(tags))
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	for _, h := range failed {
		if _, err := api.Wait(ctx, h.ID()); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(0, "ns/op")
	listPages(ctx, b, c, api, "-compacting") // the stores still work off the load
	listPages(ctx, b, c, api, "")
	if victim, _ := c.Busiest(ctx); victim == nil {
		b.Fatal("nobody leads")
	} else if err := victim.Kill(); err != nil {
		b.Fatal(err)
	}
	if _, err := api.ListPage(ctx, client.Filter{}, client.WithPageSize(1)); err != nil { // the leaders are there
		b.Fatal(err)
	}
	listPages(ctx, b, c, api, "-takeover")
	for _, n := range c.Nodes {
		if n.Running() {
			if err := n.Stop(); err != nil {
				b.Fatal(err)
			}
		}
	}
	for _, n := range c.Nodes {
		if err := n.Start(ctx); err != nil {
			b.Fatal(err)
		}
	}
	if _, err := api.ListPage(ctx, client.Filter{}, client.WithPageSize(1)); err != nil {
		b.Fatal(err)
	}
	listPages(ctx, b, c, api, "-restart")
}

// listPages reads pages and reports how long they take.
func listPages(ctx context.Context, b *testing.B, c *testcluster.Cluster, api *client.Client, when string) {
	defer profileNodes(b, c, "list"+when)()
	for _, f := range []struct {
		name   string
		filter client.Filter
	}{
		{"newest", client.Filter{}},
		{"failed", client.Filter{Status: []history.Status{history.Failed}}},
		{"name", client.Filter{Status: []history.Status{history.Completed}, Name: empty.Name()}},
		{"tag", client.Filter{Tags: map[string]string{}}},
		{"tags", client.Filter{Tags: map[string]string{"app": "shop"}, Name: empty.Name()}},
		{"parent", client.Filter{Parent: "parent-0"}},
		{"range", client.Filter{Where: []client.TagCondition{client.TagAtLeast("total", 9)}}},
	} {
		var took latencies
		for range pages {
			if f.filter.Tags != nil { // another one each time, so that the cache does not have the page
				f.filter.Tags["customer"] = fmt.Sprint(rand.IntN(customers()))
			}
			began := time.Now()
			page, err := api.ListPage(ctx, f.filter, client.WithPageSize(50))
			if err != nil || len(page.Instances) < min(50, *listedFlag/10) {
				b.Fatalf("%s: %d instances, %v", f.name, len(page.Instances), err)
			}
			took = append(took, time.Since(began))
		}
		for _, p := range []float64{0.5, 0.99} {
			b.ReportMetric(milliseconds(took.percentile(p)), fmt.Sprintf("p%.0f-ms-%s%s", p*100, f.name, when))
		}
	}
	began := time.Now()
	if _, err := api.CountBy(ctx, client.Filter{}, client.ByStatus); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(milliseconds(time.Since(began)), "count-ms"+when)
}

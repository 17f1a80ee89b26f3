package bench

import (
	"context"
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
	"github.com/reprise-run/reprise/schedule"
)

var schedulesFlag = flag.Int("schedules", 0, "schedules of BenchmarkSchedules, each with a run a minute; 0 skips it")

// BenchmarkSchedules measures what it costs that many schedules fire every minute. Before that, a client
// starts as many of the same orchestrations at the same moments. The difference is what the schedules cost.
func BenchmarkSchedules(b *testing.B) {
	if *schedulesFlag == 0 {
		b.Skip("-schedules is 0")
	}
	c, api := startCluster(b)
	ways := []struct {
		name   string
		jitter time.Duration
		plain  float64 // cores if a client starts the orchestrations
	}{{name: "together"}, {name: "spread", jitter: time.Minute}}
	for i, w := range ways {
		ways[i].plain = coresInMinute(b, c, func() error { return startWithin(b.Context(), api, w.jitter, w.name) })
	}
	target, err := client.ScheduledStart(api, empty, newValue(0))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(0, "ns/op")
	for _, w := range ways {
		err := each(*schedulesFlag, 64, func(i int) error {
			return api.Schedules().Replace(b.Context(), schedule.Spec{
				Name: fmt.Sprintf("every-minute-%d", i), Every: schedule.Duration(time.Minute), Jitter: schedule.Duration(w.jitter), Target: target,
			})
		})
		if err != nil {
			b.Fatal(err)
		}
		if err := wait(b.Context(), time.Minute); err != nil { // until each has fired
			b.Fatal(err)
		}
		before := count(b, api)
		cores := coresInMinute(b, c, func() error { return nil })
		if runs := count(b, api) - before; runs < int64(*schedulesFlag)*9/10 {
			b.Errorf("%d runs started in a minute, want about %d", runs, *schedulesFlag)
		}
		b.ReportMetric(cores, "cores-"+w.name)
		b.ReportMetric(cores-w.plain, "cores-"+w.name+"-beyond-client")
	}
}

// startWithin starts an orchestration for each schedule: an equal share in each second of the jitter.
func startWithin(ctx context.Context, api *client.Client, jitter time.Duration, prefix string) error {
	began, seconds := time.Now(), max(int(jitter/time.Second), 1)
	for s := range seconds {
		if err := wait(ctx, time.Duration(s)*time.Second-time.Since(began)); err != nil {
			return err
		}
		if _, err := startAll(ctx, api, empty, newValue(0), *schedulesFlag/seconds, 256, fmt.Sprint(prefix, s)); err != nil {
			return err
		}
	}
	return nil
}

// coresInMinute returns how many cores all nodes use on average in a minute that begins with a load.
func coresInMinute(b *testing.B, c *testcluster.Cluster, load func() error) float64 {
	b.Helper()
	_, before := usage(b, c)
	began := time.Now()
	if err := load(); err != nil {
		b.Fatal(err)
	}
	if err := wait(b.Context(), time.Minute-time.Since(began)); err != nil {
		b.Fatal(err)
	}
	_, after := usage(b, c)
	return (after - before).Seconds() / time.Since(began).Seconds()
}

func count(b *testing.B, api *client.Client) int64 {
	b.Helper()
	n, err := api.Count(b.Context(), client.Filter{})
	if err != nil {
		b.Fatal(err)
	}
	return n
}

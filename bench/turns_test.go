package bench

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// The bad days of this file have much work that is due at once, or code that is slow.
var (
	// retrier runs activities in parallel that fail once, and are tried again at the given time.
	retrier   = reprise.NewOrchestrator[time.Time, int]("bench.retrier")
	comesBack = reprise.NewActivity[value, value]("bench.comes-back")
	// dawdler has one episode that takes the given time.
	dawdler = reprise.NewOrchestrator[time.Duration, time.Duration]("bench.dawdler")
	dawdle  = reprise.NewActivity[time.Duration, time.Duration]("bench.dawdle")
)

const retriesEach = 50

func init() {
	badDayCode = append(badDayCode, func(r *reprise.Registry) {
		reprise.Bind(r, retrier, func(o *reprise.Orchestration, at time.Time) (int, error) {
			futures := make([]reprise.Future[value], retriesEach)
			for i := range futures {
				futures[i] = comesBack.Start(o, newValue(i), reprise.Retry(2, max(at.Sub(o.Now()), time.Second), reprise.Jitter(0)))
			}
			results, err := reprise.All(o, futures...)
			return len(results), err
		})
		reprise.Bind(r, comesBack, func(ctx context.Context, in value) (value, error) {
			if reprise.Attempt(ctx).Number == 1 {
				return in, errors.New("the service is down")
			}
			return in, nil
		})
		reprise.Bind(r, dawdler, func(o *reprise.Orchestration, d time.Duration) (time.Duration, error) {
			return dawdle.Call(o, d, reprise.Local())
		})
		reprise.Bind(r, dawdle, func(_ context.Context, d time.Duration) (time.Duration, error) {
			time.Sleep(d) // it stands for a slow service
			return d, nil
		})
	})
}

// BenchmarkBadDayScheduledStarts lets 12,000 starts of W1 become due at once, all in one partition.
func BenchmarkBadDayScheduledStarts(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	ids := idsOfOnePartition(sized(12_000))
	due := time.Now().Add(time.Second + time.Duration(len(ids))*time.Millisecond)
	err := each(len(ids), 256, func(i int) error {
		_, err := client.Run(b.Context(), api, sequence, newValue(5), client.WithID(ids[i]), client.WithStartAt(due))
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	drain(b, c, api, due, sequence.Name())
}

// BenchmarkBadDayRetries lets 200,000 retries become due at about the same time.
func BenchmarkBadDayRetries(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	retries := sized(200_000)
	due := time.Now().Add(time.Second + time.Duration(retries)*200*time.Microsecond)
	err := each(retries/retriesEach, 4, func(int) error {
		_, err := client.Run(b.Context(), api, retrier, due)
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	drain(b, c, api, due, retrier.Name())
}

// BenchmarkBadDayChildren starts 30,000 children at once. They come through the lanes.
func BenchmarkBadDayChildren(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	due := time.Now().Add(time.Second)
	for range sized(30) {
		if _, err := client.Run(b.Context(), api, family, newValue(1000), client.WithStartAt(due)); err != nil {
			b.Fatal(err)
		}
	}
	drain(b, c, api, due, family.Name())
}

// BenchmarkBadDaySlowEpisodes runs 3,000 episodes that take 800 ms each.
func BenchmarkBadDaySlowEpisodes(b *testing.B) {
	c, api := startCluster(b)
	warm(b, api)
	due := time.Now().Add(2 * time.Second)
	err := each(sized(3000), 64, func(int) error {
		_, err := client.Run(b.Context(), api, dawdler, 800*time.Millisecond, client.WithStartAt(due))
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	drain(b, c, api, due, dawdler.Name())
}

// sized returns n, or a tenth of it with -short.
func sized(n int) int {
	if testing.Short() {
		return n / 10
	}
	return n
}

// idsOfOnePartition returns IDs of the default task hub whose slots are neighbours.
func idsOfOnePartition(n int) (ids []history.InstanceID) {
	for i := 0; len(ids) < n; i++ {
		if id := history.InstanceID(fmt.Sprint("due-", i)); history.SlotOf(history.DefaultTaskHub, id) < 16 {
			ids = append(ids, id)
		}
	}
	return ids
}

// drain measures the neighbours from a time on, until all instances of an orchestrator have completed.
// One more neighbour sleeps on a short timer.
func drain(b *testing.B, c *testcluster.Cluster, api *client.Client, due time.Time, name string) {
	if late := time.Since(due); late > 0 {
		b.Logf("the preparation ended %v after the work was due", late)
	}
	time.Sleep(time.Until(due)) // the situation begins then
	var overslept latencies
	var took time.Duration
	defer profileNodes(b, c, name)()
	h := beside(b, c, func() {
		ctx, cancel := context.WithCancel(b.Context())
		var wg sync.WaitGroup
		wg.Go(func() { overslept = runSleepers(ctx, b, api) })
		awaitNoneOpen(b, api, name)
		took = time.Since(due)
		cancel()
		wg.Wait()
	})
	h.report(b)
	b.ReportMetric(milliseconds(overslept.percentile(0.99)), "sleeper-p99-ms")
	b.ReportMetric(took.Seconds(), "drain-s")
	if n, err := api.Count(b.Context(), client.Filter{Name: name, Status: []history.Status{history.Failed}}); err != nil || n > 0 {
		b.Errorf("%d instances failed; error: %v", n, err)
	}
}

func awaitNoneOpen(b *testing.B, api *client.Client, name string) {
	open := client.Filter{Name: name, Status: []history.Status{history.Pending, history.Running}}
	for range time.Tick(250 * time.Millisecond) {
		if n, err := api.Count(b.Context(), open); err != nil {
			b.Logf("count the open instances: %v", err)
		} else if n == 0 {
			return
		}
	}
}

// runSleepers starts orchestrations that sleep briefly until ctx ends. It returns how much longer than
// their sleep they took.
func runSleepers(ctx context.Context, b *testing.B, api *client.Client) (all latencies) {
	const sleep = 50 * time.Millisecond
	var mu sync.Mutex // guards all
	var wg sync.WaitGroup
	for tick := time.Tick(neighbourGap); ctx.Err() == nil; <-tick {
		wg.Go(func() {
			one, cancel := context.WithTimeout(b.Context(), neighbourPatience)
			defer cancel()
			began := time.Now()
			_, err := client.Execute(one, api, sleeper, nap{Sleep: sleep})
			took := time.Since(began) - sleep
			if err != nil {
				took = neighbourPatience
			}
			mu.Lock()
			defer mu.Unlock()
			all = append(all, took)
		})
	}
	wg.Wait()
	return all
}

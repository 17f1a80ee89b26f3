//go:build long

package reprisetest_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/durablehttp"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// The input of a run stands for the release that has run it. No request leaves: the limiter is held.
func TestOldWorkKeepsTheNewRates(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for _, overHTTP := range []bool{false, true} {
		bothWays(t, func(t *testing.T, start starter) {
			r, ctx := reprise.NewRegistry(), t.Context()
			succeeds(t, durablehttp.Bind(r, durablehttp.Config{AllowedHosts: []string{"127.0.0.1"}}))
			reprise.Bind(r, limitedCall, func(context.Context, int) (int, error) { return 0, nil })
			reprise.Bind(r, limitedCalls, func(o *reprise.Orchestration, rate int) (int, error) {
				l := reprise.NewLimiter("provider", reprise.AtMost(rate, time.Second))
				if overHTTP {
					_, err := durablehttp.Start(o, durablehttp.Request{URL: server.URL, Limit: durablehttp.Uses(l, ""), Total: time.Second}).Await(o)
					return 0, err
				}
				return limitedCall.Call(o, 0, reprise.Uses(l), reprise.ScheduleToClose(6*time.Second))
			})
			s := start(t, r)
			c := s.Client()
			for _, hold := range []bool{false, true} {
				_, err := c.Limiters().Change(ctx, history.LimiterChange{Limiter: "provider", Hold: hold})
				succeeds(t, err)
			}
			want := func(rate int64, id history.InstanceID, err error) {
				t.Helper()
				_, waited := c.Wait(ctx, id)
				l, read := c.Limiters().Get(ctx, history.LimiterQuery{Limiter: "provider"})
				if succeeds(t, err, waited, read); l.Rates.Calls.Amount != rate {
					t.Fatalf("after %s, the limiter has %v", id, l.Rates)
				}
			}
			_, err := client.Run(ctx, c, limitedCalls, 100, client.WithID("old"))
			want(100, "old", err)
			_, err = client.Run(ctx, c, limitedCalls, 1, client.WithID("new"))
			want(1, "new", err)
			_, err = c.ForkWith(ctx, "old", 4, forkAs("fork"))
			want(1, "fork", err)
			err = c.Rewind(ctx, "old", "")
			s.Crash()
			want(1, "old", err)
		})
	}
}

func TestUnitsPlayNoPartInAReplay(t *testing.T) {
	for _, later := range []int64{5, 1000, -1} {
		bothWays(t, func(t *testing.T, start starter) {
			var units atomic.Int64
			units.Store(100)
			r := reprise.NewRegistry()
			reprise.Bind(r, limitedCall, func(_ context.Context, n int) (int, error) { return n, nil })
			reprise.Bind(r, limitedCalls, func(o *reprise.Orchestration, sum int) (int, error) {
				//reprisevet:ignore it stands for a new release
				l := reprise.NewLimiter("provider", reprise.Units(units.Load(), time.Second))
				for _, cost := range []int{500, 50} {
					if n, err := limitedCall.Call(o, cost, reprise.Uses(l), reprise.Cost(int64(cost))); err == nil {
						sum += n
					}
				}
				return sum, o.Sleep(5 * time.Second)
			})
			s := start(t, r)
			run, err := client.Run(t.Context(), s.Client(), limitedCalls, 0)
			succeeds(t, err)
			time.Sleep(2 * time.Second) // simulated; the calls end
			units.Store(later)
			s.killCode()
			if sum, err := run.Result(t.Context()); sum != 50 || err != nil {
				t.Errorf("with %d units: %d, %v", later, sum, err)
			}
		})
	}
}

func TestOverviewShowsPausesAndHoldsThatWorkWaitsFor(t *testing.T) {
	for title, key := range map[string]*string{`queue "q" is paused`: nil, `queue "q" has a paused key`: new("")} {
		synctest.Test(t, func(t *testing.T) {
			ctx, c := t.Context(), reprisetest.Start(t, new(limitedProvider).registry(), reprisetest.Nodes(3)).Client()
			run := func(opts ...client.StartOption) {
				_, err := client.Run(ctx, c, limitedCalls, 1, opts...)
				succeeds(t, err)
			}
			hold := func(on bool) {
				_, err := c.Limiters().Change(ctx, history.LimiterChange{Limiter: "provider", Key: key, Hold: on, Open: !on})
				_, other := c.Queues().Change(ctx, history.QueueChange{Queue: "q", Key: key, Paused: &on})
				succeeds(t, err, other)
			}
			want := func(want ...string) {
				t.Helper()
				time.Sleep(5 * time.Second) // simulated; runs reach their waits
				o, err := c.Overview(ctx)
				var got []string
				for _, trouble := range o.Troubles {
					got = append(got, fmt.Sprint(trouble.Count, " ", trouble.Title))
				}
				if !slices.Equal(got, want) || err != nil {
					t.Fatalf("got %q, %v; want %q", got, err, want)
				}
			}
			queued := client.InQueue(reprise.NewQueue("q", reprise.InAll(1)), "")
			run(queued)
			want()
			hold(true)
			want()
			run(queued)
			run()
			want(`1 limiter "provider" is held, and activity "limited" waits`, "1 "+title)
			hold(false)
			want()
		})
	}
}

// The input of a run stands for the release that runs it.
func TestOldReleaseRaisesRatesOnlyAfterARollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ctx := reprise.NewRegistry(), t.Context()
		reprise.Bind(r, limitedCall, func(context.Context, int) (int, error) { return 0, nil })
		reprise.Bind(r, limitedCalls, func(o *reprise.Orchestration, rate int) (int, error) {
			return limitedCall.Call(o, 0, reprise.Uses(reprise.NewLimiter("provider", reprise.AtMost(rate, time.Second))))
		})
		n := reprisetest.Start(t, r)
		for i, step := range []struct{ seconds, declared, want int }{
			{1, 100, 100}, {1, 2, 2}, {1, 100, 2}, {1, 1, 1}, {1, 2, 1}, // three releases run
			{30, 1, 1}, {35, 100, 1}, {30, 100, 100}, // only the first one is left
			{1, 500, 500}, {1, 100, 100}, {1, 500, 500}, // lower rates come back at once
			{61, 500, 500}, {1, 100, 100}, {1, 500, 100}, // a release takes the raise back
		} {
			if i == 2 {
				n.Crash()
			}
			time.Sleep(time.Duration(step.seconds) * time.Second) // simulated
			if i > 0 {                                            // what operators change plays no part
				_, err := n.Client().Limiters().Change(ctx, history.LimiterChange{Limiter: "provider", Key: new("other"), Hold: true})
				succeeds(t, err)
			}
			run, err := client.Run(ctx, n.Client(), limitedCalls, step.declared)
			succeeds(t, err)
			_, err = run.Result(ctx)
			l, read := n.Client().Limiters().Get(ctx, history.LimiterQuery{Limiter: "provider"})
			if succeeds(t, err, read); l.Rates.Calls.Amount != int64(step.want) {
				t.Fatalf("step %d: the limiter has %v, want %d", i, l.Rates, step.want)
			}
		}
	})
}

//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

func everyNth(n, count int) map[int]bool {
	set := map[int]bool{}
	for i := 0; i < count; i += n {
		set[i] = true
	}
	return set
}

// Many more items are in trouble than the limit has slots. None of them ever fails.
func TestItemsInTroubleStallNoOthers(t *testing.T) {
	for name, each := range map[string]reprise.ItemStep[int]{"default": scanOne, "forever": scanWith(reprise.RetryForever(time.Second))} {
		for _, byOperator := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					s := (&scanning{count: 600, limit: 4, each: each, broken: everyNth(20, 600), trouble: true}).start(t, start, reprisetest.Patience(time.Hour))
					time.Sleep(5 * time.Minute)
					all, err := s.c.Batches(t.Context(), "all")
					mustSucceed(t, err)
					if b := all[0]; s.doneSoFar() != 570 || b.Done != 570 || b.Failed != 0 || b.Running+b.Retrying+b.SetAside != 30 || b.SetAside < 26 || b.Rate != 0 {
						t.Fatalf("%d items are done, and the progress is %+v", s.doneSoFar(), b)
					}
					if s.mend(); byOperator {
						_, err := s.c.RetryBatch(t.Context(), "all", "")
						mustSucceed(t, err)
						time.Sleep(10 * time.Second)
						if s.doneSoFar() != 600 {
							t.Errorf("%d items are done after the retry", s.doneSoFar())
						}
					}
					s.wantReport(600, 0)
					s.wantEachOnce(true)
					if toCheck := s.runs(client.Filter{WaitsFor: "check"}); len(toCheck) > 0 {
						t.Errorf("%d runs have steps to check", len(toCheck))
					}
				})
			})
		}
	}
}

func TestBatchWaitsOutAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := (&scanning{count: 3000, limit: 100, broken: everyNth(1, 3000), trouble: true}).start(t, startInNode, reprisetest.Patience(time.Hour))
		time.Sleep(10 * time.Minute)
		s.mu.Lock()
		tried := len(s.keys)
		s.mu.Unlock()
		if _, p := s.batch(); tried > 1500 || p.Failed > 0 {
			t.Errorf("%d items were tried, and the progress is %+v", tried, p)
		}
		s.mend()
		s.wantReport(3000, 0)
		s.wantEachOnce(true)
	})
}

// A release gives the items more time, and lowers the rate of their limiter. The retry follows it in both.
func TestBatchRetryFollowsTheRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		release := func(timeout time.Duration, rate int) *reprise.Registry {
			s, r := &scanning{count: 60}, reprise.NewRegistry()
			each := reprise.NewActivity[int, reprise.None]("each", reprise.Retry(1, 0), reprise.Timeout(timeout),
				reprise.Uses(reprise.NewLimiter("scans", reprise.AtMost(rate, time.Minute))))
			reprise.Bind(r, listScans, func(_ context.Context, from int) (reprise.Page[int, int], error) { return s.page(from), nil })
			reprise.Bind(r, each, reprise.NoOutput(func(ctx context.Context, _ int) error {
				calls.Add(1)
				time.Sleep(2 * time.Second)
				return ctx.Err()
			}))
			reprise.Bind(r, scanAll, func(o *reprise.Orchestration, _ reprise.None) (reprise.BatchReport, error) {
				return reprise.Batch(o, listScans, each, 20, reprise.Tolerate(59))
			})
			return r
		}
		first := release(time.Second, 600)
		site := &site{Node: reprisetest.Start(t, first, reprisetest.Plain()), host: "w1"}
		kill := site.runWorker(t, first)
		c := site.Client()
		if _, err := client.Execute(t.Context(), c, scanAll, reprise.None{}, client.WithID("all")); err == nil {
			t.Fatal("the items had enough time")
		}
		kill()
		time.Sleep(time.Hour)
		site.program = "v2"
		site.runWorker(t, release(time.Minute, 5))
		_, err := client.Execute(t.Context(), c, reprise.NewActivity[int, reprise.None]("each").Job(), 0)
		mustSucceed(t, err)

		time.Sleep(time.Hour)
		calls.Store(0)
		_, err = c.RetryBatch(t.Context(), "all", "")
		mustSucceed(t, err)
		time.Sleep(55 * time.Second)
		if n := calls.Load(); n == 0 || n > 5 {
			t.Errorf("%d calls in a minute, with the rate 5", n)
		}
		if report, err := client.Attach(c, scanAll, "all").Result(t.Context()); err != nil || report.Done != 60 {
			t.Errorf("the batch has ended with %+v, %v", report, err)
		}
	})
}

// One item recovers behind two that never do. It resumes from its progress. The outcome of one
// that is refused in the end stays unknown.
func TestItemsThatAreSetAsideTakeTurns(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		const recovers, refused = 2, 3
		var attempts [4]atomic.Int32
		var resumedAt atomic.Int32
		r, s := reprise.NewRegistry(), &scanning{count: 300, t: t}
		reprise.Bind(r, listScans, func(_ context.Context, from int) (reprise.Page[int, int], error) { return s.page(from), nil })
		reprise.Bind(r, scanOne, reprise.NoOutput(func(ctx context.Context, item int) error {
			if item > refused {
				time.Sleep(time.Second)
				return nil
			}
			at, err := reprise.Progress[int32](ctx)
			switch n := attempts[item].Add(1); {
			case item == recovers && n > 4:
				resumedAt.Store(at)
				return err
			case item == refused && n > 3:
				return reprise.NewError("torn", "it is torn")
			}
			return errors.Join(errors.New("the connection was reset"), err, reprise.Heartbeat(ctx, at+1))
		}))
		reprise.Bind(r, scanAll, func(o *reprise.Orchestration, _ reprise.None) (reprise.BatchReport, error) {
			return reprise.Batch(o, listScans, scanOne, 2, reprise.Tolerate(1))
		})
		s.c = start(t, r, reprisetest.Patience(time.Hour)).Client()
		_, err := client.Run(t.Context(), s.c, scanAll, reprise.None{}, client.WithID("all"))
		mustSucceed(t, err)
		time.Sleep(10 * time.Minute)
		if _, p := s.batch(); p.Done != 297 || p.Failed != 1 || resumedAt.Load() != 4 {
			t.Errorf("the progress is %+v, and the item has resumed at %d", p, resumedAt.Load())
		}
		toCheck := 0
		for _, in := range s.runs(client.Filter{WaitsFor: "check"}) {
			toCheck += len(in.ToCheck)
		}
		if toCheck != 3 {
			t.Errorf("%d steps are to check; want those of the three items that are not done", toCheck)
		}
	})
}

func TestRetentionKeepsItemsThatAreSetAside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scanning{count: 200, limit: 2, each: scanWith(reprise.NoEffect()), broken: setOf(1), trouble: true}
		s.takes = func(int) time.Duration { return 2 * time.Second }
		s.start(t, startInNode)
		mustSucceed(t, s.c.SetTaskHub(t.Context(), "default", &history.HubSettings{Retain: history.Retention{Failed: 10 * time.Second}}))
		time.Sleep(time.Minute)
		s.mend()
		s.wantReport(200, 0)
	})
}

//go:build long

package reprisetest_test

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	sizedStep  = reprise.NewActivity[int64, int]("step")
	sizedChild = reprise.NewOrchestrator[int, int]("child")
	sizedEvent = reprise.NewEvent[int]("event")
)

// rewindAll runs code behind a first step, and rewinds it to that step. It returns the bytes that are allocated from then
// until the run has completed again. No later step may run twice.
func rewindAll(t *testing.T, code func(*reprise.Orchestration) error, decisions ...history.Decision) (bytes uint64) {
	synctest.Test(t, func(t *testing.T) {
		var steps atomic.Int64
		first, long := reprise.NewActivity[int, int]("first"), reprise.NewOrchestrator[int, int]("long")
		r := reprise.NewRegistry()
		reprise.Bind(r, first, func(context.Context, int) (int, error) { return int(steps.Load()), nil })
		reprise.Bind(r, sizedStep, func(context.Context, int64) (int, error) { return int(steps.Add(1)), nil })
		reprise.Bind(r, sizedChild, func(o *reprise.Orchestration, i int) (int, error) { return sizedStep.Call(o, int64(i)) })
		reprise.Bind(r, long, func(o *reprise.Orchestration, _ int) (int, error) {
			seen, err := first.Call(o, 0)
			if err != nil {
				return 0, err
			}
			return seen, code(o)
		})
		c, ctx := reprisetest.Start(t, r, reprisetest.Keep()).Client(), t.Context()
		run, err := client.Run(ctx, c, long, 0, client.WithID("long"))
		if err == nil {
			_, err = run.Result(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		ran := steps.Load()
		if err := c.RewindWith(ctx, "long", client.RewindOptions{Guard: &history.Guard{From: "first", Decisions: decisions}}); err != nil {
			t.Fatal(err)
		}
		in, err := c.Wait(ctx, "long")
		if err != nil || in.Status != history.Completed || string(in.Output) == "0" || steps.Load() != ran {
			t.Fatalf("it is %s with %s after %d steps, want a new result after %d: %v", in.Status, in.Output, steps.Load(), ran, err)
		}
		runtime.ReadMemStats(&after)
		bytes = after.TotalAlloc - before.TotalAlloc
	})
	return bytes
}

// Four times the steps would take sixteen times the work if each looked at all others.
func TestWorkOfARewindGrowsWithItsHistory(t *testing.T) {
	for name, c := range map[string]struct {
		limit     reprise.Limit
		start     func(*reprise.Orchestration, int) reprise.Future[int]
		decisions []history.Decision
	}{
		"in a row": {1, func(o *reprise.Orchestration, i int) reprise.Future[int] { return sizedStep.Start(o, int64(i)) }, nil},
		"wide":     {10_000, func(o *reprise.Orchestration, i int) reprise.Future[int] { return sizedStep.Start(o, int64(i)) }, nil},
		"children": {20, func(o *reprise.Orchestration, i int) reprise.Future[int] { return sizedChild.Start(o, i) }, []history.Decision{{Choice: history.Deliver, Step: "child"}}},
		"messages": {1, func(o *reprise.Orchestration, i int) reprise.Future[int] {
			if err := sizedEvent.Send(o, o.InstanceID(), i); err != nil {
				panic(err)
			}
			if _, err := sizedEvent.Await(o); err != nil {
				panic(err)
			}
			return sizedStep.Start(o, int64(i))
		}, []history.Decision{{Choice: history.Deliver, Step: "event"}}},
	} {
		t.Run(name, func(t *testing.T) {
			work := func(n int) uint64 {
				return rewindAll(t, func(o *reprise.Orchestration) error {
					items := make([]int, n)
					for i := range items {
						items[i] = i
					}
					_, err := reprise.Map(o, items, c.limit, c.start)
					return err
				}, c.decisions...)
			}
			if few, many := work(125), work(500); many > 6*few {
				t.Errorf("125 steps take %d bytes, and 500 take %d", few, many)
			}
		})
	}
}

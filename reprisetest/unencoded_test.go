//go:build long

package reprisetest_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/encryption"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/worker"
)

func TestAResultThatCannotBeEncodedIsNotRepeated(t *testing.T) {
	for _, options := range [][]reprise.ActivityOption{nil, {reprise.Retry(3, time.Second)}, {reprise.AtMostOnce()}, {reprise.Local()}, {reprise.Local(), reprise.Retry(3, time.Second)}} {
		synctest.Test(t, func(t *testing.T) {
			var calls atomic.Int32
			r, rate, order := reprise.NewRegistry(), reprise.NewActivity[int, float64]("rate", options...), reprise.NewOrchestrator[int, float64]("order")
			reprise.Bind(r, rate, func(context.Context, int) (float64, error) { calls.Add(1); return math.NaN(), nil })
			reprise.Bind(r, order, func(o *reprise.Orchestration, n int) (float64, error) { return rate.Call(o, n) })
			s := mayPark(startInWorker)(t, r)
			ctx, c := t.Context(), s.Client()
			run, err := client.Run(ctx, c, order, 1)
			succeeds(t, err)
			time.Sleep(time.Minute)

			next, stop := context.WithTimeout(ctx, time.Minute)
			defer stop()
			succeeds(t, worker.Run(next, c, r, worker.WithName("w2"), worker.WithProgram("next")))
			answer, err := c.Why(ctx, run.ID())
			if err != nil || !strings.Contains(fmt.Sprint(answer.Advice), "the result is lost") {
				t.Fatalf("why says %+v, %v", answer, err)
			}
			succeeds(t, c.Resolve(ctx, run.ID(), *answer.Chain[0].Cause.Task, history.Payload("1.5")))
			if got, err := run.Result(ctx); got != 1.5 || calls.Load() != 1 {
				t.Errorf("%d calls give %v, %v", calls.Load(), got, err)
			}
		})
	}
}

// Neither encrypted errors nor a long name hide why the activity waits.
func TestARetryRepeatsAnActivityWhoseResultWasLost(t *testing.T) {
	hiding, err := encryption.FromText("encrypt " + envelope.NewKey())
	succeeds(t, err)
	for _, options := range [][]reprise.ActivityOption{nil, {reprise.Local()}} {
		bothWays(t, func(t *testing.T, start starter) {
			var calls atomic.Int32
			r := reprise.NewRegistry(reprise.WithCodec(hiding))
			name, order := reprise.NewActivity[int, string](strings.Repeat("n", 200), options...), reprise.NewOrchestrator[int, string]("order")
			reprise.Bind(r, name, func(context.Context, int) (string, error) {
				return []string{"M\xfcller", "Müller"}[calls.Add(1)-1], nil
			})
			reprise.Bind(r, order, func(o *reprise.Orchestration, n int) (string, error) { return name.Call(o, n) })
			ctx, c := t.Context(), mayPark(start)(t, r).Client()
			run, err := client.Run(ctx, c, order, 1)
			succeeds(t, err)
			time.Sleep(time.Hour) // simulated; nothing may repeat the activity
			in, err := c.Status(ctx, run.ID())
			if err != nil || len(in.Causes) != 1 || in.Causes[0].Code != "unencoded" || calls.Load() != 1 {
				t.Fatalf("after %d calls, it waits for %v, %v", calls.Load(), in.Causes, err)
			}
			succeeds(t, c.RetryNow(ctx, run.ID(), *in.Causes[0].Task))
			if got, err := run.Result(ctx); got != "Müller" {
				t.Errorf("got %q, %v", got, err)
			}
		})
	}
}

type panickyRate struct{ cents *int }

func (r panickyRate) MarshalJSON() ([]byte, error) { return fmt.Append(nil, *r.cents), nil }

func TestNoResultThatCannotBeEncodedLeadsToAFallback(t *testing.T) {
	for _, result := range []any{make(chan int), panickyRate{}} {
		for _, options := range [][]reprise.ActivityOption{nil, {reprise.Retry(2, time.Second)}, {reprise.AtMostOnce()}, {reprise.Local()}} {
			synctest.Test(t, func(t *testing.T) {
				var calls atomic.Int32
				r, rate, order := reprise.NewRegistry(), reprise.NewActivity[int, any]("rate", options...), reprise.NewOrchestrator[int, any]("order")
				reprise.Bind(r, rate, func(context.Context, int) (any, error) { calls.Add(1); return result, nil })
				reprise.Bind(r, order, func(o *reprise.Orchestration, n int) (any, error) { return rate.Call(o, n) })
				c := mayPark(startInWorker)(t, r).Client()
				run, err := client.Run(t.Context(), c, order, 1)
				succeeds(t, err)
				time.Sleep(time.Minute) // simulated; time for retries that must not come
				if in, err := run.Status(t.Context()); err != nil || len(in.Causes) != 1 || in.Causes[0].Code != "unencoded" || calls.Load() != 1 {
					t.Errorf("after %d calls that return a %T, it waits for %v, %v", calls.Load(), result, in.Causes, err)
				}
			})
		}
	}
}

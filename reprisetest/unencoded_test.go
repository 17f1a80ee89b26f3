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
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

func TestAResultThatCannotBeEncodedIsNotRepeated(t *testing.T) {
	for _, options := range [][]reprise.ActivityOption{nil, {reprise.Retry(3, time.Second)}, {reprise.AtMostOnce()}} {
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
			succeeds(t, c.Resolve(ctx, run.ID(), 1, history.Payload("1.5")))
			if got, err := run.Result(ctx); got != 1.5 || calls.Load() != 1 {
				t.Errorf("%d calls give %v, %v", calls.Load(), got, err)
			}
		})
	}
}

//go:build long

package reprisetest_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestStartTimeoutNamesTheLimiter(t *testing.T) {
	hourly := reprise.NewLimiter("hourly", reprise.AtMost(1, time.Hour))
	call := reprise.NewActivity[int, int]("call", reprise.Uses(hourly), reprise.ScheduleToStart(time.Minute))
	twice := reprise.NewOrchestrator[int, int]("twice")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, call, func(_ context.Context, n int) (int, error) { return n, nil })
		reprise.Bind(r, twice, func(o *reprise.Orchestration, n int) (int, error) {
			if _, err := call.Call(o, n); err != nil {
				return 0, err
			}
			return call.Call(o, n)
		})
		_, err := client.Execute(t.Context(), start(t, r).Client(), twice, 1)
		if err == nil || !strings.Contains(err.Error(), `within 1m0s; it needs a permit of limiter "hourly"`) {
			t.Error(err)
		}
	})
}

//go:build long

package reprisetest_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

// Other orchestrations take each slot as soon as it is free. The slots come free less often than ordinary permits live.
func TestLimitedActivityCompetesForSlots(t *testing.T) {
	const window, plain, limited = 2 * time.Second, 200, 4
	work, fan := reprise.NewActivity[int, int]("work"), reprise.NewOrchestrator[bool, int]("fan")
	provider := reprise.NewLimiter("provider", reprise.AtMost(1, window))
	var mu sync.Mutex
	var calls []time.Time
	begun := 0
	r := reprise.NewRegistry()
	reprise.Bind(r, work, func(_ context.Context, i int) (int, error) {
		mu.Lock()
		if begun++; i < 0 {
			calls = append(calls, time.Now())
		}
		mu.Unlock()
		time.Sleep(time.Second + time.Duration(i)*7*time.Millisecond) // of simulated time, to keep the slot
		return 0, nil
	})
	reprise.LimitActivity(r, work, reprise.ActivityLimits{AtOnce: 4})
	reprise.Bind(r, fan, func(o *reprise.Orchestration, usesLimiter bool) (int, error) {
		var all []reprise.Future[int]
		for i := range plain {
			if !usesLimiter {
				all = append(all, work.Start(o, i))
			} else if i < limited {
				all = append(all, work.Start(o, -1, reprise.Priority(9), reprise.Uses(provider)))
			}
		}
		_, err := reprise.All(o, all...)
		return 0, err
	})
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, r, reprisetest.Patience(time.Hour)).Client()
		if _, err := client.Run(t.Context(), c, fan, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(500 * time.Millisecond) // of simulated time, until the slots are taken
		if _, err := client.Execute(t.Context(), c, fan, true); err != nil {
			t.Fatal(err)
		}
		mu.Lock()
		defer mu.Unlock()
		if begun > plain*3/4 {
			t.Errorf("%d attempts began until the %d urgent ones had ended", begun, limited)
		}
		for i, at := range calls[1:] {
			if d := at.Sub(calls[i]); d < window*9/10 {
				t.Errorf("two calls within %v", d)
			}
		}
	})
}

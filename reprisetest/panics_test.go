//go:build long

package reprisetest_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	brokenRun   = reprise.NewOrchestrator[int, int]("broken.run")
	brokenChild = reprise.NewOrchestrator[bool, int]("broken.child") // true: it retries by itself
	brokenStep  = reprise.NewActivity[int, int]("broken.step")
	withoutEnd  = reprise.RetryForever(time.Second)
)

type brokenCode = func(*reprise.Orchestration, int) (int, error)

func callBroken(opts ...reprise.ActivityOption) brokenCode {
	return func(o *reprise.Orchestration, _ int) (int, error) { return brokenStep.Call(o, 0, opts...) }
}

// brokenShop has an activity and an operation that panic in their first 1,100 attempts.
func brokenShop(code brokenCode) *reprise.Registry {
	var attempts atomic.Int32
	try := func() (int, error) {
		if attempts.Add(1) <= 1100 {
			panic("no price list")
		}
		return 1, nil
	}
	r := reprise.NewRegistry()
	reprise.Bind(r, brokenRun, code)
	reprise.Bind(r, brokenStep, func(context.Context, int) (int, error) { return try() })
	reprise.Bind(r, deposit, func(*reprise.EntityContext, *account, int) (int, error) { return try() })
	reprise.Bind(r, brokenChild, func(o *reprise.Orchestration, retries bool) (int, error) {
		if retries {
			return brokenStep.Call(o, 0, withoutEnd)
		}
		return brokenStep.Call(o, 0)
	})
	return r
}

func TestEndlessPanicsFailTheTest(t *testing.T) {
	for name, code := range map[string]brokenCode{
		"activity":       callBroken(withoutEnd),
		"slow retries":   callBroken(reprise.RetryForever(time.Hour)),
		"local activity": callBroken(withoutEnd, reprise.Local()),
		"operation": func(o *reprise.Orchestration, _ int) (int, error) {
			return deposit.Call(o, accounts.Key("a"), 0, withoutEnd)
		},
		"child":          func(o *reprise.Orchestration, _ int) (int, error) { return brokenChild.Call(o, false, withoutEnd) },
		"inside a child": func(o *reprise.Orchestration, _ int) (int, error) { return brokenChild.Call(o, true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := &verdict{TB: t}
				_, err := client.Execute(t.Context(), reprisetest.Start(v, brokenShop(code)).Client(), brokenRun, 0)
				if err == nil || len(v.failures) != 1 || !strings.Contains(v.failures[0], "no price list") || !strings.Contains(v.failures[0], "panics_test.go:") {
					t.Errorf("the call returned %v, the test heard %q", err, v.failures)
				}
			})
		})
	}
}

func TestPanicsWithAWayOutFailNoTest(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for name, code := range map[string]brokenCode{
		"total time":        callBroken(reprise.RetryForever(time.Second, reprise.TotalTime(week))),
		"schedule to close": callBroken(withoutEnd, reprise.ScheduleToClose(week)),
		"deadline of a run": func(o *reprise.Orchestration, _ int) (int, error) {
			return brokenChild.Call(o, true, reprise.Timeout(week))
		},
		"timer of a parent": func(o *reprise.Orchestration, _ int) (int, error) {
			return reprise.WithTimeout(o, week, brokenChild.Start(o, true))
		},
		"the test sleeps": callBroken(withoutEnd),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h, err := client.Run(t.Context(), reprisetest.Start(t, brokenShop(code)).Client(), brokenRun, 0)
				if err != nil {
					t.Fatal(err)
				}
				if name == "the test sleeps" {
					time.Sleep(week) // simulated; the step recovers meanwhile
				}
				if got, err := h.Result(t.Context()); got != 1 || err != nil {
					t.Errorf("got %d, %v", got, err)
				}
			})
		})
	}
}

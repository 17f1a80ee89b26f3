package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/metrics"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

const day, month, year = 24 * time.Hour, 30 * day, 365 * day

var billing = reprise.NewOrchestrator[int, int]("billing")

// bill charges once a month, and returns how often.
func bill(t testing.TB, months int) {
	r := reprise.NewRegistry()
	reprise.Bind(r, charge, func(context.Context, order) (string, error) { return "paid", nil })
	reprise.Bind(r, billing, func(o *reprise.Orchestration, months int) (int, error) {
		_, err := charge.Call(o, order{})
		for i := 0; i < months && err == nil; i++ {
			if err = o.Sleep(month); err == nil {
				_, err = charge.Call(o, order{})
			}
		}
		return months, err
	})
	n := reprisetest.Start(t, r, reprisetest.Patience(2*year))
	began := time.Now()
	_, err := client.Execute(t.Context(), n.Client(), billing, months)
	if took := time.Since(began).Round(time.Second); err != nil || took != time.Duration(months)*month || len(reprisetest.Inputs(n, charge)) != months+1 {
		t.Errorf("after %v: %v, with the steps %q", took, err, n.Steps())
	}
}

// wakeUps returns how often goroutines have waited so far, by their stacks. A function of a timer waits for nothing,
// so new goroutines count, too.
func wakeUps() map[string]int64 {
	created := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(created)
	counts := map[string]int64{"new goroutines": int64(created[0].Value.Uint64())}
	n, _ := runtime.BlockProfile(nil)
	records := make([]runtime.BlockProfileRecord, 2*n+100)
	n, _ = runtime.BlockProfile(records)
	for _, r := range records[:n] {
		var stack strings.Builder
		for frames, more := runtime.CallersFrames(r.Stack()), true; more; {
			var f runtime.Frame
			f, more = frames.Next()
			fmt.Fprintf(&stack, "\n\t%s:%d", f.Function, f.Line)
		}
		counts[stack.String()] += r.Count
	}
	return counts
}

// While instances and their callers wait, nothing in the node wakes up as often as once a day. Then all are on time.
func TestIdleYear(t *testing.T) {
	runtime.SetBlockProfileRate(1)
	defer runtime.SetBlockProfileRate(0)
	synctest.Test(t, func(t *testing.T) {
		const wait = year + time.Hour
		slow := reprise.NewActivity[string, reprise.None]("slow")
		waiter := reprise.NewOrchestrator[string, reprise.None]("waiter")
		ways := map[string]func(o *reprise.Orchestration) error{
			"timer": func(o *reprise.Orchestration) error { return o.Sleep(wait) },
			"event": func(o *reprise.Orchestration) error { _, err := approved.Await(o); return err },
			"activity": func(o *reprise.Orchestration) error {
				_, err := slow.Call(o, "return")
				return err
			},
			"time limit": func(o *reprise.Orchestration) error {
				if _, err := slow.Call(o, "hang", reprise.Timeout(wait), reprise.Retry(1, 0)); !errors.Is(err, reprise.ErrTimeout) {
					return fmt.Errorf("no timeout, but %v", err)
				}
				return nil
			},
			"retry": func(o *reprise.Orchestration) error {
				_, err := slow.Call(o, "fail once", reprise.Retry(2, wait))
				return err
			},
		}
		r := reprise.NewRegistry()
		reprise.Bind(r, waiter, func(o *reprise.Orchestration, way string) (reprise.None, error) { return reprise.None{}, ways[way](o) })
		reprise.LimitActivity(r, slow, reprise.ActivityLimits{AtOncePerCluster: 3})
		reprise.Bind(r, slow, func(ctx context.Context, what string) (_ reprise.None, err error) {
			switch {
			case what == "return":
				time.Sleep(wait)
			case what == "hang":
				<-ctx.Done()
			case reprise.Attempt(ctx).Number == 1:
				err = errors.New("not yet")
			}
			return reprise.None{}, err
		})
		c := reprisetest.Start(t, r, reprisetest.Patience(2*year)).Client()
		began, late := time.Now(), make(chan string, len(ways))
		for way := range ways {
			go func() {
				_, err := client.Execute(t.Context(), c, waiter, way, client.WithID(history.InstanceID(strings.ReplaceAll(way, " ", "-"))))
				if took := time.Since(began); err != nil || (took-wait).Abs() > time.Second {
					late <- fmt.Sprintf("%s has ended after %v: %v", way, took, err)
				} else {
					late <- ""
				}
			}()
		}
		time.Sleep(time.Hour)
		for _, d := range []time.Duration{day, year - day - time.Minute} { // a node that does not sleep fails after the day
			before := wakeUps()
			time.Sleep(d)
			for stack, count := range wakeUps() {
				if count -= before[stack]; count > 300 {
					t.Errorf("%d wake-ups in %v: %s", count, d, stack)
				}
			}
			if t.Failed() {
				return
			}
		}
		time.Sleep(time.Minute)
		if err := client.Raise(t.Context(), c, "event", approved, true); err != nil {
			t.Error(err)
		}
		for range ways {
			if problem := <-late; problem != "" {
				t.Error(problem)
			}
		}
	})
}

func TestYearOfBilling(t *testing.T) { synctest.Test(t, func(t *testing.T) { bill(t, 12) }) }

// A schedule, retention and a crash do the same after a long sleep as without one.
func TestAfterLongSleeps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ran := reprise.NewRegistry(), make(chan time.Time, 12)
		reprise.Bind(r, letter, func(context.Context, string) (reprise.None, error) { ran <- time.Now(); return reprise.None{}, nil })
		reprise.Bind(r, billing, func(o *reprise.Orchestration, _ int) (int, error) { _, err := letter.Call(o, ""); return 0, err })
		reprise.Bind(r, fulfil, func(*reprise.Orchestration, order) (string, error) { return "", nil })
		reprise.Schedule(r, "monthly", billing, 0, reprise.Cron("0 0 1 * *"))
		n := reprisetest.Start(t, r)
		c := n.Client()
		time.Sleep(100 * day)
		n.Crash()
		time.Sleep(100 * day)
		if err := c.SetTaskHub(t.Context(), "", &history.HubSettings{Retain: history.Retention{Completed: 45 * day}}); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Execute(t.Context(), c, fulfil, order{}, client.WithID("o")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(45*day - time.Minute)
		if _, err := c.Status(t.Context(), "o"); err != nil {
			t.Errorf("before the end of its retention: %v", err)
		}
		time.Sleep(2 * time.Minute)
		if _, err := c.Status(t.Context(), "o"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("after the end of its retention: %v", err)
		}
		for m := time.February; m <= time.September; m++ {
			if at := <-ran; at.Sub(time.Date(2000, m, 1, 0, 0, 0, 0, time.UTC)).Abs() > time.Second {
				t.Errorf("the run of %v was at %v", m, at)
			}
		}
	})
}

// The log does not change when a rate allows the next attempt.
func TestRateAfterLongSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, letter, func(context.Context, string) (reprise.None, error) { return reprise.None{}, nil })
		reprise.LimitActivity(r, letter, reprise.ActivityLimits{RatePerCluster: reprise.Rate{Count: 1, Per: time.Hour}})
		reprise.Bind(r, billing, func(o *reprise.Orchestration, _ int) (int, error) {
			_, first := letter.Call(o, "")
			_, second := letter.Call(o, "")
			return 0, errors.Join(first, second)
		})
		c := reprisetest.Start(t, r).Client()
		time.Sleep(year)
		began := time.Now()
		if _, err := client.Execute(t.Context(), c, billing, 0); err != nil || time.Since(began).Round(time.Second) != time.Hour {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// A test may set the clock to today before it starts a node, or crash it in the last year of a mortgage.
func TestSleepsInAnyYear(t *testing.T) {
	runtime.SetBlockProfileRate(1)
	defer runtime.SetBlockProfileRate(0)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(27 * year)
		n := reprisetest.Start(t, realShop())
		for range 2 {
			time.Sleep(time.Minute)
			before := wakeUps()
			time.Sleep(time.Minute)
			for stack, count := range wakeUps() {
				if count -= before[stack]; count > 300 {
					t.Fatalf("%d wake-ups in a minute of %d: %s", count, time.Now().Year(), stack)
				}
			}
			time.Sleep(25 * year) // longer than the lease of a leader
			n.Crash()
		}
		checkPurchase(t, n, "real real real 99")
	})
}

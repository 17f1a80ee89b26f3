//go:build long

package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

var (
	// Both fail before the given time, and otherwise return the present one.
	downUntil      = reprise.NewActivity[time.Time, time.Time]("down-until")
	childDownUntil = reprise.NewOrchestrator[time.Time, time.Time]("child-down-until")

	sleepWithJitter = reprise.NewOrchestrator[time.Duration, time.Time]("sleep-with-jitter")
	failTogether    = reprise.NewOrchestrator[int, []time.Time]("fail-together")
)

func upAfter(now, until time.Time) (time.Time, error) {
	if now.Before(until) {
		return time.Time{}, errors.New("the service is down")
	}
	return now, nil
}

// retriedStep starts something that fails until a time.
type retriedStep func(o *reprise.Orchestration, until time.Time) reprise.Future[time.Time]

func retriedActivity(opts ...reprise.ActivityOption) retriedStep {
	return func(o *reprise.Orchestration, until time.Time) reprise.Future[time.Time] {
		return downUntil.Start(o, until, opts...)
	}
}

func bindFailTogether(step retriedStep) func(*reprise.Registry, string) {
	return func(r *reprise.Registry, _ string) {
		reprise.Bind(r, downUntil, func(_ context.Context, until time.Time) (time.Time, error) { return upAfter(time.Now(), until) })
		reprise.Bind(r, childDownUntil, func(o *reprise.Orchestration, until time.Time) (time.Time, error) { return upAfter(o.Now(), until) })
		reprise.Bind(r, sleepWithJitter, func(o *reprise.Orchestration, wait time.Duration) (time.Time, error) {
			err := o.SleepWithJitter(wait, wait/2)
			return o.Now(), err
		})
		reprise.Bind(r, failTogether, func(o *reprise.Orchestration, n int) ([]time.Time, error) {
			var all []reprise.Future[time.Time]
			for range n {
				all = append(all, step(o, o.Now().Add(time.Second)))
			}
			return reprise.All(o, all...)
		})
	}
}

func afterTenSeconds(reprise.RetryContext) (time.Duration, bool) { return 10 * time.Second, true }

// Each episode is a full replay, so these also show that jitter changes none.
func TestJitterSpreadsRetries(t *testing.T) {
	const wait, steps = 10 * time.Second, 40
	for name, c := range map[string]struct {
		step retriedStep
		most time.Duration
	}{
		"default":         {retriedActivity(reprise.Retry(2, wait)), wait},
		"at the cap":      {retriedActivity(reprise.Retry(2, time.Hour, reprise.MaxInterval(wait))), wait},
		"option":          {retriedActivity(reprise.Retry(2, wait, reprise.Jitter(0.3))), 3 * time.Second},
		"off":             {retriedActivity(reprise.Retry(2, wait, reprise.Jitter(0))), 0},
		"total time":      {retriedActivity(reprise.Retry(2, wait, reprise.TotalTime(14*time.Second))), 4 * time.Second},
		"time to close":   {retriedActivity(reprise.Retry(2, wait), reprise.ScheduleToClose(14*time.Second)), 2 * time.Second},
		"by handler":      {retriedActivity(reprise.RetryWith(afterTenSeconds)), wait},
		"by handler, off": {retriedActivity(reprise.RetryWith(afterTenSeconds).WithJitter(0)), 0},
		"local":           {retriedActivity(reprise.Retry(2, wait), reprise.Local()), wait},
		"child": {func(o *reprise.Orchestration, until time.Time) reprise.Future[time.Time] {
			return childDownUntil.Start(o, until, reprise.Retry(2, wait))
		}, wait},
		"own loop": {func(o *reprise.Orchestration, _ time.Time) reprise.Future[time.Time] {
			return sleepWithJitter.Start(o, wait)
		}, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bind, w.configure = bindFailTogether(c.step), func(c *cluster.Config) { c.KeptExecutions = -1 }
				a := w.start("a", 1)
				w.ready()
				due := time.Now().Add(wait)
				var times []time.Time
				if err := json.Unmarshal(w.run(a, a, startOf(failTogether.Name(), "it", steps)).Output, &times); err != nil {
					t.Fatal(err)
				}
				slices.SortFunc(times, time.Time.Compare)
				const slack = 200 * time.Millisecond // simulated time, for commits
				first, last := times[0].Sub(due), times[steps-1].Sub(due)
				if first < 0 || last > c.most+slack || last-first < c.most/2 {
					t.Errorf("the waits are %v to %v longer, want them spread from 0 to %v", first, last, c.most)
				}
			})
		})
	}
}

func TestWhyKnowsTheJitterOfARetryInCode(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindFailTogether(retriedActivity(reprise.RetryWith(afterTenSeconds).WithJitter(100)))
		a := w.start("a", 1)
		w.ready()
		ref := w.launch(a, startOf(failTogether.Name(), "it", 1))
		time.Sleep(time.Second) // the first attempt fails
		in, err := a.Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
		if err != nil || len(in.Causes) != 1 || in.Causes[0].State != history.CodeBacksOff {
			t.Fatalf("%+v, %v", in.Causes, err)
		}
		time.Sleep(time.Until(in.Causes[0].Until)) // as long as the cause says
		var times []time.Time
		if err := json.Unmarshal(w.end("a", ref).Output, &times); err != nil {
			t.Fatal(err)
		}
		if late := times[0].Sub(in.Causes[0].Until); late < 0 || late > time.Second {
			t.Errorf("the attempt began %v after the time of the cause", late)
		}
	})
}

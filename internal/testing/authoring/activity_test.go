package authoring_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Options are recorded with the activity. Invalid ones are errors of the start and of the
// binding.
func TestActivityOptions(t *testing.T) {
	act := reprise.NewActivity[int, int]("act", reprise.Priority(1), reprise.FairnessKey("t1"))
	bad := map[string][]reprise.ActivityOption{
		"heartbeat timeout of":   {reprise.HeartbeatTimeout(0)},
		"schedule-to-start":      {reprise.ScheduleToStart(-1)},
		"schedule-to-close":      {reprise.ScheduleToClose(0)},
		`node label "gpu"`:       {reprise.OnNodes("gpu")},
		"each key once":          {reprise.OnNodes("a=1", "a=2")},
		"fairness key":           {reprise.FairnessKey(strings.Repeat("x", 200))},
		"demands 9 labels":       {reprise.OnNodes("1=", "2=", "3=", "4=", "5=", "6=", "7=", "8=", "9=")},
		"local activity accepts": {reprise.Local(), reprise.AtMostOnce()},
		"at most 64 bytes of U":  {reprise.OnNodes("a=" + strings.Repeat("x", 100))},
	}
	r := reprise.NewRegistry()
	reprise.Bind(r, act, func(context.Context, int) (int, error) { return 0, nil })
	o := reprise.NewOrchestrator[int, []string]("o")
	reprise.Bind(r, o, func(o *reprise.Orchestration, _ int) ([]string, error) {
		var wrong []string
		for _, what := range slices.Sorted(maps.Keys(bad)) {
			if _, err := act.Call(o, 1, bad[what]...); err == nil || !strings.Contains(err.Error(), what) {
				wrong = append(wrong, fmt.Sprintf("%s: %v", what, err))
			}
		}
		_, err := act.Call(o, 1, reprise.AtMostOnce(), reprise.HeartbeatTimeout(time.Second), reprise.ScheduleToStart(time.Minute),
			reprise.ScheduleToClose(time.Hour), reprise.OnNodes("gpu=true", "zone="), reprise.Priority(-7))
		return wrong, err
	})
	run := &run{registry: r}
	if end := run.start(t, "o", "1"); string(end.Result) != "null" {
		t.Errorf("%s, %+v", end.Result, end.Failure)
	}
	var lines []string
	for _, e := range run.recorded {
		if e.Body.Kind() == history.KindTaskScheduled {
			lines = append(lines, history.Describe(e))
		}
	}
	want := `#1 TaskScheduled "act" input=1 heartbeat=1s schedule-to-start=1m0s schedule-to-close=1h0m0s at-most-once priority=-7 fairness="t1" nodes="gpu=true,zone="`
	if len(lines) != 1 || lines[0] != want {
		t.Errorf("%q, want %s", lines, want)
	}
	reprise.Bind(r, reprise.NewActivity[int, int]("bad", reprise.ScheduleToStart(0)), func(context.Context, int) (int, error) { return 0, nil })
	if err := r.Err(); err == nil || !strings.Contains(err.Error(), `bind activity "bad"`) {
		t.Errorf("bound: %v", err)
	}
}

func TestActivityLimits(t *testing.T) {
	act := reprise.NewActivity[int, int]("act")
	for text, l := range map[string]reprise.ActivityLimits{
		"negative":               {AtOnce: -1},
		"rate":                   {RatePerCluster: reprise.Rate{Count: 3}},
		"":                       {AtOnce: 2, AtOncePerCluster: 5, Rate: reprise.Rate{Count: 3, Per: time.Second}},
		"limits are set already": {},
	} {
		r := reprise.NewRegistry()
		reprise.LimitActivity(r, act, l)
		if text == "limits are set already" {
			reprise.LimitActivity(r, act, l)
		}
		if err := r.Err(); (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%q: %v", text, err)
		}
		if text == "" && r.Limits("act") != l {
			t.Errorf("limits are %+v", r.Limits("act"))
		}
	}
}

// errors.Is recognizes failures that Reprise creates.
func TestActivityErrors(t *testing.T) {
	for kind, want := range map[string]error{history.FailureTimeout: reprise.ErrTimeout, history.FailureOutcomeUnknown: reprise.ErrOutcomeUnknown} {
		if err := reprise.ErrorOf(reprise.JSON, &history.Failure{Type: kind}); !errors.Is(err, want) {
			t.Errorf("%s is not %v", kind, want)
		}
	}
	if n, err := reprise.Progress[int](t.Context()); n != 0 || err != nil {
		t.Errorf("progress %d, %v", n, err)
	}
	token, err := history.ParseAttemptToken(reprise.AttemptInfo{TaskHub: "h", Instance: "i", Execution: "e", TaskID: 3, Fence: reprise.Fence{Epoch: 4, N: 5}}.Token())
	if want := (history.AttemptToken{Hub: "h", Instance: "i", Execution: "e", TaskID: 3, Fence: history.Fence{Epoch: 4, N: 5}}); err != nil || token != want {
		t.Errorf("token %+v, %v", token, err)
	}
}

// Local activities run within one episode, in the order of the code. Replay does not run
// them.
func TestLocalActivities(t *testing.T) {
	registry := func() *reprise.Registry {
		return with(func(o *reprise.Orchestration, n int) (any, error) {
			for range 3 {
				var err error
				if n, err = double.Call(o, n, reprise.Local()); err != nil {
					return nil, err
				}
			}
			o.Sleep(time.Minute)
			f := double.Start(o, n, reprise.Local())
			if !f.Done() {
				return nil, errors.New("a local activity is done when it has been started")
			}
			f.Cancel(o) // too late
			return f.Await(o)
		})()
	}
	r := both(t, registry, "test", "5")
	if output(t, r) != "80" {
		t.Errorf("%s", r.end.Result)
	}
	if n := strings.Count(r.history(), "OrchestratorStarted"); n != 2 {
		t.Errorf("%d episodes:\n%s", n, r.history())
	}
}

// A retry of a local activity waits for a durable timer. All attempts have the same key.
func TestLocalRetries(t *testing.T) {
	flaky := reprise.NewActivity[reprise.None, string]("flaky", reprise.Local())
	var seen []string
	registry := func() *reprise.Registry {
		seen = nil
		r := with(func(o *reprise.Orchestration, n int) (any, error) {
			return flaky.Call(o, reprise.None{}, reprise.Retry(3, time.Minute))
		})()
		reprise.Bind(r, flaky, func(ctx context.Context, _ reprise.None) (string, error) {
			a := reprise.Attempt(ctx)
			seen = append(seen, fmt.Sprint(a.Key, " attempt ", a.Number))
			if a.Number < 3 {
				return "", errGone
			}
			return "at last", nil
		})
		return r
	}
	r := both(t, registry, "test", "5")
	if output(t, r) != `"at last"` {
		t.Errorf("%s", r.end.Result)
	}
	if got := strings.Join(seen, "; "); got != "key 1 attempt 1; key 1 attempt 2; key 1 attempt 3" {
		t.Errorf("ran %s", got)
	}
	failed := both(t, func() *reprise.Registry {
		r := with(func(o *reprise.Orchestration, n int) (any, error) {
			_, err := fails.Call(o, "gone", reprise.Local(), reprise.Retry(2, time.Second))
			return errors.Is(err, errGone), nil
		})()
		return r
	}, "test", "5")
	if output(t, failed) != "true" || strings.Count(failed.history(), "LocalTaskRun") != 2 {
		t.Errorf("%s\n%s", failed.end.Result, failed.history())
	}
}

func TestRetry(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		_, first := fails.Call(o, "twice", reprise.Retry(3, time.Second))
		_, second := fails.Call(o, "twice", reprise.Retry(2, time.Second, reprise.Backoff(1), reprise.MaxInterval(time.Hour), reprise.TotalTime(time.Hour), reprise.NotOn(errGone)))
		return []bool{first == nil, second == nil}, nil
	}), "test", "1")
	if got := output(t, r); got != "[true,false]" {
		t.Errorf("%s", got)
	}
	want := &history.RetryPolicy{MaxAttempts: 2, First: time.Second, Backoff: 1, MaxInterval: time.Hour, Total: time.Hour, NonRetryable: []string{"test.gone"}}
	for _, e := range r.recorded {
		if b, ok := e.Body.(*history.TaskScheduled); ok && e.ID == 2 && !reflect.DeepEqual(b.Retry, want) {
			t.Errorf("policy %+v", b.Retry)
		}
	}
}

func TestRetryWith(t *testing.T) {
	var seen []string
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		seen = nil
		_, err := fails.Call(o, "gone", reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) {
			seen = append(seen, fmt.Sprint(c.Attempt, errors.Is(c.Err, errGone), c.Elapsed))
			return time.Duration(c.Attempt) * time.Minute, c.Attempt < 3
		}))
		_, fatal := fails.Call(o, "fatal", reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 0, true }))
		return []bool{errors.Is(err, errGone), errors.Is(fatal, errGone)}, nil
	}), "test", "1")
	if got := output(t, r); got != "[true,true]" {
		t.Errorf("%s", got)
	}
	if want := []string{"1 true 0s", "2 true 1m0s", "3 true 3m0s"}; !reflect.DeepEqual(seen, want) {
		t.Errorf("%q", seen)
	}
}

// A retry handler may cancel the future that it decides about. The call still returns what has happened.
func TestRetryWithCancels(t *testing.T) {
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		var f reprise.Future[reprise.None]
		f = fails.Start(o, "gone", reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) {
			f.Cancel(o)
			return time.Minute, false
		}))
		_, err := f.Await(o)
		return errors.Is(err, errGone), nil
	}), "test", "1")
	if got := output(t, r); got != "true" {
		t.Errorf("%s\n%s", got, r.history())
	}
}

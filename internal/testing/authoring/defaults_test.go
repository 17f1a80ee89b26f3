package authoring_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

func TestDefaultsOfActivities(t *testing.T) {
	code := func(o *reprise.Orchestration, _ int) (any, error) {
		double.Start(o, 1)
		double.Start(o, 2, reprise.Retry(1, 0), reprise.Timeout(time.Second))
		double.Start(o, 3, reprise.AtMostOnce())
		double.Start(o, 4, reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 0, false }))
		double.Start(o, 5, reprise.HeartbeatTimeout(time.Second))
		double.Start(o, 6, reprise.ScheduleToClose(time.Hour))
		return reprise.NewActivity[int, int]("reprise.http").Call(o, 7)
	}
	defaults := []reprise.RegistryOption{reprise.WithDefaultRetry(reprise.RetryForever(time.Second)), reprise.WithDefaultTimeout(time.Minute)}
	var got []string
	for _, e := range begin(t, with(code, defaults...)(), nil)[3:] {
		got = append(got, history.Describe(e))
	}
	if want := []string{
		`#1 TaskScheduled "double" input=1 attempts=endless timeout=1m0s`,
		`#2 TaskScheduled "double" input=2 attempts=1 timeout=1s`,
		`#3 TaskScheduled "double" input=3 timeout=1m0s at-most-once`,
		`#4 TaskScheduled "double" input=4 timeout=1m0s`,
		`#5 TaskScheduled "double" input=5 attempts=endless heartbeat=1s`,
		`#6 TaskScheduled "double" input=6 attempts=endless schedule-to-close=1h0m0s`,
		`#7 TaskScheduled "reprise.http" input=7`,
	}; !slices.Equal(got, want) {
		t.Errorf("got\n%s", strings.Join(got, "\n"))
	}

	// The history of a run that has gone on after failures still fits.
	code = func(o *reprise.Orchestration, _ int) (any, error) {
		_, _ = fails.Call(o, "gone", reprise.Local())
		_, _ = fails.Call(o, "no")
		return double.Call(o, 1)
	}
	if err := load(t, with(code, defaults...)()).Replay(both(t, with(code), "test", "0").recorded); err != nil {
		t.Error(err)
	}
}

func TestRetryForeverBoundsItsWaits(t *testing.T) {
	past := begin(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		return double.Call(o, 1, reprise.RetryForever(time.Second))
	})(), nil)
	next, again := past[3].Body.(*history.TaskScheduled).Retry.Next(1_000_000, began, began, &history.Failure{})
	if !again || next.Sub(began) != 100*time.Second {
		t.Errorf("again: %v, after %v", again, next.Sub(began))
	}
}

func TestBadDefaults(t *testing.T) {
	withVersions := func(defaults ...string) *reprise.Registry {
		r := reprise.NewRegistry()
		reprise.Bind(r, test.Version("0"), func(*reprise.Orchestration, int) (any, error) { return nil, nil })
		for _, version := range defaults {
			reprise.DefaultVersion(r, test.Version(version))
		}
		return r
	}
	for want, r := range map[string]*reprise.Registry{
		"use Retry or RetryForever": reprise.NewRegistry(reprise.WithDefaultRetry(reprise.RetryWith(nil))),
		"first wait of 0s":          reprise.NewRegistry(reprise.WithDefaultRetry(reprise.RetryForever(0))),
		"default timeout of 0s":     reprise.NewRegistry(reprise.WithDefaultTimeout(0)),
		`version "2" first`:         withVersions("2"),
		`version "" first`:          withVersions(""),
		`it is "0" already`:         withVersions("0", "0"),
	} {
		if err := r.Err(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

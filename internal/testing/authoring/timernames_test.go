package authoring_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// begin runs the first episode of the orchestrator "test", and returns its history.
func begin(t *testing.T, r *reprise.Registry, tags map[string]string) []history.Event {
	t.Helper()
	x := load(t, r)
	arrived := []history.Event{
		{ID: history.NoID, Time: began, Body: history.OrchestratorStarted{}},
		{ID: history.NoID, Time: began, Body: &history.ExecutionStarted{Name: "test", ExecutionID: "00ff", Tags: tags}},
	}
	episode, err := x.Run(arrived)
	if err != nil {
		t.Fatal(err)
	}
	return append(arrived, episode.Decided...)
}

func load(t *testing.T, r *reprise.Registry) *engine.Execution {
	t.Helper()
	program, err := r.OrchestratorOf("test", "")
	if err := errors.Join(err, r.Err()); err != nil {
		t.Fatal(err)
	}
	x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
	t.Cleanup(func() { unload(x) })
	return x
}

func TestNamedTimerKeepsItsTime(t *testing.T) {
	type timer struct {
		name  string
		hours time.Duration
	}
	for way, wait := range map[string]func(*reprise.Orchestration, time.Duration) error{
		"Sleep": (*reprise.Orchestration).Sleep,
		"Within": func(o *reprise.Orchestration, d time.Duration) error {
			return o.Within(d, func(o *reprise.Orchestration) error { return o.WaitUntil(func() bool { return false }) })
		},
		"WithTimeout": func(o *reprise.Orchestration, d time.Duration) error {
			_, err := reprise.WithTimeout(o, d, reprise.NewEvent[int]("e").Receive(o))
			return err
		},
	} {
		release := func(code timer) *reprise.Registry {
			return with(func(o *reprise.Orchestration, _ int) (any, error) {
				if code.name != "" {
					o = o.WithTimerName(code.name)
				}
				return nil, wait(o, code.hours*time.Hour)
			})()
		}
		for _, c := range []struct {
			old, now timer
			fits     bool
		}{
			{timer{"a", 1}, timer{"a", 2}, true},
			{timer{"", 1}, timer{"a", 2}, true},
			{timer{"a", 1}, timer{"", 1}, true},
			{timer{"a", 1}, timer{"b", 1}, true},
			{timer{"a", 1}, timer{"b", 2}, false},
			{timer{"a", 1}, timer{"", 2}, false},
			{timer{"", 1}, timer{"", 2}, false},
		} {
			past := begin(t, release(c.old), nil)
			if got := history.Describe(past[3]); past[3].TimerName() != c.old.name || c.old.name != "" && !strings.Contains(got, `TimerCreated "a"`) {
				t.Errorf("%s with %v has recorded %s", way, c.old, got)
			}
			if err := load(t, release(c.now)).Replay(past); (err == nil) != c.fits {
				t.Errorf("%s from %v to %v: %v", way, c.old, c.now, err)
			}
		}
	}
}

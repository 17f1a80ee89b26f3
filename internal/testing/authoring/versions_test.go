package authoring_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

func TestCompareVersions(t *testing.T) {
	ascending := []string{"", "0.9", "1.0", "1.2", "1.10", "1.10.1", "1.beta", "1.rc", "2", "10.0", "99999999999999999999999.1", "a"}
	for i, a := range ascending {
		for j, b := range ascending {
			if got := reprise.CompareVersions(a, b); (got < 0) != (i < j) || (got > 0) != (i > j) {
				t.Errorf("%q and %q: %d", a, b, got)
			}
		}
	}
	for _, same := range [][2]string{{"1", "1.0"}, {"1.0", "01.00.0"}, {"", "0"}, {"2..1", "2.0.1"}} {
		if reprise.CompareVersions(same[0], same[1]) != 0 {
			t.Errorf("%q and %q differ", same[0], same[1])
		}
	}
}

func TestVersionsSideBySide(t *testing.T) {
	d := reprise.NewOrchestrator[int, string]("o")
	for _, c := range []struct {
		matching reprise.Matching
		bound    string // versions, - for none
		want     string // by version of the instance: which runs it, or !
	}{
		{reprise.Strict, "1.0 2.0", "=! 1=1.0 1.0=1.0 1.5=! 2.0=2.0 3=!"},
		{reprise.Strict, "- 2.0", "=- 1.0=- 2=2.0 3=-"},
		{reprise.CurrentOrOlder, "1.0 2.0", "=1.0 0.5=1.0 1.0=1.0 1.5=2.0 2.0=2.0 3=!"},
		{reprise.CurrentOrOlder, "- 2.0", "=2.0 1.0=2.0 3=-"},
		{reprise.Strict, "-", "=- 7=-"},
	} {
		r := reprise.NewRegistry(reprise.WithMatching(c.matching))
		for _, v := range strings.Fields(c.bound) {
			b := d.Version(v)
			if v == "-" {
				b = d
			}
			reprise.Bind(r, b, func(*reprise.Orchestration, int) (string, error) { return v, nil })
		}
		if err := r.Err(); err != nil {
			t.Fatal(err)
		}
		for _, w := range strings.Fields(c.want) {
			version, want, _ := strings.Cut(w, "=")
			got := "!"
			program, err := r.OrchestratorOf("o", version)
			if err == nil {
				x := engine.New(program, engine.Identity{Hub: "default", Instance: "i"})
				episode, err := x.Run([]history.Event{
					{ID: history.NoID, Time: began, Body: history.OrchestratorStarted{}},
					{ID: history.NoID, Time: began, Body: &history.ExecutionStarted{Name: "o", Version: version, ExecutionID: "e"}},
				})
				if err != nil {
					t.Fatal(err)
				}
				got = strings.Trim(string(episode.Completion().Result), `"`)
			} else if !strings.Contains(err.Error(), "bound versions are 1.0, 2.0") {
				t.Errorf("the error does not say what is bound: %v", err)
			}
			if got != want {
				t.Errorf("%d with %s: version %q runs as %s, want %s", c.matching, c.bound, version, got, want)
			}
		}
	}
	r := reprise.NewRegistry()
	for _, v := range []string{"1.0", "1"} {
		reprise.Bind(r, d.Version(v), func(*reprise.Orchestration, int) (string, error) { return v, nil })
	}
	if err := r.Err(); err == nil || !strings.Contains(err.Error(), "bound already") {
		t.Errorf("the same version twice: %v", err)
	}
	if names := r.Orchestrators(); len(names) != 1 || names[0] != "o" {
		t.Errorf("names %q", names)
	}
}

// Bind refuses an invalid version and says what is wrong with it.
func TestBindVersion(t *testing.T) {
	for _, c := range []struct{ version, says string }{
		{strings.Repeat("9", history.MaxNameBytes), ""},
		{strings.Repeat("9", history.MaxNameBytes+1), "has 257 bytes; at most 256 are allowed"},
		{"1.0\n", `version: the name "1.0\n" has control characters`},
		{"1.\xff", `version: the name "1.\xff" is not UTF-8`},
	} {
		r := reprise.NewRegistry()
		d := reprise.NewOrchestrator[int, int]("o").Version(c.version)
		reprise.Bind(r, d, func(_ *reprise.Orchestration, n int) (int, error) { return n, nil })
		switch err := r.Err(); {
		case c.says == "" && (err != nil || len(r.Versions()) != 1):
			t.Errorf("version of %d bytes: %v", len(c.version), err)
		case c.says != "" && (err == nil || !strings.Contains(err.Error(), `bind orchestration "o": version: `) || !strings.Contains(err.Error(), c.says) || len(r.Versions()) != 0):
			t.Errorf("version %.20q: %v, want an error with %q; bound are %q", c.version, err, c.says, r.Versions())
		}
	}
}

// A patch is decided once. A sub-orchestration gets the version of its declaration.
func TestPatchAndChildVersion(t *testing.T) {
	kid := reprise.NewOrchestrator[int, string]("kid")
	registry := func() *reprise.Registry {
		r := with(func(o *reprise.Orchestration, n int) (any, error) {
			o.DeprecatePatch("old")
			if first := o.Patched("new"); !first || first != o.Patched("new") {
				return nil, errGone
			}
			if _, err := kid.Version("2").StartDetached(o, 1); err != nil {
				return nil, err
			}
			if _, err := kid.Version("2").StartDetached(o, 1, reprise.ChildVersion("3")); err != nil {
				return nil, err
			}
			_, err := double.Call(o, 1)
			return o.HistoryLength(), err
		})()
		return r
	}
	r := both(t, registry, "test", "1")
	if output(t, r) != "7" || !strings.Contains(r.history(), `#1 PatchApplied "new"`) || strings.Count(r.history(), "PatchApplied") != 2 ||
		!strings.Contains(r.history(), `version="2"`) || !strings.Contains(r.history(), `version="3"`) {
		t.Errorf("%s\n%s", r.end.Result, r.history())
	}
}

func TestPatchNames(t *testing.T) {
	for name, says := range map[string]string{
		"":                       "the patch has no name",
		strings.Repeat("n", 257): "the patch's name has 257 bytes; at most 256 are allowed",
		"\xff":                   `the patch's name "\xff" is not UTF-8`,
	} {
		for what, ask := range map[string]func(o *reprise.Orchestration){
			"ask for":   func(o *reprise.Orchestration) { o.Patched(name) },
			"deprecate": func(o *reprise.Orchestration) { o.DeprecatePatch(name) },
		} {
			r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
				ask(o)
				return nil, nil
			}), "test", "1")
			want := "reprise: " + what + " a patch: " + says
			if f := r.end.Failure; f == nil || f.Type != history.FailurePanic || f.Message != want {
				t.Errorf("%+v, want %q", f, want)
			}
		}
	}
	r := both(t, with(func(o *reprise.Orchestration, _ int) (any, error) {
		return o.Patched(strings.Repeat("é", 128)), nil
	}), "test", "1")
	if output(t, r) != "true" {
		t.Errorf("a name of 256 bytes: %s", r.end.Result)
	}
}

// unlessDeadline takes another step if the error is a timeout, but not context.DeadlineExceeded.
func unlessDeadline(o *reprise.Orchestration, err error) (any, error) {
	if errors.Is(err, reprise.ErrTimeout) && !errors.Is(err, context.DeadlineExceeded) {
		return never.Call(o, reprise.None{})
	}
	return nil, err
}

// A history that an earlier version of this module has recorded can still be replayed, where
// the same code would decide something else today.
func TestHistoriesOfEarlierVersions(t *testing.T) {
	type episode struct{ arrived, decided []history.Body }
	started := &history.ExecutionStarted{Name: "test", ExecutionID: "00ff", Input: history.Payload("7")}
	for _, c := range []struct {
		name     string
		fn       func(o *reprise.Orchestration, n int) (any, error)
		recorded []episode
	}{
		{"a saga in a deferred function undid nothing after a panic", func(o *reprise.Orchestration, n int) (_ any, err error) {
			var saga reprise.Saga
			defer func() { saga.Compensate(o, &err) }()
			_, _ = reprise.Step(o, &saga, double, double, n).Await(o)
			panic("boom")
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TaskScheduled{Name: "double"}}},
			{[]history.Body{&history.TaskCompleted{TaskID: 0, Result: history.Payload("14")}}, []history.Body{&history.ExecutionCompleted{Status: history.Failed}}},
		}},
		{"after such a panic, another deferred function went on", func(o *reprise.Orchestration, n int) (_ any, err error) {
			defer func() { _, _ = never.Call(o, reprise.None{}) }()
			var saga reprise.Saga
			defer func() { saga.Compensate(o, &err) }()
			_, _ = reprise.Step(o, &saga, double, double, n).Await(o)
			panic("boom")
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TaskScheduled{Name: "double"}}},
			{[]history.Body{&history.TaskCompleted{TaskID: 0, Result: history.Payload("14")}}, []history.Body{&history.TaskScheduled{Name: "never"}}},
		}},
		{"an orchestrator recovered from such a panic", func(o *reprise.Orchestration, n int) (any, error) {
			func() {
				defer func() { _ = recover() }()
				_ = func() (err error) {
					var saga reprise.Saga
					defer func() { saga.Compensate(o, &err) }()
					_, _ = reprise.Step(o, &saga, double, double, n).Await(o)
					panic("boom")
				}()
			}()
			return nil, o.Sleep(time.Hour)
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TaskScheduled{Name: "double"}}},
			{[]history.Body{&history.TaskCompleted{TaskID: 0, Result: history.Payload("14")}}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Hour)}}},
		}},
		{"a timeout of an activity was not context.DeadlineExceeded", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := double.Call(o, n, reprise.Timeout(time.Minute), reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) {
				return time.Second, errors.Is(c.Err, context.DeadlineExceeded)
			}))
			return unlessDeadline(o, err)
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TaskScheduled{Name: "double"}}},
			{[]history.Body{&history.TaskFailed{TaskID: 0, Failure: &history.Failure{Type: history.FailureTimeout}}}, []history.Body{&history.TaskScheduled{Name: "never"}}},
		}},
		{"nor was that of a wait", func(o *reprise.Orchestration, n int) (any, error) {
			_, err := reprise.WithTimeout(o, time.Minute, approved.Receive(o))
			return unlessDeadline(o, err)
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
			{[]history.Body{&history.TimerFired{TimerID: 0, FireAt: began.Add(time.Minute)}}, []history.Body{&history.TaskScheduled{Name: "never"}}},
		}},
		{"nor that of a part", func(o *reprise.Orchestration, n int) (any, error) {
			return unlessDeadline(o, o.Within(time.Minute, func(o *reprise.Orchestration) error {
				_, err := approved.Receive(o).Await(o)
				return err
			}))
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
			{[]history.Body{&history.TimerFired{TimerID: 0, FireAt: began.Add(time.Minute)}}, []history.Body{&history.TaskScheduled{Name: "never"}}},
		}},
		{"nothing was undone if the output was too large", func(o *reprise.Orchestration, n int) (_ any, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			_, err = reprise.Step(o, &saga, double, double, n).Await(o)
			return make([]byte, history.OldPayloadBytes), err
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TaskScheduled{Name: "double"}}},
			{[]history.Body{&history.TaskCompleted{TaskID: 0, Result: history.Payload("14")}}, []history.Body{&history.ExecutionCompleted{Status: history.Failed}}},
		}},
		{"an orchestrator completed although it had called ContinueAsNew", func(o *reprise.Orchestration, n int) (any, error) {
			_ = test.ContinueAsNew(o, n+1)
			return n, nil
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.ExecutionCompleted{Status: history.Completed, Result: history.Payload("7")}}},
		}},
		{"a loop could go on for longer after a cancellation", func(o *reprise.Orchestration, n int) (any, error) {
			o.Cancel(nil)
			for range 200_000 {
				_ = o.WaitUntil(func() bool { return false })
			}
			return nil, o.Shielded(func(o *reprise.Orchestration) error { return o.Sleep(time.Hour) })
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Hour)}}},
		}},
		{"a lost race terminated a child", func(o *reprise.Orchestration, n int) (any, error) {
			f := held.Start(o, n, reprise.ChildID("kid"))
			_, err := reprise.WithTimeout(o, time.Minute, f)
			if _, lost := f.Await(o); !errors.Is(lost, reprise.ErrCanceled) { // returned at once
				return nil, lost
			}
			_, _ = double.Call(o, n)
			return nil, err
		}, []episode{
			{[]history.Body{started}, []history.Body{
				&history.SubOrchestrationInstanceCreated{Name: "held", Instance: "kid"}, &history.TimerCreated{FireAt: began.Add(time.Minute)},
			}},
			{[]history.Body{&history.TimerFired{TimerID: 1, FireAt: began.Add(time.Minute)}}, []history.Body{
				&history.SubOrchestrationInstanceCanceled{TaskID: 0}, &history.TaskScheduled{Name: "double"},
			}},
		}},
		{"a lost race lost an event", func(o *reprise.Orchestration, n int) (any, error) {
			other := reprise.NewEvent[decision]("other")
			if err := o.Sleep(time.Minute); err != nil {
				return nil, err
			}
			_, _ = reprise.Race(o, approved.Receive(o), other.Receive(o))
			return reprise.WithTimeout(o, time.Minute, other.Receive(o))
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
			{[]history.Body{&history.EventRaised{Name: "approved"}, &history.EventRaised{Name: "other"}, &history.TimerFired{TimerID: 0, FireAt: began.Add(time.Minute)}},
				[]history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
		}},
		{"a canceled orchestration left its coroutines behind", func(o *reprise.Orchestration, n int) (any, error) {
			var group reprise.WaitGroup
			group.Go(o, func(o *reprise.Orchestration) {
				_ = o.Sleep(time.Minute)
				_ = o.Shielded(func(o *reprise.Orchestration) error { _, err := double.Call(o, n); return err })
			})
			return nil, group.Wait(o)
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
			{[]history.Body{&history.ExecutionCancelRequested{}}, []history.Body{&history.TimerCanceled{TimerID: 0}, &history.ExecutionCompleted{Status: history.Canceled}}},
		}},
		{"a scope that ended lost an event", func(o *reprise.Orchestration, n int) (any, error) {
			_ = o.Scope(func(o *reprise.Orchestration) error {
				approved.Receive(o)
				return o.Sleep(time.Minute)
			})
			return reprise.WithTimeout(o, time.Minute, approved.Receive(o))
		}, []episode{
			{[]history.Body{started}, []history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
			{[]history.Body{&history.EventRaised{Name: "approved"}, &history.TimerFired{TimerID: 0, FireAt: began.Add(time.Minute)}},
				[]history.Body{&history.TimerCreated{FireAt: began.Add(time.Minute)}}},
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			program, err := with(c.fn)().OrchestratorOf("test", "")
			if err != nil {
				t.Fatal(err)
			}
			var past []history.Event
			record := func(id int32, b history.Body) { past = append(past, history.Event{ID: id, Time: began, Body: b}) }
			next := int32(0)
			for _, e := range c.recorded {
				record(history.NoID, history.OrchestratorStarted{})
				for _, b := range e.arrived {
					record(history.NoID, b)
				}
				for _, b := range e.decided {
					record(next, b)
					next++
				}
			}
			x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
			defer unload(x)
			if err := x.Replay(past); err != nil {
				t.Error(err)
			}
		})
	}
}

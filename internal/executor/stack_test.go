package executor

import (
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

//go:noinline
func burst() { panic("boom") }

// burstIn is an interceptor of orchestrators, activities and operations. It panics itself
// if the input is "interceptor".
func burstIn[C any](next func(C, history.Payload) (history.Payload, error)) func(C, history.Payload) (history.Payload, error) {
	return func(c C, input history.Payload) (history.Payload, error) {
		if string(input) == `"interceptor"` {
			burst()
		}
		return next(c, input)
	}
}

var (
	ways      = reprise.NewOrchestrator[string, int]("ways")
	bursts    = reprise.NewActivity[string, int]("bursts")
	local     = reprise.NewActivity[string, int]("local", reprise.Local())
	burstNow  = reprise.NewOperation[string, int](counter, "burst")
	askBurst  = reprise.NewQuery[string, int]("ask")
	doBurst   = reprise.NewUpdate[string, int]("do")
	checkOnly = reprise.NewUpdate[string, int]("check")
)

// burstingRegistry has code that panics in every way in which user code is called. The
// orchestrator gets the way as its input.
func burstingRegistry() *reprise.Registry {
	r := reprise.NewRegistry(
		reprise.WithOrchestratorInterceptor(func(next reprise.OrchestratorFunc) reprise.OrchestratorFunc { return burstIn(next) }),
		reprise.WithActivityInterceptor(func(next reprise.ActivityHandler) reprise.ActivityHandler { return burstIn(next) }),
		reprise.WithEntityInterceptor(func(next reprise.OperationHandler) reprise.OperationHandler { return burstIn(next) }),
	)
	reprise.Bind(r, bursts, func(context.Context, string) (int, error) { burst(); return 0, nil })
	reprise.Bind(r, local, func(context.Context, string) (int, error) { burst(); return 0, nil })
	reprise.Bind(r, burstNow, func(*reprise.EntityContext, *int, string) (int, error) { burst(); return 0, nil })
	reprise.Bind(r, ways, func(o *reprise.Orchestration, way string) (int, error) {
		askBurst.Handle(o, func(string) (int, error) { burst(); return 0, nil })
		doBurst.Handle(o, func(string) (int, error) { burst(); return 0, nil })
		checkOnly.Check(o, func(string) error { burst(); return nil })
		switch way {
		case "orchestrator":
			burst()
		case "scope":
			_ = o.Scope(func(*reprise.Orchestration) error { burst(); return nil })
		case "coroutine":
			var group reprise.WaitGroup
			group.Go(o, func(*reprise.Orchestration) { burst() })
			return 0, group.Wait(o)
		case "retry handler":
			return bursts.Call(o, "", reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { burst(); return 0, false }))
		case "saga":
			var saga reprise.Saga
			var err error = errNo
			saga.OnFailure(o, "it", func(*reprise.Orchestration) error { burst(); return nil })
			saga.Compensate(o, &err)
			return 0, err
		case "local activity":
			return local.Call(o, way)
		}
		return 0, o.Sleep(1)
	})
	return r
}

// The stack of a panic shows user code only, however it is called. Tests count as user code.
func TestPanicStacksShowUserCodeOnly(t *testing.T) {
	r := burstingRegistry()
	if err := r.Err(); err != nil {
		t.Fatal(err)
	}
	e := NewOrchestrators(r, quiet(Options{}))
	defer e.Close(t.Context())
	check := func(way string, f *history.Failure) {
		t.Helper()
		if f = withStack(f); f == nil || f.Message != "boom" || !strings.Contains(f.Stack, "executor.burst\n") {
			t.Errorf("%s: %+v", way, f)
			return
		}
		for i, line := range strings.Split(strings.TrimSpace(f.Stack), "\n") {
			if i%2 == 1 && !strings.Contains(line, "/stack_test.go:") {
				t.Errorf("%s: the stack has %s:\n%s", way, strings.TrimSpace(line), f.Stack)
			}
		}
	}
	start := func(way string) (*instance, history.Episode) {
		i := newInstance(way, "ways")
		i.letFail = true
		return i, i.episode(t, e, &history.ExecutionStarted{Name: i.name, ExecutionID: "e", Input: history.Payload(strconv.Quote(way))})
	}
	for _, way := range []string{"orchestrator", "interceptor", "scope", "coroutine", "saga", "local activity"} {
		_, episode := start(way)
		if end := episode.Completion(); end == nil {
			t.Errorf("%s: it did not end", way)
		} else {
			check(way, end.Failure)
		}
	}
	i, _ := start("retry handler")
	check("retry handler", i.episode(t, e, &history.TaskFailed{TaskID: firstCall, Failure: &history.Failure{Message: "no"}}).Completion().Failure)

	i, _ = start("")
	updated := i.episode(t, e, &history.UpdateRequested{Request: "1", Name: doBurst.Name(), Input: history.Payload(`""`)})
	check("update handler", updated.Decided[0].Body.(*history.UpdateCompleted).Failure)
	checked, err := e.Episode(t.Context(), i.request(&history.UpdateRequested{Request: "2", Name: checkOnly.Name(), Input: history.Payload(`""`)}))
	if err != nil {
		t.Fatal(err)
	}
	check("update check", checked.Unrecorded[0].Failure)
	req := i.request()
	req.Arrived = nil
	answer, err := e.Query(t.Context(), contract.Inquiry{Execution: req, Query: askBurst.Name(), Input: history.Payload(`""`)})
	if err != nil {
		t.Fatal(err)
	}
	check("query handler", answer.Failure)

	activity := task(bursts.Name())
	result, _ := NewActivities(r, Options{}).Run(t.Context(), activity, unheard)
	check("activity", result.Failure)
	activity.Input = history.Payload(`"interceptor"`)
	result, _ = NewActivities(r, Options{}).Run(t.Context(), activity, unheard)
	check("interceptor of activities", result.Failure)

	batch, err := NewEntities(r, quiet(Options{})).Operations(t.Context(), operations("", `burst ""`, `burst "interceptor"`))
	if err != nil {
		t.Fatal(err)
	}
	check("operation", batch.Results[0].Failure)
	check("interceptor of operations", batch.Results[1].Failure)
}

// The error of code that decides anything else than was recorded names the user's line.
func TestCallSitesAreUserCode(t *testing.T) {
	var site string
	decide := func(o *reprise.Orchestration) {
		_, file, line, _ := runtime.Caller(0)
		site = filepath.Base(file) + ":" + strconv.Itoa(line+2)
		work.Start(o, 1)
	}
	r := reprise.NewRegistry()
	reprise.Bind(r, ways, func(o *reprise.Orchestration, way string) (int, error) {
		switch way {
		case "orchestrator":
			decide(o)
		case "scope":
			return 0, o.Scope(func(o *reprise.Orchestration) error { decide(o); return o.Sleep(1) })
		case "coroutine":
			o.Go(decide)
		case "update handler":
			doBurst.Handle(o, func(string) (int, error) { decide(o); return 0, nil })
		}
		return 0, o.Sleep(1)
	})
	e := NewOrchestrators(r, quiet(Options{}))
	defer e.Close(t.Context())
	for _, way := range []string{"orchestrator", "scope", "coroutine", "update handler"} {
		i := newInstance(way, "ways")
		i.letFail = true
		i.episode(t, e, &history.ExecutionStarted{Name: i.name, ExecutionID: "e", Input: history.Payload(strconv.Quote(way))},
			&history.UpdateRequested{Request: "1", Name: doBurst.Name(), Input: history.Payload(`""`)})
		for n, event := range i.recorded {
			if _, ok := event.Body.(*history.TaskScheduled); ok {
				i.recorded[n].Body = &history.TaskScheduled{Name: "another"}
			}
		}
		e.Forget(i.key)
		_, err := e.Episode(t.Context(), i.request(&history.TimerFired{}))
		var differs *history.NondeterminismError
		if !errors.As(err, &differs) || differs.Site != site {
			t.Errorf("%s: %v; it should name %s", way, err, site)
		}
	}
}

// withStack returns the first failure in f that has a stack, or nil.
func withStack(f *history.Failure) *history.Failure {
	if f == nil || f.Stack != "" {
		return f
	}
	for _, inner := range f.Inner {
		if found := withStack(inner); found != nil {
			return found
		}
	}
	return nil
}

//go:build long

package durablehttp

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

var began = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// run simulates a cluster for one orchestration. Activities and children run at once, and
// timers fire in virtual time. Each episode replays the history first, so that a
// nondeterministic decision fails the test.
type run struct {
	t        *testing.T
	registry *reprise.Registry
	now      time.Time
	waits    []time.Duration // of its timers
	jitter   []time.Duration // of the timers that have some
	closes   []time.Duration // of its requests: when they end, begun or not
	holds    []time.Duration // of the limiter
	tasks    []*history.TaskScheduled
	toCheck  []history.StepToCheck // at the end
}

// play runs fn as an orchestrator on a node with the configuration.
func play(t *testing.T, cfg Config, fn func(o *reprise.Orchestration) error) *run {
	t.Helper()
	r := &run{t: t, registry: reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler))), now: began}
	return r.play(cfg, fn)
}

func (r *run) play(cfg Config, fn func(o *reprise.Orchestration) error) *run {
	t := r.t
	t.Helper()
	if err := Bind(r.registry, cfg); err != nil {
		t.Fatal(err)
	}
	reprise.Bind(r.registry, reprise.NewOrchestrator[reprise.None, reprise.None]("test"),
		func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) { return reprise.None{}, fn(o) })
	if err := r.registry.Err(); err != nil {
		t.Fatal(err)
	}
	if end := r.execute(&history.ExecutionStarted{Name: "test", ExecutionID: "00ff"}); end.Failure != nil {
		t.Fatal(reprise.ErrorOf(reprise.JSON, end.Failure))
	}
	return r
}

func (r *run) execute(started *history.ExecutionStarted) *history.ExecutionCompleted {
	r.t.Helper()
	program, err := r.registry.OrchestratorOf(started.Name, "")
	if err != nil {
		r.t.Fatal(err)
	}
	var recorded, ready []history.Event
	timers := map[int32]time.Time{}
	arrived := history.Body(started)
	for {
		events := []history.Event{{ID: history.NoID, Time: r.now, Body: history.OrchestratorStarted{}}, {ID: history.NoID, Time: r.now, Body: arrived}}
		x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
		x.SetFormatLevel(history.NewestLevel)
		if err := x.Replay(recorded); err != nil {
			r.t.Fatal(err)
		}
		episode, err := x.Run(events)
		if err != nil {
			r.t.Fatal(err)
		}
		unload(x)
		recorded = append(append(recorded, events...), episode.Decided...)
		if end := episode.Completion(); end != nil {
			r.toCheck = episode.ToCheck
			return end
		}
		for _, j := range episode.Jitter {
			r.jitter = append(r.jitter, j.Most)
		}
		for _, e := range episode.Decided {
			switch b := e.Body.(type) {
			case *history.TimerCreated:
				timers[e.ID] = b.FireAt
				r.waits = append(r.waits, b.FireAt.Sub(r.now))
			case *history.TimerCanceled:
				delete(timers, b.TimerID)
			case *history.PatchApplied:
			default:
				ready = append(ready, e)
			}
		}
		arrived, ready = r.next(started, ready, timers)
	}
}

// next returns the next event: an outcome, or else the first timer.
func (r *run) next(started *history.ExecutionStarted, ready []history.Event, timers map[int32]time.Time) (history.Body, []history.Event) {
	r.t.Helper()
	if len(ready) > 0 {
		return r.outcome(started, ready[0]), ready[1:]
	}
	first := int32(-1)
	for id, at := range timers {
		if first < 0 || at.Before(timers[first]) {
			first = id
		}
	}
	if first < 0 {
		r.t.Fatal("the orchestration waits for nothing")
	}
	r.now = timers[first]
	delete(timers, first)
	return &history.TimerFired{TimerID: first, FireAt: r.now}, ready
}

func (r *run) outcome(started *history.ExecutionStarted, e history.Event) history.Body {
	r.t.Helper()
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		r.closes = append(r.closes, b.Options.ScheduleToClose)
		r.tasks = append(r.tasks, b)
		fn, _ := r.registry.Activity(b.Name)
		result, failure := fn(reprise.ContextWithAttempt(context.Background(), reprise.AttemptInfo{Tags: b.Tags}), b.Input)
		if d := failure.HoldAll(); d > 0 {
			r.holds = append(r.holds, d)
		}
		if failure != nil {
			return &history.TaskFailed{TaskID: e.ID, Failure: failure}
		}
		return &history.TaskCompleted{TaskID: e.ID, Result: result}
	case *history.SubOrchestrationInstanceCreated:
		end := r.execute(&history.ExecutionStarted{Name: b.Name, Input: b.Input, ExecutionID: history.ChildExecution(started.ExecutionID, e.ID)})
		if end.Failure != nil {
			return &history.SubOrchestrationInstanceFailed{TaskID: e.ID, Failure: end.Failure}
		}
		return &history.SubOrchestrationInstanceCompleted{TaskID: e.ID, Result: end.Result}
	}
	r.t.Fatalf("unexpected decision %s", history.Describe(e))
	return nil
}

// unload closes an execution on its own goroutine, because closing may end the goroutine.
func unload(x *engine.Execution) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		x.Close()
	}()
	<-done
}

// received is a request that a test server received.
type received struct {
	*http.Request
	body string
}

// endpoint is a local server. It answers each request with the next handler, and then always
// with the last one.
type endpoint struct {
	*httptest.Server
	mu       sync.Mutex // guards requests
	requests []received
}

type answer func(w http.ResponseWriter, r *http.Request)

func serve(t *testing.T, answers ...answer) *endpoint {
	e := unstarted(t, answers...)
	e.Start()
	return e
}

func unstarted(t *testing.T, answers ...answer) *endpoint {
	e := &endpoint{}
	e.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Errorf("read the body: %v", err)
		}
		e.mu.Lock()
		n := len(e.requests)
		e.requests = append(e.requests, received{r, string(body)})
		e.mu.Unlock()
		answers[min(n, len(answers)-1)](w, r)
	}))
	t.Cleanup(e.Close)
	return e
}

func (e *endpoint) got() []received {
	//reprisevet:ignore orchestrators of tests look at what has been sent so far
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.requests)
}

// allowed returns a configuration that allows only these servers.
func allowed(servers ...*endpoint) Config {
	var cfg Config
	for _, s := range servers {
		u, _ := url.Parse(s.URL)
		cfg.AllowedHosts = append(cfg.AllowedHosts, u.Host)
		cfg.AllowPrivate = append(cfg.AllowPrivate, u.Host)
	}
	return cfg
}

// status returns a handler that answers with a status, a body and headers (name, value, …).
func status(code int, body string, header ...string) answer {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.WriteHeader(code)
		_, _ = w.Write([]byte(body))
	}
}

// broken closes the connection in the middle of a response.
func broken(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Length", "10")
	w.WriteHeader(200)
	_ = http.NewResponseController(w).Flush()
	panic(http.ErrAbortHandler)
}

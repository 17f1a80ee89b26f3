package executor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

var (
	work    = reprise.NewActivity[int, int]("work")
	count   = reprise.NewOrchestrator[int, int]("count")
	blocked = reprise.NewOrchestrator[int, int]("blocked")
)

// instance acts as the leader of one instance.
type instance struct {
	kept      func(context.Context) ([]history.KeptDecision, error)
	key       contract.ExecutionKey
	name      string
	episodes  int64
	recorded  []history.Event
	letFail   bool // a panic fails the run
	histories int  // how often the history was read
}

func newInstance(id, name string) *instance {
	return &instance{name: name, key: contract.ExecutionKey{Partition: 1, Epoch: 5, Hub: "default", Instance: history.InstanceID(id), Execution: "e"}}
}

func (i *instance) request(bodies ...history.Body) contract.EpisodeRequest {
	arrived := []history.Event{{ID: history.NoID, Time: time.Unix(1000, 0), Body: history.OrchestratorStarted{}}}
	for _, b := range bodies {
		arrived = append(arrived, history.Event{ID: history.NoID, Time: time.Unix(1000, 0), Body: b})
	}
	recorded := i.recorded
	return contract.EpisodeRequest{
		Key: i.key, Name: i.name, Episodes: i.episodes, Arrived: arrived, LetFail: i.letFail, Kept: i.kept,
		History: func(context.Context) ([]history.Event, error) { i.histories++; return recorded, nil },
	}
}

// episode runs one episode and records it.
func (i *instance) episode(t *testing.T, e *Orchestrators, bodies ...history.Body) history.Episode {
	t.Helper()
	req := i.request(bodies...)
	episode, err := e.Episode(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	i.recorded = append(append(i.recorded, req.Arrived...), episode.Decided...)
	i.episodes++
	return episode
}

func (i *instance) start(t *testing.T, e *Orchestrators) history.Episode {
	t.Helper()
	return i.episode(t, e, &history.ExecutionStarted{Name: i.name, ExecutionID: "e", Input: history.Payload("3")})
}

// firstCall is the ID of a run's first call. Its first decision records its rules.
const firstCall = 1

// completed returns the result of a call. The first one has the number 0.
func completed(number int32) history.Body {
	return &history.TaskCompleted{TaskID: firstCall + number, Result: history.Payload("1")}
}

// registry has two orchestrators. "count" runs as many activities as its input says, and
// counts how often it is unloaded. "blocked" waits for gate.
func registry(unwound *atomic.Int64, gate chan struct{}) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, count, func(o *reprise.Orchestration, n int) (sum int, err error) {
		finished := false
		defer func() {
			if !finished {
				unwound.Add(1) // unloading runs beside the test
			}
		}()
		for range n {
			v, err := work.Call(o, 1)
			if err != nil {
				return 0, err
			}
			sum += v
		}
		finished = true
		return sum, nil
	})
	reprise.Bind(r, blocked, func(o *reprise.Orchestration, n int) (int, error) {
		//reprisevet:ignore it blocks on purpose
		blockHere(gate)
		return work.Call(o, n)
	})
	return r
}

//go:noinline
func blockHere(gate chan struct{}) { <-gate }

func quiet(o Options) Options {
	o.Logger = slog.New(slog.NewTextHandler(io.Discard, nil))
	return o
}

func TestKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwound atomic.Int64
		e := NewOrchestrators(registry(&unwound, nil), quiet(Options{}))
		i := newInstance("a", "count")
		i.start(t, e)
		i.episode(t, e, completed(0))
		if k := e.Kept(); k.Executions != 1 || k.Bytes <= 0 || k.Hits != 1 || k.Misses != 0 || i.histories != 0 {
			t.Errorf("kept %+v, the history was read %d times", k, i.histories)
		}

		// The last episode was never recorded, so the kept execution is ahead of the request.
		// It is rebuilt.
		if _, err := e.Episode(t.Context(), i.request(completed(1))); err != nil {
			t.Fatal(err)
		}
		i.episode(t, e, completed(1))
		synctest.Wait()
		if i.histories != 1 || unwound.Load() != 1 {
			t.Errorf("the history was read %d times, %d executions unwound", i.histories, unwound.Load())
		}
		last := i.episode(t, e, completed(2))
		if c := last.Completion(); c == nil || string(c.Result) != "3" {
			t.Errorf("the end: %v", last.Decided)
		}
		if k := e.Kept(); k.Executions != 0 || k.Bytes != 0 {
			t.Errorf("after the end, %+v are kept", k)
		}
	})
}

func TestForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwound atomic.Int64
		e := NewOrchestrators(registry(&unwound, nil), quiet(Options{}))
		a, b, other := newInstance("a", "count"), newInstance("b", "count"), newInstance("c", "count")
		other.key.Epoch = 6
		for _, i := range []*instance{a, b, other} {
			i.start(t, e)
		}
		e.Forget(a.key)
		e.Forget(a.key)
		e.ForgetEpoch(1, 5)
		synctest.Wait()
		if n := e.Kept().Executions; n != 1 || unwound.Load() != 2 {
			t.Errorf("%d kept, %d unwound", n, unwound.Load())
		}
		a.episode(t, e, completed(0))
		if a.histories != 1 {
			t.Errorf("the history was read %d times", a.histories)
		}
		if err := e.Close(t.Context()); err != nil || unwound.Load() != 4 {
			t.Errorf("close: %v, %d unwound", err, unwound.Load())
		}
		if _, err := e.Episode(t.Context(), b.request(completed(0))); err == nil {
			t.Error("an episode ran after the close")
		}
	})
}

func TestBounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwound atomic.Int64
		e := NewOrchestrators(registry(&unwound, nil), quiet(Options{KeptExecutions: 2}))
		for _, id := range []string{"a", "b", "c"} {
			newInstance(id, "count").start(t, e)
		}
		if k := e.Kept(); k.Executions != 2 {
			t.Errorf("%d executions are kept, want 2", k.Executions)
		}

		// An execution that may hold more than the whole cache evicts no other.
		small := NewOrchestrators(registry(&unwound, nil), quiet(Options{KeptBytes: 10 * executionBytes}))
		for i := range 8 {
			newInstance(fmt.Sprint("d", i), "count").start(t, small)
		}
		large := newInstance("l", "count")
		large.episode(t, small, &history.ExecutionStarted{Name: "count", ExecutionID: "e", Input: history.Payload("3" + strings.Repeat(" ", 10*executionBytes))})
		if k := small.Kept(); k.Executions != 8 || k.Bytes != 8*(executionBytes+pendingBytes+2) {
			t.Errorf("%d executions of %d bytes are kept, want the 8 small ones", k.Executions, k.Bytes)
		}
		_ = e.Close(t.Context())
		_ = small.Close(t.Context())
	})
}

// Executions that take turns are a little too many to be kept. Most episodes must still find
// theirs.
func TestFewTooManyExecutions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const kept, rounds = 100, 12
		var unwound atomic.Int64
		e := NewOrchestrators(registry(&unwound, nil), quiet(Options{KeptExecutions: kept}))
		var all []*instance
		for i := range kept * 6 / 5 {
			in := newInstance(fmt.Sprint(i), "count")
			in.episode(t, e, &history.ExecutionStarted{Name: "count", ExecutionID: "e", Input: history.Payload(fmt.Sprint(2 * rounds))})
			all = append(all, in)
		}
		for round := range int32(rounds) {
			for _, in := range all {
				in.episode(t, e, completed(round))
			}
		}
		if k := e.Kept(); k.Hits+k.Misses != uint64(rounds*len(all)) || k.Hits < 2*k.Misses-k.Misses/2 {
			t.Errorf("%d episodes found their execution in memory, %d did not", k.Hits, k.Misses)
		}
		_ = e.Close(t.Context())
	})
}

// The default size has room for the documented number of executions.
func TestDefaultBounds(t *testing.T) {
	var o Options
	o.fill()
	if room := o.KeptBytes / executionBytes; room < int64(o.KeptExecutions) {
		t.Errorf("there is room for %d executions, want %d", room, o.KeptExecutions)
	}
}

func TestStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwound atomic.Int64
		gate := make(chan struct{})
		var logged strings.Builder
		options := Options{TurnLimit: time.Minute, Logger: slog.New(slog.NewTextHandler(&logged, nil))}
		e := NewOrchestrators(registry(&unwound, gate), options)
		i := newInstance("a", "blocked")
		start := &history.ExecutionStarted{Name: "blocked", ExecutionID: "e", Input: history.Payload("3")}
		began := time.Now()
		ctx, cancel := context.WithCancel(t.Context())
		first := make(chan error, 1)
		go func() {
			_, err := e.Episode(ctx, i.request(start))
			first <- err
		}()
		time.Sleep(time.Minute) // the limit of a turn
		synctest.Wait()
		// It does not run a second time, not even for a new leadership.
		cancel()
		i.key.Epoch = 9
		second := make(chan int, 1)
		go func() { second <- len(i.episode(t, e, start).Decided) }()
		synctest.Wait()
		list := e.Stuck()
		if len(list) != 1 || list[0].Instance != "a" || !list[0].Since.Equal(began) || !strings.Contains(list[0].Stack, "blockHere") {
			t.Errorf("stuck: %+v", list)
		}
		if !strings.HasPrefix(list[0].Stack, "github.com/reprise-run/reprise/internal/executor.blockHere") {
			t.Errorf("the user's code is not first in\n%s", list[0].Stack)
		}
		if !strings.Contains(logged.String(), "blockHere") || strings.Count(logged.String(), "does not yield") != 1 {
			t.Errorf("log: %s", &logged)
		}
		// Others continue.
		other := newInstance("b", "count")
		other.start(t, e)

		select {
		case err := <-first:
			t.Fatalf("the first ended: %v", err)
		case <-second:
			t.Fatal("the second ran beside the first")
		default:
		}

		close(gate)
		synctest.Wait()
		if list := e.Stuck(); len(list) != 0 {
			t.Errorf("still stuck: %+v", list)
		}
		// The outcome of the first is discarded, and the second is correct.
		if err := <-first; err != nil {
			t.Errorf("first: %v", err)
		}
		if n := <-second; n != firstCall+1 {
			t.Errorf("the second decided %d", n)
		}
		if err := e.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestEpisodeContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwound atomic.Int64
		gate := make(chan struct{})
		e := NewOrchestrators(registry(&unwound, gate), quiet(Options{TurnLimit: time.Hour}))
		i := newInstance("a", "blocked")
		start := &history.ExecutionStarted{Name: "blocked", ExecutionID: "e", Input: history.Payload("3")}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		first, second := make(chan error, 1), make(chan error, 1)
		go func() {
			_, err := e.Episode(t.Context(), i.request(start))
			first <- err
		}()
		synctest.Wait()
		// The second waits until the first has ended.
		go func() {
			_, err := e.Episode(ctx, i.request(start))
			second <- err
		}()
		if err := <-second; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("second: %v", err)
		}
		close(gate)
		if err := <-first; err != nil {
			t.Errorf("first: %v", err)
		}
		// A leadership that has ended gets no outcome, and nothing is kept for it.
		i.key.Epoch = 9
		if _, err := e.Episode(ctx, i.request(start)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("third: %v", err)
		}
		if n := e.Kept().Executions; n != 1 {
			t.Errorf("%d kept", n)
		}
		if err := e.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestEpisodeErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var unwound atomic.Int64
		e := NewOrchestrators(registry(&unwound, nil), quiet(Options{KeptExecutions: -1}))
		if _, err := e.Episode(t.Context(), newInstance("a", "unknown").request()); !errors.Is(err, contract.ErrUnbound) {
			t.Errorf("unbound: %v", err)
		}
		i := newInstance("b", "count")
		i.start(t, e)
		broken := errors.New("broken")
		req := i.request(completed(0))
		req.History = func(context.Context) ([]history.Event, error) { return nil, broken }
		if _, err := e.Episode(t.Context(), req); !errors.Is(err, broken) {
			t.Errorf("history: %v", err)
		}
		i.recorded[len(i.recorded)-1].Body = &history.TaskScheduled{Name: "other"}
		var nondeterminism *history.NondeterminismError
		if _, err := e.Episode(t.Context(), i.request(completed(0))); !errors.As(err, &nondeterminism) || !strings.HasPrefix(nondeterminism.Site, "orchestrators_test.go:") {
			t.Errorf("nondeterminism: %v", err)
		}
		if err := e.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// An execution that is forgotten while it runs is not kept afterwards.
func TestForgetBusy(t *testing.T) {
	for name, forget := range map[string]func(*Orchestrators, contract.ExecutionKey){
		"one":   func(e *Orchestrators, key contract.ExecutionKey) { e.Forget(key) },
		"epoch": func(e *Orchestrators, key contract.ExecutionKey) { e.ForgetEpoch(key.Partition, key.Epoch) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var unwound atomic.Int64
				gate := make(chan struct{})
				e := NewOrchestrators(registry(&unwound, gate), quiet(Options{TurnLimit: time.Hour}))
				i := newInstance("a", "blocked")
				ended := make(chan error, 1)
				go func() {
					_, err := e.Episode(t.Context(), i.request(&history.ExecutionStarted{Name: "blocked", ExecutionID: "e", Input: history.Payload("3")}))
					ended <- err
				}()
				synctest.Wait()
				forget(e, i.key)
				close(gate)
				if err := <-ended; err != nil {
					t.Error(err)
				}
				synctest.Wait()
				if n := e.Kept().Executions; n != 0 {
					t.Errorf("%d kept", n)
				}
			})
		})
	}
}

// BenchmarkSequence runs 100 activities in sequence through the executor.
func BenchmarkSequence(b *testing.B) {
	for name, kept := range map[string]int{"kept": 1, "replayed": -1} {
		b.Run(name, func(b *testing.B) {
			var unwound atomic.Int64
			e := NewOrchestrators(registry(&unwound, nil), quiet(Options{KeptExecutions: kept}))
			for b.Loop() {
				i := newInstance("a", "count")
				body := history.Body(&history.ExecutionStarted{Name: "count", ExecutionID: "e", Input: history.Payload("100")})
				for id := int32(0); ; id++ {
					req := i.request(body)
					episode, err := e.Episode(b.Context(), req)
					if err != nil {
						b.Fatal(err)
					}
					if episode.Completion() != nil {
						break
					}
					i.recorded = append(append(i.recorded, req.Arrived...), episode.Decided...)
					i.episodes++
					body = completed(id)
				}
			}
			if err := e.Close(context.Background()); err != nil {
				b.Fatal(err)
			}
		})
	}
}

package executor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/memory"
)

var (
	fetch = reprise.NewActivity[reprise.Raw, reprise.Raw]("fetch")
	// Both fetch for ever. One keeps the results.
	hoards  = reprise.NewOrchestrator[int, int]("hoards")
	forgets = reprise.NewOrchestrator[int, int]("forgets")
)

// smallExecutor has the smallest budget: 12 MiB for kept executions, and 24 MiB for one.
func smallExecutor(t *testing.T) *Orchestrators {
	return smallExecutorOf(t, reprise.NewRegistry())
}

func smallExecutorOf(t *testing.T, r *reprise.Registry) *Orchestrators {
	reprise.Bind(r, hoards, func(o *reprise.Orchestration, _ int) (int, error) {
		var all []reprise.Raw
		for {
			data, err := fetch.Call(o, nil)
			if err != nil {
				return len(all), err
			}
			all = append(all, data)
		}
	})
	reprise.Bind(r, forgets, func(o *reprise.Orchestration, _ int) (int, error) {
		for {
			if _, err := fetch.Call(o, make(reprise.Raw, 1000)); err != nil {
				return 0, err
			}
		}
	})
	runtime.GC()
	e := NewOrchestrators(r, quiet(Options{Memory: memory.Divide(memory.Minimum)}))
	t.Cleanup(func() {
		if err := e.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return e
}

// mib is every result, so that the histories of the tests take no memory.
var mib = make(history.Payload, 1<<20)

// fetched is [completed] with a large result.
func fetched(number int) history.Body {
	return &history.TaskCompleted{TaskID: firstCall + int32(number), Result: mib}
}

// turnWith returns a recorded turn that makes the call with a number.
func (i *instance) turnWith(arrived history.Body, number int, call *history.TaskScheduled) []history.Event {
	turn := i.request(arrived).Arrived
	if number == 0 {
		turn = append(turn, history.Event{Body: history.EditionRecord(2)})
	}
	return append(turn, history.Event{ID: firstCall + int32(number), Body: call})
}

// Together the histories are twenty times as large as the cache.
func TestCacheCountsWhatExecutionsHold(t *testing.T) {
	for name, wantReplays := range map[string]bool{"forgets": false, "hoards": true} {
		t.Run(name, func(t *testing.T) {
			e := smallExecutor(t)
			var all []*instance
			for i := range 24 {
				all = append(all, newInstance(fmt.Sprint(i), name))
				all[i].start(t, e)
			}
			for step := 0; step < 10 && e.Kept().Misses == 0; step++ {
				for _, in := range all {
					in.episode(t, e, fetched(step))
				}
			}
			if k := e.Kept(); k.Misses > 0 != wantReplays || k.Bytes > e.options.KeptBytes {
				t.Errorf("%+v; the cache has %d bytes", k, e.options.KeptBytes)
			}
		})
	}
}

// What a rewind has kept is larger than the cache. A replay for each turn would take quadratic time.
func TestLargeRewindIsReadOnce(t *testing.T) {
	e, in, reads := smallExecutor(t), newInstance("a", "forgets"), 0
	in.kept = func(context.Context) ([]history.KeptDecision, error) {
		reads++
		return slices.Repeat([]history.KeptDecision{{Intent: history.Intent{Kind: history.KindTaskScheduled, Name: "later"}, Input: mib}}, 20), nil
	}
	in.start(t, e)
	for step := range int32(10) {
		in.episode(t, e, completed(step))
	}
	if reads != 1 {
		t.Errorf("the kept decisions were read %d times", reads)
	}
}

// The service around the node has loaded more data than the node's whole budget.
func TestDataOfTheServiceCausesNoReplays(t *testing.T) {
	e, in := smallExecutor(t), newInstance("a", "forgets")
	data := make([]byte, 2*memory.Minimum)
	defer runtime.KeepAlive(data)
	runtime.GC()
	in.start(t, e)
	for step := range 20 {
		in.episode(t, e, fetched(step))
	}
	if k := e.Kept(); k.Misses > 0 {
		t.Errorf("%d of 20 steps were replays", k.Misses)
	}
}

func TestReplayOfAHistoryLargerThanTheNode(t *testing.T) {
	const steps = 200
	for name, want := range map[string]error{"forgets": nil, "hoards": contract.ErrNoMemory} {
		t.Run(name, func(t *testing.T) {
			e, in := smallExecutor(t), newInstance("a", name)
			req := in.request(fetched(steps))
			req.Episodes = steps + 1
			req.Pages = func(_ context.Context, fn func([]history.Event) error) error {
				var arrived history.Body = &history.ExecutionStarted{Name: name, ExecutionID: "e"}
				for step := range steps + 1 {
					if err := fn(in.turnWith(arrived, step, &history.TaskScheduled{Name: "fetch"})); err != nil {
						return err
					}
					arrived = fetched(step)
				}
				return nil
			}
			episode, err := e.Episode(t.Context(), req)
			if !errors.Is(err, want) || err == nil && episode.Decided[0].ID != firstCall+steps+1 {
				t.Errorf("decided %v with error %v, want %v", episode.Decided, err, want)
			}
		})
	}
}

// An earlier release has given each step of a saga another input. Together they are larger than the node.
func TestRecordedInputsOfASagaHaveABound(t *testing.T) {
	const steps = 200
	for name, c := range map[string]struct {
		newBytes int // in each input
		want     error
	}{"conversation": {100, nil}, "unrelated": {len(mib), contract.ErrNoMemory}} {
		t.Run(name, func(t *testing.T) {
			r := reprise.NewRegistry()
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("saga"), func(o *reprise.Orchestration, _ int) (_ int, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				for i := 0; i < steps && err == nil; i++ {
					_, err = reprise.Step(o, &saga, fetch, fetch, nil).Await(o)
				}
				return 0, errors.Join(err, errors.New("no stock"))
			})
			e, in := smallExecutorOf(t, r), newInstance("a", "saga")
			input, random := slices.Clone(mib), rand.NewChaCha8([32]byte{})
			req := in.request(completed(steps - 1))
			req.Episodes = steps
			req.Pages = func(_ context.Context, fn func([]history.Event) error) error {
				var arrived history.Body = &history.ExecutionStarted{Name: "saga", ExecutionID: "e"}
				for step := range steps {
					input = append(input[c.newBytes:], make([]byte, c.newBytes)...)
					if _, err := random.Read(input[len(input)-c.newBytes:]); err != nil {
						return err
					}
					if err := fn(in.turnWith(arrived, step, &history.TaskScheduled{Name: "fetch", Input: input})); err != nil {
						return err
					}
					arrived = completed(int32(step))
				}
				return nil
			}
			episode, err := e.Episode(t.Context(), req)
			if !errors.Is(err, c.want) {
				t.Fatalf("got %v, want %v", err, c.want)
			}
			if err == nil && !bytes.Equal(history.PayloadOf(episode.Decided[0].Body), input) {
				t.Error("the first undo does not get the input of the last step")
			}
		})
	}
}

// A kept execution holds neither the result that its code has dropped, nor the input of the activity that it waits for.
func TestKeptExecutionHoldsNoPayloads(t *testing.T) {
	e, in := smallExecutor(t), newInstance("a", "forgets")
	in.start(t, e)
	payloads := func() []weak.Pointer[byte] {
		result := make(history.Payload, 1000)
		episode, err := e.Episode(t.Context(), in.request(&history.TaskCompleted{TaskID: firstCall, Result: result}))
		if err != nil {
			t.Fatal(err)
		}
		return []weak.Pointer[byte]{weak.Make(&result[0]), weak.Make(&history.PayloadOf(episode.Decided[0].Body)[0])}
	}()
	runtime.GC()
	if result, input := payloads[0].Value() != nil, payloads[1].Value() != nil; result || input || e.Kept().Executions != 1 {
		t.Errorf("%d executions are kept; with the result: %t, with the input: %t", e.Kept().Executions, result, input)
	}
}

func TestALargeTurnReservesMemoryAsItGrows(t *testing.T) {
	const item = 200_000
	items, local := reprise.NewStream[reprise.Raw]("items"), reprise.NewActivity[int, int]("local", reprise.Local())
	r, ran := reprise.NewRegistry(), false
	reprise.Bind(r, local, func(context.Context, int) (int, error) { ran = true; return 0, nil })
	reprise.Bind(r, hoards, func(o *reprise.Orchestration, _ int) (int, error) {
		fetch.Start(o, make(reprise.Raw, 3*item))
		for range 6 {
			if err := items.Publish(o, make(reprise.Raw, item)); err != nil {
				return 0, err
			}
		}
		return local.Call(o, 0)
	})
	e := NewOrchestrators(r, quiet(Options{}))
	defer e.Close(t.Context())
	var reserved []int
	req := newInstance("a", "hoards").request(&history.ExecutionStarted{Name: "hoards", ExecutionID: "e", Input: history.Payload("3")})
	req.Reserve = func(bytes int) { reserved = append(reserved, bytes/item) }
	episode, err := e.Episode(t.Context(), req)
	if want := []int{3, 4, 5, 6, 7, 8, 9}; err != nil || !slices.Equal(slices.Compact(reserved), want) {
		t.Errorf("it reserved %v items, want %v (%v)", reserved, want, err)
	}
	if ran || !episode.Paused() || len(episode.Published) != 6 {
		t.Errorf("the local activity ran (%v) before the %d items were committed", ran, len(episode.Published))
	}
}

func TestAWaitForMemoryIsNotBlamedOnTheCodeAfterwards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reprise.NewRegistry()
		reprise.Bind(r, hoards, func(o *reprise.Orchestration, _ int) (int, error) {
			fetch.Start(o, make(reprise.Raw, 1<<20))
			//reprisevet:ignore the test needs a turn that takes time
			time.Sleep(time.Second) // simulated work
			return 0, nil
		})
		var logged strings.Builder
		e := NewOrchestrators(r, Options{Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		defer e.Close(t.Context())
		req := newInstance("a", "hoards").request(&history.ExecutionStarted{Name: "hoards", ExecutionID: "e", Input: history.Payload("3")})
		req.Reserve = func(int) { time.Sleep(time.Minute) } // simulated
		if _, err := e.Episode(t.Context(), req); err != nil || logged.Len() > 0 {
			t.Errorf("error %v, log: %.200s", err, logged.String())
		}
	})
}

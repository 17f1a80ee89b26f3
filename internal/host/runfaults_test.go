package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// bareRun is a puppet's run without a node, so that a test can park it.
type bareRun struct {
	*engine.Execution
	past []history.Event
}

func newBareRun(t testing.TB, code puppetCode) *bareRun {
	g, _ := startPuppet(t, code)
	return bareRunOf(t, g)
}

func bareRunOf(t testing.TB, g *guest) *bareRun {
	x := engine.New(must(withSteps(g.orchestrator("main", "")).OrchestratorOf("main", "")), engine.Identity{Instance: "it", Execution: "1"})
	x.SetFormatLevel(math.MaxInt)
	t.Cleanup(func() {
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			x.Close()
		}()
		<-closed
	})
	return &bareRun{Execution: x}
}

func (r *bareRun) turn(bodies ...history.Body) (history.Episode, error) {
	var arrived []history.Event
	for _, body := range append([]history.Body{history.OrchestratorStarted{}}, bodies...) {
		arrived = append(arrived, history.Event{ID: history.NoID, Time: time.Unix(1e9, 0), Body: body})
	}
	episode, err := r.Run(arrived)
	r.past = append(append(r.past, arrived...), episode.Decided...)
	return episode, err
}

func (r *bareRun) begin(input string) (history.Episode, error) {
	return r.turn(&history.ExecutionStarted{Name: "main", ExecutionID: "1", Input: []byte(input)})
}

// results returns one for each activity that the episode has started.
func results(episode history.Episode, value string) (all []history.Body) {
	for _, e := range episode.Decided {
		if e.Body.Kind() == history.KindTaskScheduled {
			all = append(all, &history.TaskCompleted{TaskID: e.ID, Result: []byte(value)})
		}
	}
	return all
}

func TestMistakeParksTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		then         puppetCode
		result, want string
	}{
		"bug": {
			then: func(p puppetBlock) (json.RawMessage, *failure) {
				p.start("work", nil)
				return p.wait(frame{Op: "return", At: "/app/order.ts:7", Err: &failure{Message: "x is undefined", Bug: true, Stack: "at pay"}})
			},
			want: "the orchestrator panicked at order.ts:7: x is undefined\nat pay",
		},
		"error without a code": {
			then: func(puppetBlock) (json.RawMessage, *failure) { return nil, &failure{Message: "oops"} },
			want: "the orchestrator panicked: oops",
		},
		"wait for something else": {
			then: func(p puppetBlock) (json.RawMessage, *failure) {
				p.do(frame{Op: "start", At: "order.py:3", Target: activityTarget("work")})
				p.suspend(func(func()) {})
				return nil, nil
			},
			want: "at order.py:3: the orchestrator waits for something that is not durable",
		},
		"unknown option": {
			then: func(p puppetBlock) (json.RawMessage, *failure) {
				return p.await(p.do(frame{Op: "start", At: "order.ts:9", Target: &target{Kind: "activity", Name: "work", Options: []byte(`{"timout":1}`)}}))
			},
			want: "timout",
		},
		"broken": {
			then: func(p puppetBlock) (json.RawMessage, *failure) {
				p.do(frame{Op: "broken", At: "order.ts:8", Err: &failure{Message: "it waits for fetch", Bug: true}})
				return p.call("work", nil)
			},
			want: "at order.ts:8: it waits for fetch",
		},
		"background work that fails": {
			then: func(p puppetBlock) (json.RawMessage, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "background", At: "order.ts:6"}, func(puppetBlock) (json.RawMessage, *failure) {
					return nil, &failure{Message: "the lease is lost", Code: "lost"}
				})
			},
			want: "at order.ts:6: background work has failed: the lease is lost",
		},
		"result that does not fit": {result: unfitValue, want: `it does not read the output of activity "work"`},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBareRun(t, func(p puppetBlock) (json.RawMessage, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "saga"}, func(p puppetBlock) (json.RawMessage, *failure) {
					p.await(p.step("work", "release", 1))
					return c.then(p)
				})
			})
			episode, err := r.turn(results(must(r.begin("1")), c.result)...)
			got := fmt.Sprint(err)
			if parked, ok := errors.AsType[*engine.ParkedPanic](err); ok {
				got += "\n" + parked.Failure.Stack
			}
			if !strings.Contains(got, c.want) || strings.Contains(got, ".go:") || len(episode.Decided) > 0 {
				t.Errorf("got %q and %d decisions; want %q and none", got, len(episode.Decided), c.want)
			}
		})
	}
}

func TestBugThatMayFailUndoesTheSaga(t *testing.T) {
	bug := func(p puppetBlock) (json.RawMessage, *failure) {
		return p.wait(frame{Op: "return", Err: &failure{Message: "x is undefined", Bug: true}})
	}
	r := newBareRun(t, func(p puppetBlock) (json.RawMessage, *failure) {
		return p.waitWith(frame{Op: "block", Kind: "saga"}, func(p puppetBlock) (json.RawMessage, *failure) {
			p.with(frame{Op: "onFailure", Saga: p.id, Name: "the gift"}, func(p puppetBlock) (json.RawMessage, *failure) { return p.call("refund", nil) })
			then := func(in puppetBlock) (json.RawMessage, *failure) {
				in.await(in.do(frame{Op: "start", Target: activityTarget("work"), Saga: p.id, Undo: activityTarget("release")}))
				return bug(in)
			}
			return nil, p.gather(then, func(p puppetBlock) (json.RawMessage, *failure) {
				return p.waitWith(frame{Op: "block", Kind: "scope"}, then)
			})
		})
	})
	r.LetFail(true)
	episode, steps := must(r.begin("1")), ""
	for len(results(episode, "1")) > 0 {
		for _, e := range episode.Decided {
			if task, ok := e.Body.(*history.TaskScheduled); ok {
				steps += task.Name + " "
			}
		}
		episode = must(r.turn(results(episode, "1")...))
	}
	if end := episode.Completion(); steps != "work work release release refund " || end == nil || end.Failure.Message != "x is undefined" {
		t.Errorf("the steps are %q, and the end is %+v", steps, end)
	}
}

func TestInputThatDoesNotFitParksTheRun(t *testing.T) {
	_, err := newBareRun(t, nil).begin(unfitValue)
	if want := `it does not read the input of orchestration "main"`; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v; want %s", err, want)
	}
}

func TestGuestsLinesAreNamed(t *testing.T) {
	calls := func(activity string) puppetCode {
		return func(p puppetBlock) (json.RawMessage, *failure) {
			future := p.do(frame{Op: "start", At: "/app/order.ts:4", Target: activityTarget(activity)})
			return p.wait(frame{Op: "await", At: "/app/order.ts:5", Of: []int{future}})
		}
	}
	r := newBareRun(t, calls("work"))
	must(r.begin("1"))
	stack, _, _ := r.Query(history.StackQuery, nil)
	if want := `"waitsIn":"await","frames":[{"function":"main","file":"/app/order.ts","line":5}]`; !strings.Contains(string(stack), want) {
		t.Errorf("the stack is %s; want %s", stack, want)
	}
	for want, code := range map[string]puppetCode{
		"order.ts:4": calls("release"),
		"order.py:8": func(p puppetBlock) (json.RawMessage, *failure) {
			return p.wait(frame{Op: "await", At: `C:\app\order.py:8`, Of: []int{p.event("go")}})
		},
	} {
		err := newBareRun(t, code).Replay(r.past)
		if differs, ok := errors.AsType[*history.NondeterminismError](err); !ok || differs.Site != want {
			t.Errorf("got %v; want a difference at %s", err, want)
		}
	}
}

func TestRecordedRepairsAChangeWithoutAPatch(t *testing.T) {
	repaired := func(p puppetBlock) (json.RawMessage, *failure) {
		if had, _ := p.wait(frame{Op: "recorded", Target: activityTarget("release")}); string(had) == "true" {
			return p.call("release", nil)
		}
		return p.call("work", nil)
	}
	for _, activity := range []string{"work", "release"} {
		r := newBareRun(t, func(p puppetBlock) (json.RawMessage, *failure) { return p.call(activity, nil) })
		must(r.begin("1"))
		if err := newBareRun(t, repaired).Replay(r.past); err != nil {
			t.Errorf("a history with %s: %v", activity, err)
		}
	}
}

func TestTheStackOfABrokenRunShowsTheBug(t *testing.T) {
	var number int64
	g, _ := startPuppet(t, func(p puppetBlock) (json.RawMessage, *failure) {
		number = p.number
		return p.await(p.event("go"))
	})
	r := bareRunOf(t, g)
	must(r.begin("1"))
	g.find(number).deliver(frame{Op: "broken", At: "order.ts:8", Err: &failure{Message: "it waits for fetch"}})
	const want = "at order.ts:8: it waits for fetch"
	if _, failed, _ := r.Query(history.StackQuery, nil); failed == nil || !strings.Contains(failed.Message, want) {
		t.Errorf("the stack gives %+v", failed)
	}
	if _, err := r.turn(); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("the next turn gives %v", err)
	}
}

func TestQueryChangesNothing(t *testing.T) {
	r := newBareRun(t, func(p puppetBlock) (json.RawMessage, *failure) {
		p.with(frame{Op: "onQuery", Name: "get"}, func(puppetBlock) (json.RawMessage, *failure) { p.start("work", nil); return nil, nil })
		return p.await(p.event("go"))
	})
	must(r.begin("1"))
	if _, failed, _ := r.Query("get", []byte(unfitValue)); failed == nil || failed.Code != "reprise.payload" {
		t.Errorf("an input that does not fit gives %+v", failed)
	}
	if _, failed, _ := r.Query("get", nil); failed == nil || !strings.Contains(failed.Message, "must not change anything") {
		t.Errorf("a step gives %+v", failed)
	}
}

func TestErrorTableForgetsTheOldest(t *testing.T) {
	var table errorTable
	oldest, large := table.failureOf(errDeclined), errors.New(strings.Repeat("x", 1<<20))
	var newest *failure
	for range 2 * maxErrorTableBytes >> 20 {
		newest = table.failureOf(large)
	}
	if table.bytes > maxErrorTableBytes || table.errorOf(newest) != large || !errors.Is(table.errorOf(&failure{Cause: newest}), large) {
		t.Errorf("the table has %d bytes, or lacks its newest error", table.bytes)
	}
	if err := table.errorOf(oldest); err == error(errDeclined) || !errors.Is(err, errDeclined) {
		t.Errorf("the oldest error came back as %#v", err)
	}
}

func TestUnfitHasTheConsequencesOfGo(t *testing.T) {
	r, misfit := reprise.NewRegistry(), errors.New("it is no number")
	reprise.Bind(r, stepWork, func(context.Context, int) (int, error) { return 0, &internalapi.Unfit{Err: misfit} })
	reprise.Bind(r, tallyAdd, func(_ *reprise.EntityContext, _ *int, n int) (int, error) {
		return 0, &internalapi.Unfit{State: n == 1, Err: misfit}
	})
	work, _ := r.Activity("work")
	if _, failed := work(t.Context(), []byte("1")); failed.Type != history.FailureNoKey {
		t.Errorf("the activity does not wait for other code: %+v", failed)
	}
	code, _ := r.Entity("tally")
	for input, want := range map[string]history.UnfitKind{"1": history.UnfitState, "2": history.UnfitInput} {
		run := code.Begin(reprise.EntityInfo{Entity: "@tally@a", Fit: history.FitBest}, nil)
		if run.Do("add", history.Trace{}, []byte(input)); run.Unfit() == nil || run.Unfit().Kind != want {
			t.Errorf("the operation with %s gives %+v; want %v", input, run.Unfit(), want)
		}
	}
}

// BenchmarkRun must take the same time per step at each size.
func BenchmarkRun(b *testing.B) {
	work := func(p puppetBlock) (json.RawMessage, *failure) { return p.call("work", nil) }
	for name, shape := range map[string]func(p puppetBlock, steps int){
		"loop": func(p puppetBlock, steps int) {
			for range steps {
				work(p)
			}
		},
		"fan-out": func(p puppetBlock, steps int) { p.gather(slices.Repeat([]puppetCode{work}, steps)...) },
		"pairs beside a wait": func(p puppetBlock, steps int) {
			p.spawn(func() { p.await(p.event("go")) })
			for range steps / 2 {
				p.gather(work, work)
			}
		},
	} {
		for _, steps := range []int{1000, 10_000} {
			b.Run(fmt.Sprint(name, "/", steps), func(b *testing.B) {
				for b.Loop() {
					r := newBareRun(b, func(p puppetBlock) (json.RawMessage, *failure) { shape(p, steps); return nil, nil })
					for episode := must(r.begin("1")); episode.Completion() == nil; {
						episode = must(r.turn(results(episode, "1")...))
					}
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*steps), "µs/step")
			})
		}
	}
}

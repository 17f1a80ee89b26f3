package authoring_test

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/replay"
)

var (
	fragile       = reprise.NewOrchestrator[int, int]("fragile")
	fragilePay    = reprise.NewActivity[int, int]("pay")
	fragileRefund = reprise.NewActivity[int, int]("refund")
	fragileAmend  = reprise.NewUpdate[int, int]("amend")
)

// fragileBody is what an order does after its payment. bug panics in the bad release.
type fragileBody func(o *reprise.Orchestration, saga *reprise.Saga, bug func()) error

// fragileRelease is a release of an order that pays, and refunds in two steps: a local one, and an ordinary one.
type fragileRelease struct {
	*reprise.Registry
	refunds int
}

func newFragile(body fragileBody, bad bool, opts ...reprise.RegistryOption) *fragileRelease {
	r := &fragileRelease{Registry: reprise.NewRegistry(opts...)}
	reprise.Bind(r.Registry, fragilePay, func(context.Context, int) (int, error) { return 0, nil })
	reprise.Bind(r.Registry, fragileRefund, func(context.Context, int) (int, error) { r.refunds++; return 0, nil })
	reprise.Bind(r.Registry, fragile, func(o *reprise.Orchestration, _ int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, fragilePay, fragileRefund, 0).Await(o); err != nil {
			return 0, err
		}
		saga.OnFailure(o, "fee", refundLocally)
		return 0, body(o, &saga, func() {
			if bad {
				panic("the bug")
			}
		})
	})
	return r
}

func refundLocally(o *reprise.Orchestration) error {
	_, err := fragileRefund.Call(o, 0, reprise.Local())
	return err
}

// episodes runs an order to its end.
func (r *fragileRelease) episodes(t *testing.T) (all [][]history.Event) {
	whole := &run{registry: r.Registry}
	whole.start(t, fragile.Name(), "0")
	for _, e := range whole.recorded {
		if e.Body.Kind() == history.KindOrchestratorStarted {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], e)
	}
	return all
}

// takeOver replays so many episodes, and then gives the code what has arrived in the others. It returns the last episode.
func (r *fragileRelease) takeOver(t *testing.T, episodes [][]history.Event, replayed int, prepare ...func(*engine.Execution)) (last history.Episode, err error) {
	program, err := r.OrchestratorOf(fragile.Name(), "")
	if err != nil {
		t.Fatal(err)
	}
	x := engine.New(program, engine.Identity{Hub: "default", Instance: "instance"})
	defer unload(x)
	x.SetLocalRunner((&run{registry: r.Registry}).local)
	err = x.Replay(slices.Concat(episodes[:replayed]...))
	for _, fn := range prepare {
		fn(x)
	}
	for i := replayed; i < len(episodes) && err == nil; i++ {
		last, err = x.Run(slices.DeleteFunc(slices.Clone(episodes[i]), func(e history.Event) bool { return e.ID != history.NoID }))
	}
	return last, err
}

var fragileBodies = map[string]struct {
	body fragileBody
	says string
}{
	"main function": {func(_ *reprise.Orchestration, _ *reprise.Saga, bug func()) error { bug(); return nil }, "the bug"},
	"coroutine": {func(o *reprise.Orchestration, _ *reprise.Saga, bug func()) error {
		o.Go(func(*reprise.Orchestration) { bug() })
		return o.Sleep(time.Second)
	}, "the bug"},
	"update handler": {func(o *reprise.Orchestration, _ *reprise.Saga, bug func()) error {
		fragileAmend.Handle(o, func(int) (int, error) { bug(); return 0, nil })
		tell.Start(o, [2]string{"amend", "1"})
		return o.Sleep(time.Second)
	}, "the bug"},
	"undo function": {func(o *reprise.Orchestration, saga *reprise.Saga, bug func()) error {
		saga.OnFailure(o, "last", func(*reprise.Orchestration) error { bug(); return nil })
		return errors.New("sold out")
	}, "the bug"},
	"saga in a deferred function": {func(o *reprise.Orchestration, _ *reprise.Saga, bug func()) (err error) {
		var inner reprise.Saga
		defer func() { inner.Compensate(o, &err) }()
		inner.OnFailure(o, "inner", refundLocally)
		bug()
		return nil
	}, "the bug"},
	"pending step": {func(o *reprise.Orchestration, saga *reprise.Saga, bug func()) error {
		paid := reprise.Step(o, saga, fragilePay, fragileRefund, 1)
		bug()
		_, err := paid.Await(o)
		return err
	}, "the bug"},
	"cleanup that waits": {func(o *reprise.Orchestration, _ *reprise.Saga, bug func()) (err error) {
		defer func() { err = o.Sleep(time.Second) }()
		bug()
		return nil
	}, "deferred function"},
	"local cleanup": {func(o *reprise.Orchestration, _ *reprise.Saga, bug func()) (err error) {
		defer func() { err = refundLocally(o) }()
		bug()
		return nil
	}, "deferred function"},
	"cleanup of a coroutine after the return": {func(o *reprise.Orchestration, _ *reprise.Saga, bug func()) error {
		o.Go(func(o *reprise.Orchestration) { _ = o.Sleep(time.Hour); bug() })
		return o.Sleep(time.Second)
	}, "the bug"},
}

// Wherever the bad release takes over, it stops without a refund.
func TestPanicParksAndUndoesNothing(t *testing.T) {
	for name, c := range fragileBodies {
		t.Run(name, func(t *testing.T) {
			good := newFragile(c.body, false).episodes(t)
			for replayed := range good {
				if name == "undo function" && replayed > 1 {
					break // the history has the refunds
				}
				bad := newFragile(c.body, true)
				_, err := bad.takeOver(t, append(good, storedTurn()), replayed)
				if name == "local cleanup" && replayed > 1 {
					bad.refunds-- // the history has begun that cleanup, so it may finish
				}
				p, parked := errors.AsType[*engine.ParkedPanic](err)
				_, differs := errors.AsType[*history.NondeterminismError](err)
				if !parked && (!differs || replayed == 0) || bad.refunds > 0 {
					t.Fatalf("after %d episodes: %d refunds, error %v", replayed, bad.refunds, err)
				}
				if replayed == 0 && (!strings.Contains(p.Error(), c.says) || !strings.HasPrefix(p.Site, "parkonpanic_test.go:")) {
					t.Errorf("it says: %v", p)
				}
			}
		})
	}
}

func TestRecordedOrPermittedPanicTakesItsCourse(t *testing.T) {
	for name, c := range fragileBodies {
		t.Run(name, func(t *testing.T) {
			old := newFragile(c.body, true)
			past := old.episodes(t)
			want := history.Episode{Decided: past[len(past)-1]}.Completion().Status
			parks := newFragile(c.body, true)
			if _, err := parks.takeOver(t, past, len(past)); err != nil {
				t.Errorf("replay: %v", err)
			}
			if last, err := parks.takeOver(t, past, 1, func(x *engine.Execution) { x.LetFail(true) }); err != nil || last.Completion().Status != want {
				t.Errorf("after LetFail: %v, %+v", err, last)
			}
			if old.refunds == 0 {
				return
			}
			if last, err := parks.takeOver(t, past, len(past)-1); err != nil || last.Completion().Status != want {
				t.Errorf("in the middle of its refunds: %v, %+v", err, last)
			}
		})
	}
}

func TestWhichOtherPanicsPark(t *testing.T) {
	sleeps := func(o *reprise.Orchestration, _ *reprise.Saga, _ func()) error { return o.Sleep(time.Second) }
	paid := newFragile(sleeps, false).episodes(t)[:2]
	tooLarge := newFragile(sleeps, false)
	if _, err := tooLarge.takeOver(t, append(paid[:2:2], storedTurn()), 1, func(x *engine.Execution) { x.RefuseStart("too large") }); err != nil || tooLarge.refunds != 1 {
		t.Errorf("over a limit: %d refunds, error %v", tooLarge.refunds, err)
	}
	for name, body := range map[string]fragileBody{
		"recovered": func(_ *reprise.Orchestration, _ *reprise.Saga, bug func()) error {
			defer func() { _ = recover() }()
			bug()
			return nil
		},
		"deadlock": func(o *reprise.Orchestration, _ *reprise.Saga, _ func()) error {
			return o.WaitUntil(func() bool { return false })
		},
		"Goexit": func(*reprise.Orchestration, *reprise.Saga, func()) error { runtime.Goexit(); return nil },
	} {
		_, err := newFragile(body, true).takeOver(t, paid, 0)
		if _, parked := errors.AsType[*engine.ParkedPanic](err); parked == (name == "recovered") {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

func TestPreflightFindsPanicThatHasDecidedNothing(t *testing.T) {
	body := fragileBodies["pending step"].body
	past := slices.Concat(newFragile(body, false).episodes(t)[:2]...)
	for _, bad := range []bool{false, true} {
		p, err := replay.NewPlayer(newFragile(body, bad).Registry, engine.Identity{}, fragile.Name(), "")
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(p.Replay(t.Context(), past), p.CheckEnd(), p.Close(t.Context())); (err != nil) != bad {
			t.Errorf("bad: %t; error %v", bad, err)
		}
	}
}

// The recorded refund of the tax must not count as that of the fee.
func TestNewPanicInARecordedUndo(t *testing.T) {
	release := func(bad bool, opts ...reprise.RegistryOption) *reprise.Registry {
		return with(func(o *reprise.Orchestration, _ int) (_ any, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			for i, what := range []string{"fee", "tax"} {
				saga.OnFailure(o, what, func(o *reprise.Orchestration) error {
					if bad && what == "tax" {
						panic("the bug")
					}
					_, err := fragileRefund.Call(o, i)
					return err
				})
			}
			return nil, errors.New("sold out")
		}, opts...)()
	}
	for _, recorded := range []bool{false, true} {
		past, _ := advanceWith(letFail, release(recorded), nil, startOfTest)
		if _, err := advance(release(true), past); (err == nil) != recorded {
			t.Errorf("the history has the panic: %t; error %v", recorded, err)
		}
	}
}

func TestNewPanicDoesNotReplaceTheErrorOfASaga(t *testing.T) {
	release := func(bad bool, opts ...reprise.RegistryOption) *reprise.Registry {
		return with(func(o *reprise.Orchestration, _ int) (_ any, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "fee", func(o *reprise.Orchestration) error { return errorOf(fragileRefund.Call(o, 0)) })
			if bad {
				panic("the bug")
			}
			return nil, errors.New("sold out")
		}, opts...)()
	}
	for _, recorded := range []bool{false, true} {
		past, _ := advanceWith(letFail, release(recorded), nil, startOfTest)
		if _, err := advance(release(true), past); (err == nil) != recorded {
			t.Errorf("the history has the panic: %t; error %v", recorded, err)
		}
	}
}

func TestNewPanicDuringAGraceParks(t *testing.T) {
	release := func(bad bool) *reprise.Registry {
		return with(func(o *reprise.Orchestration, _ int) (_ any, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err = reprise.Step(o, &saga, fragileRefund, fragileRefund, 0).Await(o); bad {
				panic("the bug")
			}
			return nil, err
		})()
	}
	past, _ := advance(release(false), nil, startOfTest)
	past, _ = advance(release(false), past, &history.TaskFailed{TaskID: 1, Failure: &history.Failure{Type: history.FailureTimeout}})
	if _, err := advance(release(true), past, &history.TimerFired{TimerID: past[len(past)-1].ID}); !errors.As(err, new(*engine.ParkedPanic)) {
		t.Errorf("error %v", err)
	}
}

package reprisetest_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// A saga has canceled its work because of an error that the run will handle. A bad release panics at that place, and so
// cancels the same work. That must not pass for a panic which the history already has.
func TestANewPanicParksWhileASagaCancels(t *testing.T) {
	wrap := reprise.NewActivity[reprise.None, reprise.None]("wrap")
	unwrap := reprise.NewActivity[reprise.None, reprise.None]("unwrap")
	audit := reprise.NewActivity[reprise.None, reprise.None]("audit")
	order := reprise.NewOrchestrator[reprise.None, string]("order")
	errSoldOut := errors.New("sold out")
	shelf := reprise.NewEntity[int]("shelf").Key("gifts")
	type code = func(*reprise.Orchestration) error
	for name, around := range map[string]func(*reprise.Orchestration, code) error{
		"a step": func(o *reprise.Orchestration, fails code) error { return fails(o) },
		"a step and a timer": func(o *reprise.Orchestration, fails code) error {
			o.Go(func(o *reprise.Orchestration) { _ = o.Sleep(time.Hour) })
			return fails(o)
		},
		"after a cleanup": func(o *reprise.Orchestration, fails code) error {
			defer func() { _, _ = audit.Call(o, reprise.None{}) }() // it cannot fail
			return fails(o)
		},
		"after an empty saga and a cleanup": func(o *reprise.Orchestration, fails code) (err error) {
			defer func() { _, _ = audit.Call(o, reprise.None{}) }() // it cannot fail
			var empty reprise.Saga
			defer empty.Compensate(o, &err)
			return fails(o)
		},
		"after a critical section": func(o *reprise.Orchestration, fails code) error {
			return reprise.Critical(o, reprise.Lock(shelf), func(*reprise.Section) error { return fails(o) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var bad atomic.Bool
				var undone atomic.Int32
				gift := func(o *reprise.Orchestration) (err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					reprise.Step(o, &saga, wrap, unwrap, reprise.None{})
					if err := o.Sleep(time.Second); err != nil {
						return err
					}
					return around(o, func(*reprise.Orchestration) error {
						//reprisevet:ignore it stands for a deployment
						if bad.Load() {
							panic("a bug")
						}
						return errSoldOut
					})
				}
				r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
				reprise.Bind(r, wrap, func(context.Context, reprise.None) (reprise.None, error) {
					time.Sleep(10 * time.Second) // of simulated time, so that the saga waits
					return reprise.None{}, nil
				})
				reprise.Bind(r, unwrap, func(context.Context, reprise.None) (reprise.None, error) {
					undone.Add(1)
					return reprise.None{}, nil
				})
				reprise.Bind(r, audit, func(context.Context, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
				reprise.Bind(r, order, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
					if err := gift(o); !errors.Is(err, errSoldOut) {
						return "", err
					}
					return "without a gift", nil
				})
				n, ctx := reprisetest.Start(t, r, reprisetest.MayPark()), t.Context()
				h, err := client.Run(ctx, n.Client(), order, reprise.None{})
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second) // of simulated time, until the saga has canceled its work
				bad.Store(true)
				n.Crash()
				time.Sleep(time.Minute) // of simulated time, until the step has ended
				if in, err := n.Client().Status(ctx, h.ID()); err != nil || in.Status != history.Running || undone.Load() > 0 {
					t.Fatalf("with the bad release, the run is %v after %d undos; %v", in.Status, undone.Load(), err)
				}
				bad.Store(false)
				if err := errors.Join(n.Client().Suspend(ctx, h.ID(), "repaired"), n.Client().Resume(ctx, h.ID(), "repaired")); err != nil {
					t.Fatal(err)
				}
				if got, err := h.Result(ctx); err != nil || got != "without a gift" || undone.Load() != 1 {
					t.Errorf("after the repair: %q, %d undos; %v", got, undone.Load(), err)
				}
			})
		})
	}
}

// A deferred step is running after an error that the run will handle. A bad release panics at that place, and so starts
// the same step. When that has ended, the panic must park the run.
func TestANewPanicParksAfterACleanup(t *testing.T) {
	wrap := reprise.NewActivity[reprise.None, reprise.None]("wrap")
	audit := reprise.NewActivity[reprise.None, reprise.None]("audit")
	gift := reprise.NewOrchestrator[reprise.None, reprise.None]("gift")
	order := reprise.NewOrchestrator[reprise.None, string]("order")
	errSoldOut := errors.New("sold out")
	type code = func(*reprise.Orchestration)
	for name, around := range map[string]func(*reprise.Orchestration, code) error{
		"in the orchestrator": func(o *reprise.Orchestration, cleans code) error {
			cleans(o)
			return nil
		},
		"in a coroutine": func(o *reprise.Orchestration, cleans code) error {
			o.Go(cleans)
			return o.Sleep(20 * time.Second)
		},
		"beside the saga of a coroutine": func(o *reprise.Orchestration, cleans code) (err error) {
			done := false
			o.Go(func(o *reprise.Orchestration) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				reprise.Step(o, &saga, wrap, audit, reprise.None{})
				err, done = o.Sleep(5*time.Minute), true
			})
			slept := o.Sleep(time.Second)
			cleans(o)
			return errors.Join(slept, o.WaitUntil(func() bool { return done }), err)
		},
		"in an undo": func(o *reprise.Orchestration, cleans code) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "gift", func(o *reprise.Orchestration) error {
				_, err := wrap.Call(o, reprise.None{})
				cleans(o)
				return err
			})
			return errSoldOut
		},
		"in a child": func(o *reprise.Orchestration, _ code) error {
			_, err := gift.Call(o, reprise.None{})
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var bad atomic.Bool
				cleans := func(o *reprise.Orchestration) {
					defer func() { _, _ = audit.Call(o, reprise.None{}) }() // it cannot fail
					//reprisevet:ignore it stands for a deployment
					if bad.Load() {
						panic("a bug")
					}
				}
				r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
				reprise.Bind(r, wrap, func(context.Context, reprise.None) (reprise.None, error) { return reprise.None{}, nil })
				reprise.Bind(r, audit, func(context.Context, reprise.None) (reprise.None, error) {
					time.Sleep(10 * time.Second) // of simulated time, so that the release comes meanwhile
					return reprise.None{}, nil
				})
				reprise.Bind(r, gift, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
					cleans(o)
					return reprise.None{}, nil
				})
				reprise.Bind(r, order, func(o *reprise.Orchestration, _ reprise.None) (string, error) {
					err := around(o, cleans)
					if _, notUndone := errors.AsType[*reprise.CompensationError](err); notUndone || err != nil && !errors.Is(err, errSoldOut) {
						return "", err
					}
					return "done", nil
				})
				n, ctx := reprisetest.Start(t, r, reprisetest.MayPark()), t.Context()
				h, err := client.Run(ctx, n.Client(), order, reprise.None{})
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(2 * time.Second) // of simulated time, until the cleanup runs
				bad.Store(true)
				n.Crash()
				time.Sleep(time.Minute) // of simulated time, until it has ended
				if in, err := n.Client().Status(ctx, h.ID()); err != nil || in.Status != history.Running {
					t.Fatalf("with the bad release, the run is %v; %v", in.Status, err)
				}
				bad.Store(false)
				n.Crash()
				if got, err := h.Result(ctx); err != nil || got != "done" {
					t.Errorf("after the repair: %q; %v", got, err)
				}
			})
		})
	}
}

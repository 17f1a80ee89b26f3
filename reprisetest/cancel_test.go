//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	double = reprise.NewActivity[int, int]("double")
	test   = reprise.NewOrchestrator[int, any]("test")
	held   = reprise.NewOrchestrator[int, int]("held")
)

// with returns a registry with the orchestrator.
func with(fn func(o *reprise.Orchestration, n int) (any, error)) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, test, fn)
	reprise.Bind(r, double, func(_ context.Context, n int) (int, error) { return 2 * n, nil })
	return r
}

// An orchestration can wait for nothing but its cancellation.
func TestWaitUntilCanceled(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		cleaned := 0
		r := with(func(o *reprise.Orchestration, n int) (any, error) {
			err := o.WaitUntilCanceled()
			return nil, errors.Join(err, o.Shielded(func(o *reprise.Orchestration) (err error) {
				cleaned, err = double.Call(o, n)
				return err
			}))
		})
		c := start(t, r).Client()
		started, err := client.Run(t.Context(), c, test, 7)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour) // simulated; it still waits
		if err := started.Cancel(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := started.Result(t.Context()); !errors.Is(err, reprise.ErrCanceled) || cleaned != 14 {
			t.Errorf("%v, cleaned up %d", err, cleaned)
		}
	})
}

// A parent repeats a child with the same ID after a timeout. The next one waits until the last one has
// cleaned up.
func TestRepeatChildAfterTimeout(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		pay := reprise.NewOrchestrator[int, int]("pay")
		cleaned := false
		r := with(func(o *reprise.Orchestration, n int) (any, error) {
			var all error
			for try := range 3 {
				_, err := reprise.WithTimeout(o, time.Minute, pay.Start(o, try, reprise.ChildID("pay-1")))
				if err == nil {
					return try, nil
				}
				all = errors.Join(all, err)
			}
			return nil, all
		})
		reprise.Bind(r, pay, func(o *reprise.Orchestration, try int) (int, error) {
			if try > 0 {
				if !cleaned {
					t.Error("the second child began before the first one had cleaned up")
				}
				return try, nil
			}
			err := o.WaitUntilCanceled()
			return try, errors.Join(err, o.Shielded(func(o *reprise.Orchestration) error {
				err := o.Sleep(10 * time.Second)
				cleaned = true
				return err
			}))
		})
		try, err := client.Execute(t.Context(), start(t, r).Client(), test, 7)
		if err != nil || fmt.Sprint(try) != "1" {
			t.Errorf("paid at try %v, %v; want 1", try, err)
		}
	})
}

// A sub-orchestration whose result is not needed any more is asked to end, and cleans up.
func TestLosingChildrenCleanUp(t *testing.T) {
	for name, lose := range map[string]func(o *reprise.Orchestration, f reprise.Future[int]) error{
		"cancel": func(o *reprise.Orchestration, f reprise.Future[int]) error {
			err := o.Sleep(time.Minute) // the child has begun
			f.Cancel(o)
			return err
		},
		"as completed": func(o *reprise.Orchestration, f reprise.Future[int]) error {
			for range reprise.AsCompleted(o, f, double.Start(o, 1)) {
				break
			}
			return nil
		},
		"race": func(o *reprise.Orchestration, f reprise.Future[int]) error {
			_, err := reprise.Race(o, f, o.Timer(time.Minute))
			return err
		},
		"with timeout": func(o *reprise.Orchestration, f reprise.Future[int]) error {
			if _, err := reprise.WithTimeout(o, time.Minute, f); !errors.Is(err, reprise.ErrTimeout) {
				return fmt.Errorf("the wait ended with %w", err)
			}
			return nil
		},
		"scope": func(o *reprise.Orchestration, _ reprise.Future[int]) error {
			return o.Scope(func(o *reprise.Orchestration) error {
				held.Start(o, 2, reprise.ChildID("kid"))
				return o.Sleep(time.Minute)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				undone := make(chan int, 2)
				r := with(func(o *reprise.Orchestration, _ int) (any, error) {
					var f reprise.Future[int]
					if name != "scope" {
						f = held.Start(o, 2, reprise.ChildID("kid"))
					}
					if err := lose(o, f); err != nil || name == "scope" {
						return nil, err
					}
					_, err := f.Await(o) // tells how the child ended
					return errors.Is(err, reprise.ErrCanceled) && !errors.Is(err, reprise.ErrTerminated), nil
				})
				reprise.Bind(r, held, func(o *reprise.Orchestration, n int) (_ int, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					saga.OnFailure(o, "it", func(o *reprise.Orchestration) error {
						_, err := double.Call(o, n)
						//reprisevet:ignore tells the test that the step was undone
						undone <- n
						return err
					})
					return n, o.WaitUntilCanceled()
				})
				c := start(t, r, reprisetest.Keep()).Client()
				if got, err := client.Execute(t.Context(), c, test, 7); err != nil || name != "scope" && got != true {
					t.Errorf("%v, %v", got, err)
				}
				if _, err := client.Attach(c, held, "kid").Result(t.Context()); !errors.Is(err, reprise.ErrCanceled) || len(undone) != 1 {
					t.Errorf("the child ended with %v, and cleaned up %d times", err, len(undone))
				}
			})
		})
	}
}

// A time limit is a deadline for the orchestrator and for its parent, live and on replay. A
// client must be able to tell it from the deadline of its own call.
func TestTimeoutIsDeadlineExceeded(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		slow := reprise.NewActivity[reprise.None, int]("slow", reprise.Timeout(time.Minute), reprise.Retry(1, 0))
		var missed []string
		r := with(func(o *reprise.Orchestration, n int) (any, error) {
			_, activity := slow.Call(o, reprise.None{})
			_, wait := reprise.WithTimeout(o, time.Minute, o.Timer(time.Hour))
			within := o.Within(time.Minute, func(o *reprise.Orchestration) error { return o.Sleep(time.Hour) })
			errs := map[string]error{"activity": activity, "wait": wait, "part": within}
			if n > 1 {
				_, errs["child"] = test.Call(o, n-1)
			}
			for what, err := range errs {
				if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, reprise.ErrTimeout) {
					missed = append(missed, fmt.Sprintf("%s: %v", what, err))
				}
			}
			return nil, fmt.Errorf("step: %w", activity)
		})
		reprise.Bind(r, slow, func(ctx context.Context, _ reprise.None) (int, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		})
		_, err := client.Execute(t.Context(), start(t, r).Client(), test, 2)
		if len(missed) > 0 {
			t.Errorf("no context.DeadlineExceeded: %q", missed)
		}
		if !errors.Is(err, reprise.ErrTimeout) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the client got %v", err)
		}
	})
}

// If a turn exceeds a limit, the orchestration fails, and its saga is undone.
func TestSagaOfATurnThatIsTooLarge(t *testing.T) {
	archive := reprise.NewActivity[reprise.Raw, int]("archive")
	timers := func(o *reprise.Orchestration, n int) {
		for range n {
			o.Timer(time.Hour)
		}
	}
	for name, excess := range map[string]func(o *reprise.Orchestration) error{
		"inputs": func(o *reprise.Orchestration) error {
			var all []reprise.Future[int]
			for range 22 {
				all = append(all, archive.Start(o, make(reprise.Raw, 12<<20)))
			}
			_, err := reprise.All(o, all...)
			return err
		},
		"timers": func(o *reprise.Orchestration) error {
			timers(o, 30_001)
			return o.Sleep(time.Minute)
		},
		"timers of earlier turns": func(o *reprise.Orchestration) error {
			for _, n := range []int{29_999, 1} { // the first turn still counts the activity that has ended
				timers(o, n)
				if _, err := approved.Receive(o).Await(o); err != nil {
					return err
				}
			}
			_, err := double.Call(o, 1)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var log []int
				book := reprise.NewActivity[int, int]("book")
				r := with(func(o *reprise.Orchestration, n int) (_ any, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					for step := range 2 {
						if _, err := reprise.Step(o, &saga, book, book, step).Await(o); err != nil {
							return nil, err
						}
					}
					return nil, excess(o)
				})
				reprise.Bind(r, book, func(_ context.Context, n int) (int, error) { log = append(log, n); return 0, nil })
				reprise.Bind(r, archive, func(context.Context, reprise.Raw) (int, error) { return 0, nil })
				h, err := client.Run(t.Context(), start(t, r).Client(), test, 7)
				if err != nil {
					t.Fatal(err)
				}
				for range 2 {
					time.Sleep(time.Minute)
					_ = client.Raise(t.Context(), h.Client(), h.ID(), approved, true) // only one of them waits for it
				}
				_, err = h.Result(t.Context())
				if !errors.Is(err, reprise.ErrTooLarge) || !slices.Equal(log, []int{0, 1, 1, 0}) {
					t.Errorf("%v after %v", err, log)
				}
			})
		})
	}
}

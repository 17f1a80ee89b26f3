package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestLosersAndHelpersAtTheEnd(t *testing.T) {
	const s = time.Second
	const named = `the work of update "pay" was canceled before it had finished`
	take := func(o *orch) { a, _ := Pay.Receive(o).Await(o); a.Reply(none{}, nil) }
	savoy := func(o *orch) {
		if errorOf(Deaf.Call(o, "ask-savoy")) == nil {
			_ = steps(o, "book-savoy")
		}
	}
	tell(t, map[string]story{
		"winner goes on": {func(o *orch) error {
			take(o)
			booked := false
			o.Go(func(o *orch) { booked = steps(o, "book-ritz") == nil; _ = steps(o, "mail") })
			o.Go(savoy)
			return o.WaitUntil(func() bool { return booked })
		}, pays, "Completed 1m1s", "book-ritz mail ask-savoy", named},
		"winner closes": {func(o *orch) error {
			take(o)
			done := reprise.NewChannel[none](0)
			o.Go(func(o *orch) { _ = steps(o, "book-ritz"); done.Close() })
			o.Go(savoy)
			_, _ = done.Receive(o)
			return o.Canceled()
		}, pays, "Completed 1m1s", "book-ritz ask-savoy", named},
		"event during race": {func(o *orch) error {
			take(o)
			booked := false
			o.Go(func(o *orch) { booked = steps(o, "book-ritz") == nil })
			o.Go(savoy)
			return errors.Join(errorOf(Approved.Await(o)), o.WaitUntil(func() bool { return booked }))
		}, func(t *testing.T, c *client.Client) { pays(t, c); approves(t, c) }, "Completed 1m1s", "book-ritz ask-savoy", named},
		"timeout and fallback": {func(o *orch) error {
			take(o)
			booked := false
			o.Go(func(o *orch) { savoy(o); booked = true })
			if err := o.Within(5*s, func(o *orch) error { return o.WaitUntil(func() bool { return booked }) }); !errors.Is(err, reprise.ErrTimeout) {
				return err
			}
			return steps(o, "book-ritz")
		}, pays, "Completed 1m1s", "book-ritz ask-savoy", named},
		"handler gathers all": {func(o *orch) error {
			Pay.Handle(o, func(int) (none, error) {
				o.Go(func(o *orch) {
					res := reprise.NewChannel[error](2)
					o.Go(func(o *orch) { _ = res.Send(o, errorOf(Quick.Call(o, "mail"))) })
					o.Go(func(o *orch) { _ = res.Send(o, steps(o, "debit", "credit")) })
					for range 2 {
						if _, err := res.Receive(o); err != nil {
							return
						}
					}
				})
				return none{}, nil
			})
			_ = o.Sleep(2 * s)
			return Story.ContinueAsNew(o, 1)
		}, pays, "Completed 21s", "mail debit credit", ""},
		"dispatcher": {func(o *orch) error {
			work := reprise.NewChannel[int](9)
			Pay.Handle(o, func(n int) (none, error) { return none{}, work.Send(o, n) })
			o.Go(func(o *orch) {
				for errorOf(work.Receive(o)) == nil {
					o.Go(func(o *orch) { _, _ = Quick.Call(o, "mail") })
					o.Go(func(o *orch) {
						if o.Sleep(20*s) == nil {
							_ = steps(o, "payout")
						}
					})
				}
			})
			_ = o.Sleep(5 * s)
			return Story.ContinueAsNew(o, 1)
		}, func(t *testing.T, c *client.Client) { pays(t, c); time.Sleep(s); pays(t, c) }, "Completed 32s", "mail mail payout payout", ""},
		"release before work": {func(o *orch) error {
			o.Go(func(o *orch) { _ = o.WaitUntilCanceled(); _ = say(o, "release") })
			Stubborn.Start(o, "write")
			return o.Sleep(s)
		}, nil, "Completed 10s", "write release", ""},
		"reminder by Within": {func(o *orch) error {
			take(o)
			o.Go(func(o *orch) {
				if errors.Is(o.Within(30*s, func(o *orch) error { return o.WaitUntil(func() bool { return false }) }), reprise.ErrTimeout) {
					_ = steps(o, "late-fee")
				}
			})
			Deaf.Start(o, "mail")
			return nil
		}, pays, "Completed 1m1s", "mail", named},
		"Done without message": {func(o *orch) error {
			var g reprise.WaitGroup
			defer g.Wait(o)
			g.Go(o, func(o *orch) {
				ok := Approved.Receive(o)
				if steps(o, "prepare") == nil && ok.Done() {
					_ = steps(o, "pay")
				}
			})
			_ = o.Sleep(s)
			return Story.ContinueAsNew(o, 1)
		}, nil, "Completed 10s", "prepare", ""},
		"future older than handler": {func(o *orch) error {
			f := Pay.Receive(o)
			_ = o.Scope(func(o *orch) error { Pay.Handle(o, func(int) (none, error) { return none{}, nil }); return nil })
			a, err := f.Await(o)
			if err == nil {
				a.Reply(none{}, nil)
			}
			return err
		}, pays, "Completed 1s", "", ""},
		"outer handler": {func(o *orch) error {
			paid := false
			Pay.Handle(o, func(int) (none, error) { paid = true; return none{}, nil })
			_ = o.Scope(func(o *orch) error { Pay.Handle(o, func(int) (none, error) { return none{}, nil }); return nil })
			return o.WaitUntil(func() bool { return paid })
		}, pays, "Completed 1s", "", ""},
	})
}

// A saga or a run has succeeded, and waits for calls of a coroutine. Who cancels them decides what the status names.
func TestCancellationsWhileASagaFinishes(t *testing.T) {
	const s = time.Second
	beside := func(fn func(*orch, *reprise.Saga)) func(*orch) error {
		return inSaga(func(o *orch, saga *reprise.Saga) error {
			o.Go(func(o *orch) { fn(o, saga) })
			return o.Sleep(s / 2)
		})
	}
	tell(t, map[string]story{
		"lost race": {beside(func(o *orch, saga *reprise.Saga) {
			_, _ = reprise.Race(o, reprise.Step(o, saga, Stubborn, Undo, "a"), o.Timer(s))
		}), nil, "Completed 10s", "pay a", late},
		"own Cancel": {beside(func(o *orch, saga *reprise.Saga) {
			step := reprise.Step(o, saga, Stubborn, Undo, "a")
			_ = o.Sleep(s)
			step.Cancel(o)
		}), nil, "Completed 10s", "pay a", late},
		"own time limit": {beside(func(o *orch, saga *reprise.Saga) {
			_ = o.Within(s, func(o *orch) error { return errorOf(reprise.Step(o, saga, Unbound, Undo, "a").Await(o)) })
		}), nil, "Completed 1s", "pay", ""},
		"canceled run": {beside(func(o *orch, saga *reprise.Saga) {
			_, _ = reprise.Step(o, saga, Unbound, Undo, "a").Await(o)
		}), cancels, "Completed 1s", "pay", `activity "unbound" was canceled before it had finished`},
		"lost race in a canceled run": {func(o *orch) error {
			o.Go(func(o *orch) {
				first := Stubborn.Start(o, "a")
				_ = o.Sleep(s / 4)
				_, _ = reprise.Race(o, first, Stubborn.Start(o, "b"))
			})
			return o.Sleep(s / 2)
		}, cancels, "Completed 10s", "a b", late},
	})
}

package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
)

func TestFailureThatNobodyAwaited(t *testing.T) {
	const unseen = `activity "declining" failed, and the code never looked at its error`
	forgets := func(o *orch) error { Declining.Start(o, ""); return nil }
	tell(t, map[string]story{
		"after the return":  {code: forgets, end: "Completed 10s", toCheck: unseen},
		"before the return": {code: func(o *orch) error { return errors.Join(forgets(o), o.Sleep(time.Minute)) }, end: "Completed 1m0s", toCheck: unseen},
		"in a coroutine": {code: func(o *orch) error {
			o.Go(func(o *orch) { _ = forgets(o) })
			return nil
		}, end: "Completed 10s", toCheck: unseen},
		"before it continues": {code: func(o *orch) error { _ = forgets(o); return Story.ContinueAsNew(o, 1) },
			end: "Completed 10s", toCheck: `activity "declining" of an earlier execution failed, and the code never looked at its error`},
		"in a scope of a run that fails": {code: func(o *orch) error { return errors.Join(o.Scope(forgets), errors.New("no")) }, end: "Failed 10s", toCheck: unseen},
		"the winner of a race": {code: func(o *orch) error { return errorOf(reprise.Race(o, Declining.Start(o, ""), o.Timer(day))) },
			end: "Completed 10s", toCheck: unseen},
		"a step that cannot start": {code: func(o *orch) error { Declining.Start(o, "", reprise.Timeout(0)); return nil }, end: "Completed 0s", toCheck: unseen},

		"awaited":       {code: func(o *orch) error { _, _ = Declining.Call(o, ""); return nil }, end: "Completed 10s"},
		"no effect":     {code: func(o *orch) error { Declining.Start(o, "", reprise.NoEffect()); return nil }, end: "Completed 10s"},
		"the run fails": {code: func(o *orch) error { _ = forgets(o); return failAfter(o, time.Minute) }, end: "Failed 1m0s declined"},
		"in the background": {code: func(o *orch) error {
			o.Background(func(o *orch) { _ = forgets(o) })
			return o.Sleep(time.Minute)
		}, end: "Completed 1m0s"},
		"awaited after its scope": {code: func(o *orch) error {
			var f reprise.Future[none]
			_ = o.Scope(func(o *orch) error { f = Declining.Start(o, ""); return nil })
			_, _ = f.Await(o)
			return nil
		}, end: "Completed 10s"},
		"canceled afterwards": {code: func(o *orch) error {
			defer Declining.Start(o, "").Cancel(o)
			return o.Sleep(time.Minute)
		}, end: "Completed 1m0s"},
		"its scope is canceled afterwards": {code: func(o *orch) error {
			return o.Scope(func(o *orch) error {
				defer o.Cancel(nil)
				return errors.Join(forgets(o), o.Sleep(time.Minute))
			})
		}, end: "Completed 1m0s"},
		"a loser that had failed": {code: func(o *orch) error {
			won, lost := Quick.Start(o, "a"), Declining.Start(o, "")
			return errors.Join(o.Sleep(time.Minute), errorOf(reprise.Race(o, won, lost)))
		}, end: "Completed 1m0s", effects: "a"},
		"a loser of First": {code: func(o *orch) error { return errorOf(reprise.First(o, Quick.Start(o, "a"), Declining.Start(o, ""))) },
			end: "Completed 10s", effects: "a"},
	})
}

func TestCleanupThatACancellationRefused(t *testing.T) {
	const refused = `the cleanup by activity "undo" was canceled before it had finished`
	release := func(o *orch) error { return errorOf(Undo.Call(o, "room")) }
	holding := func(cleanup func(*orch) error) func(*orch) error {
		return func(o *orch) error {
			if _, err := Quick.Call(o, "room"); err != nil {
				return err
			}
			defer func() { _ = cleanup(o) }()
			return o.Sleep(time.Hour)
		}
	}
	canceled := func(code func(*orch) error, toCheck string) story {
		return story{code: code, meanwhile: cancels, end: "Canceled 1s canceled", effects: "room", toCheck: toCheck}
	}
	deposit := reprise.NewOperation[int, none](reprise.NewEntity[int]("purse"), "deposit")
	tell(t, map[string]story{
		"a call":           canceled(holding(release), refused),
		"not awaited":      canceled(holding(func(o *orch) error { Undo.Start(o, "room"); return nil }), refused),
		"tried twice":      canceled(holding(func(o *orch) error { return errors.Join(release(o), release(o)) }), refused),
		"with the outer o": canceled(holding(func(o *orch) error { return o.Shielded(func(*orch) error { return release(o) }) }), refused),
		"a signal": canceled(holding(func(o *orch) error { return deposit.Signal(o, purse, 1) }),
			`the cleanup by operation "deposit" of @purse@ann was canceled before it had finished`),
		"an event": canceled(holding(func(o *orch) error { return reprise.NewEvent[none]("free").Send(o, "next", none{}) }),
			`the cleanup by event "free" was canceled before it had finished`),
		"a time limit": {code: func(o *orch) error { _ = o.Within(time.Minute, holding(release)); return nil }, end: "Completed 1m0s", effects: "room", toCheck: refused},
		"a coroutine that outlasts the run": {code: func(o *orch) error {
			o.Go(func(o *orch) { _ = holding(release)(o) })
			return o.Sleep(time.Minute)
		}, end: "Completed 1m0s", effects: "room", toCheck: refused},

		"no effect": canceled(holding(func(o *orch) error { return errorOf(Undo.Call(o, "room", reprise.NoEffect())) }), ""),
		"shielded in the second try": {code: holding(func(o *orch) error { _ = release(o); return o.Shielded(release) }),
			meanwhile: cancels, end: "Canceled 1s canceled", effects: "room -room"},
		"a fallback": {code: func(o *orch) error {
			if _, err := Unbound.Call(o, ""); err != nil {
				return release(o)
			}
			return nil
		}, meanwhile: cancels, end: "Canceled 1s canceled"},
		"a batch that counts its errors": {code: func(o *orch) error {
			for range 3 {
				_, _ = Unbound.Call(o, "")
			}
			return nil
		}, meanwhile: cancels, end: "Completed 1s"},
		"the next step": {code: func(o *orch) error { _ = steps(o, "a", "b"); return nil }, meanwhile: cancels, end: "Completed 10s", effects: "a"},
		"a fan-out": {code: func(o *orch) error {
			return errorOf(reprise.Map(o, []int{1, 2, 3}, 1, func(o *orch, _ int) reprise.Future[none] { return Unbound.Start(o, "") }))
		}, meanwhile: cancels, end: "Canceled 1s canceled"},
		"a reminder": {code: func(o *orch) error {
			o.Go(func(o *orch) { _ = o.Sleep(day); _ = steps(o, "remind") })
			return o.Sleep(time.Minute)
		}, end: "Completed 1m0s"},
		"in the background": {code: func(o *orch) error {
			o.Background(func(o *orch) { _ = holding(release)(o) })
			return o.Sleep(time.Minute)
		}, end: "Completed 1m0s", effects: "room"},
	})
}

// The call before it succeeds despite the cancellation.
func TestCleanupThatIsTheFirstToGetTheCancellation(t *testing.T) {
	after := func(then func(*orch) error, end, effects, toCheck string) story {
		return story{meanwhile: cancels, end: end, effects: effects, toCheck: toCheck, code: func(o *orch) error {
			if err := steps(o, "room"); err != nil {
				return err
			}
			return then(o)
		}}
	}
	release := func(o *orch) error { return errorOf(Undo.Call(o, "room")) }
	tell(t, map[string]story{
		"a call": after(func(o *orch) error {
			//reprisevet:ignore it is the mistake
			defer Undo.Call(o, "room")
			return nil
		}, "Completed 10s", "room", `activity "undo" was canceled before it had finished`),
		"an event": after(func(o *orch) error {
			defer func() { _ = reprise.NewEvent[none]("free").Send(o, "next", none{}) }()
			return nil
		}, "Completed 10s", "room", `event "free" was canceled before it had finished`),

		"the code returns the error": after(release, "Canceled 10s canceled", "room", ""),
		"the code stops on purpose": after(func(o *orch) error {
			if err := release(o); !errors.Is(err, reprise.ErrCanceled) {
				return err
			}
			return nil
		}, "Completed 10s", "room", ""),
		"the code does something else": after(func(o *orch) error {
			if release(o) == nil {
				return nil
			}
			return o.Shielded(func(o *orch) error { return errorOf(Quick.Call(o, "mail")) })
		}, "Completed 10s", "room mail", ""),
	})
}

// missingSaga gives Compensate a variable that stays nil.
func missingSaga(then func(*orch) error) func(*orch) error {
	return func(o *orch) error {
		var saga reprise.Saga
		var err error
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, Quick, Undo, "pay").Await(o); err != nil {
			return err
		}
		return then(o)
	}
}

func TestSagaThatMissedTheError(t *testing.T) {
	const stands = `activity "quick" may not have been undone`
	ships := func(o *orch) error { return errorOf(Declining.Call(o, "")) }
	refuses := func(*orch) error { return ErrDeclined }
	succeeds := func(then func(*orch) error) func(*orch) error {
		return inSaga(func(o *orch, _ *reprise.Saga) error { _ = then(o); return nil })
	}
	tell(t, map[string]story{
		"of a scope":  {code: func(o *orch) error { _ = o.Scope(missingSaga(refuses)); return nil }, end: "Completed 0s", effects: "pay", toCheck: stands},
		"of a helper": {code: missingSaga(ships), end: "Failed 10s declined", effects: "pay", toCheck: stands},
		"of a canceled helper": {code: missingSaga(func(o *orch) error { return o.Sleep(day) }), meanwhile: cancels,
			end: "Canceled 1s canceled", effects: "pay", toCheck: stands},
		"without Compensate": {code: func(o *orch) error {
			var saga reprise.Saga
			_, _ = reprise.Step(o, &saga, Quick, Undo, "pay").Await(o)
			return errorOf(reprise.Step(o, &saga, Declining, Undo, "ship").Await(o))
		}, end: "Failed 10s declined", effects: "pay", toCheck: stands},

		"nothing fails": {code: func(o *orch) error { return o.Scope(missingSaga(func(*orch) error { return nil })) }, end: "Completed 0s", effects: "pay"},
		"a helper has succeeded": {code: func(o *orch) error {
			return o.Scope(func(o *orch) error { return errors.Join(succeeds(ships)(o), ships(o)) })
		}, end: "Failed 20s declined", effects: "pay"},
		"a helper has outlasted its timeout": {code: func(o *orch) error {
			waits := func(o *orch) error { return errorOf(reprise.WithTimeout(o, time.Second/2, Approved.Receive(o))) }
			return errors.Join(succeeds(waits)(o), o.Sleep(day))
		}, meanwhile: cancels, end: "Canceled 1s canceled", effects: "pay"},
	})
	t.Run("of the run", func(t *testing.T) {
		simulated(t, func(t *testing.T, r *registry) {
			bindStory(r)
			order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
				var saga reprise.Saga
				var err error
				defer saga.Compensate(o, &err)
				saga.OnFailure(o, "the coupon", func(*orch) error { return nil })
				_, _ = reprise.Step(o, &saga, Quick, Undo, "pay").Await(o)
				return none{}, ErrDeclined
			})
			c := start(t, r)
			_, err := run(t, c, order, "a", none{}).Result(t.Context())
			expect(t, "the error", kinds(err), "declined")
			expect(t, "to check", get(c.Status(t.Context(), "a"))(t).ToCheck, "[the coupon may not have been undone "+stands+"]")
		})
	})
}

// Stored histories keep their meaning only if the code cannot tell that something was named.
func TestLooseEndLeavesTheErrorOfASagaAlone(t *testing.T) {
	simulated(t, story{code: func(o *orch) error {
		err := inSaga(func(o *orch, _ *reprise.Saga) error {
			_ = o.Scope(func(o *orch) error { Declining.Start(o, ""); return nil })
			return ErrDeclined
		})(o)
		return say(o, err == error(ErrDeclined))
	}, end: "Completed 10s", effects: "pay -pay true", toCheck: `activity "declining" failed, and the code never looked at its error`}.run)
}

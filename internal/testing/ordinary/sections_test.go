package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// holdPurse is in a critical section for a time.
func holdPurse(o *orch, d time.Duration) error {
	return reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return o.Sleep(d) })
}

func TestUndoWaitsForTheSectionOfAnotherCoroutine(t *testing.T) {
	deposit := reprise.NewOperation[int, none](reprise.NewEntity[int]("purse"), "deposit")
	call := func(o *orch) error { return errorOf(deposit.Call(o, purse, 1)) }
	// beside fails after a second, while an older coroutine enters one section after the other.
	beside := func(section time.Duration, undo func(*orch) error) func(*orch) error {
		return func(o *orch) (err error) {
			o.Go(func(o *orch) {
				for holdPurse(o, section) == nil {
				}
			})
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "the sale", func(o *orch) error {
				if err := undo(o); err != nil {
					return err
				}
				return errors.Join(o.Sleep(time.Second), say(o, "undone")) // meanwhile, the loop enters its next section
			})
			return failAfter(o, time.Second)
		}
	}
	undone := func(undo func(*orch) error) story {
		return story{code: beside(5*time.Second, undo), end: "Failed 10s declined", effects: "undone"}
	}
	tell(t, map[string]story{
		"call": undone(call),
		// A signal needs no answer, so the undo would race the next section for its locks.
		"signal":  undone(func(o *orch) error { return errors.Join(deposit.Signal(o, purse, 1), o.Sleep(time.Second)) }),
		"child":   undone(func(o *orch) error { return errorOf(Story.Call(o, 1)) }),
		"section": undone(func(o *orch) error { return holdPurse(o, 0) }),
		"in a coroutine": undone(func(o *orch) (err error) {
			var all reprise.WaitGroup
			all.Go(o, func(o *orch) { err = call(o) })
			waited := all.Wait(o)
			return errors.Join(waited, err)
		}),
		"with limits": {code: beside(5*time.Second, func(o *orch) error {
			entered := reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return nil }, reprise.EnterWithin(time.Second))
			return say(o, kinds(entered), " ", errors.Is(o.Within(time.Second, func(o *orch) error { return holdPurse(o, 0) }), reprise.ErrTimeout))
		}), end: "Failed 5s declined", effects: "timeout true undone"},
		"and the reverse": {code: func(o *orch) error {
			o.Go(func(o *orch) { _ = o.Shielded(func(o *orch) error { return holdPurse(o, 5*time.Second) }) })
			return errors.Join(o.Sleep(time.Second), holdPurse(o, time.Second))
		}, end: "Completed 6s"},
		"behind a shielded loop": {code: func(o *orch) error {
			o.Go(func(o *orch) {
				for range 3 {
					_ = o.Shielded(func(o *orch) error { return errors.Join(holdPurse(o, 5*time.Second), holdPurse(o, 0)) })
				}
			})
			began := o.Now()
			return errors.Join(o.Sleep(time.Second), o.Shielded(call), say(o, o.Now().Sub(began).Round(time.Second)))
		}, end: "Completed 15s", effects: "5s"},
		"a step whose saga fails meanwhile": {code: func(o *orch) error {
			var saga reprise.Saga
			o.Go(func(o *orch) { _ = o.Shielded(func(o *orch) error { return holdPurse(o, 5*time.Second) }) })
			o.Go(func(o *orch) {
				_ = say(o, kinds(errorOf(reprise.Step(o, &saga, deposit.On(purse), Story, 1).Await(o))))
			})
			err := failAfter(o, time.Second)
			saga.Compensate(o, &err)
			return o.Sleep(time.Minute)
		}, end: "Completed 1m1s", effects: "canceled+not_begun"},
		"in a long line": {code: func(o *orch) error {
			var all reprise.WaitGroup
			var failed error
			for range 8 {
				all.Go(o, func(o *orch) {
					err := o.Shielded(func(o *orch) error { return holdPurse(o, 2*time.Minute) })
					failed = errors.Join(failed, err)
				})
			}
			waited := all.Wait(o)
			return errors.Join(waited, failed)
		}, end: "Completed 16m0s"},
		"with a limit in a line that moves": {code: func(o *orch) error {
			for _, d := range []time.Duration{2 * time.Minute, 20 * time.Minute} {
				o.Go(func(o *orch) { _ = o.Shielded(func(o *orch) error { return holdPurse(o, d) }) })
			}
			began := o.Now()
			slept := o.Sleep(time.Second)
			late := reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return nil }, reprise.EnterWithin(3*time.Minute))
			gaveUp := o.Now().Sub(began).Round(time.Second)
			return errors.Join(slept, say(o, kinds(late), " ", gaveUp), o.Sleep(20*time.Minute))
		}, end: "Completed 23m1s", effects: "timeout 3m1s"},
		"behind a section that stays": {code: func(o *orch) error {
			for _, d := range []time.Duration{2 * time.Minute, 20 * time.Minute} {
				o.Go(func(o *orch) { _ = o.Shielded(func(o *orch) error { return holdPurse(o, d) }) })
			}
			began := o.Now()
			refused := errors.Join(o.Sleep(time.Second), call(o)) != nil
			return errors.Join(say(o, refused, " ", o.Now().Sub(began).Round(time.Second)), o.Sleep(11*time.Minute))
		}, end: "Completed 23m0s", effects: "true 12m0s"},
		"endless": {
			code: beside(day, call), end: "Failed 10m31s outcome_unknown+declined",
			toCheck: "the sale may not have been undone the critical section over @purse@ann was canceled before it had finished",
		},
	})
}

func TestRewindFinishesNoSectionWithOldAnswers(t *testing.T) {
	for name, c := range map[string]struct{ before, inside, after, objections string }{
		"it fails inside":      {"mail:1", "ship:1!", "mail:2", "[impossible]"},
		"it fails before, too": {"mail:1!", "ship:1!", "mail:2", "[impossible]"},
		"it fails only before": {"mail:1!", "ship:1", "mail:2", "[decision]"},
		"it fails afterwards":  {"mail:1", "ship:1", "mail:2!", "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				w, p := newOutage(r, asActivity), newPurses(r)
				order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, "A").Await(o); err != nil {
						return none{}, err
					}
					return none{}, errors.Join(w.do(o, c.before), reprise.Critical(o, reprise.Lock(purse), func(s *reprise.Section) error {
						return errors.Join(errorOf(reprise.Do(s, purse, p.Withdraw, 1)), w.do(o, c.inside))
					}), w.do(o, c.after))
				})
				cl := start(t, r)
				run(t, cl, order, "a", none{})
				get(cl.Wait(t.Context(), "a"))(t)
				redo := client.Change{Action: history.Rewind, Undone: history.RedoUndone.AllowRepeats()}
				expect(t, "objections", get(cl.Preview(t.Context(), "a", redo))(t).Plan.Objections, c.objections)
			})
		})
	}
}

func TestRewindRepeatsAStepBesideASection(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w, p := newOutage(r, asActivity), newPurses(r)
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
			o.Go(func(o *orch) {
				_ = errors.Join(o.Sleep(2*time.Second), reprise.Critical(o, reprise.Lock(purse), func(s *reprise.Section) error {
					return errors.Join(errorOf(reprise.Do(s, purse, p.Withdraw, 1)), w.do(o, "mail:1"))
				}))
			})
			return none{}, errors.Join(w.do(o, "ship:1!"), o.Sleep(1500*time.Millisecond), w.do(o, "ship:2!"))
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		get(c.Wait(t.Context(), "a"))(t)
		w.repaired.Store(true)
		rewindWith(t, c, history.RunAgain, "ship")
		expect(t, "the run", describe(c, "a"), "Completed, 0 untaken")
		expect(t, "the balance", p.total(t, c), "-1")
	})
}

func TestRewindRedoesNoStepOnAnOldAnswer(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w, p := newOutage(r, asActivity), newPurses(r)
		order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, "A").Await(o); err != nil {
				return none{}, err
			}
			return none{}, errors.Join(reprise.Critical(o, reprise.Lock(purse), func(s *reprise.Section) error {
				return errors.Join(errorOf(reprise.Do(s, purse, p.Withdraw, 1)), errorOf(reprise.Step(o, &saga, w.steps["ship"], w.refund, "B").Await(o)))
			}), w.do(o, "mail:1!"))
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		get(c.Wait(t.Context(), "a"))(t)
		redo := client.Change{Action: history.Rewind, Undone: history.RedoUndone}
		expect(t, "objections", get(c.Preview(t.Context(), "a", redo))(t).Plan.Objections, "[impossible]")
	})
}

func TestTerminationNamesASectionInTheBackground(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		newPurses(r)
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
			o.Background(func(o *orch) { _ = holdPurse(o, day) })
			return none{}, o.Sleep(day)
		})
		c := start(t, r)
		h := run(t, c, order, "a", none{})
		time.Sleep(time.Second) // until it is in the section
		must(t, h.Terminate(t.Context(), ""))
		get(c.Wait(t.Context(), "a"))(t)
		expect(t, "to check", get(c.Status(t.Context(), "a"))(t).ToCheck, "[the critical section over @purse@ann was canceled before it had finished]")
	})
}

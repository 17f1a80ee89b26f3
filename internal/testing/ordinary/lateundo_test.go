package ordinary

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisetest"
)

// extra takes a step whose undo fails, and fails after 30 seconds.
func extra(o *orch) (err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	if _, err := reprise.Step(o, &saga, Quick, Declining, "extra").Await(o); err != nil {
		return err
	}
	return failAfter(o, 30*time.Second)
}

// The function decides how its run ends. An undo that fails in a coroutine is named, whenever that happens.
func TestUndoFailsInACoroutine(t *testing.T) {
	shipsAfter := func(d time.Duration, end func(*orch) error) func(*orch) error {
		return inSaga(func(o *orch, _ *reprise.Saga) error {
			o.Go(func(o *orch) { _ = extra(o) }) // the status names its step
			if err := o.Sleep(d); err != nil {
				return err
			}
			if err := say(o, "ship"); err != nil {
				return err
			}
			return end(o)
		})
	}
	succeeds := func(*orch) error { return nil }
	continues := func(o *orch) error { return Story.ContinueAsNew(o, 1) }
	addsLate := func(o *orch) error {
		var saga reprise.Saga
		err := error(ErrDeclined)
		o.Go(func(o *orch) {
			_ = o.Sleep(time.Hour) // until the return
			saga.OnFailure(o, "gift", func(*orch) error { return ErrDeclined })
		})
		saga.OnFailure(o, "nothing", succeeds)
		saga.Compensate(o, &err)
		return say(o, "ship")
	}
	const done, named = "pay extra ship", `activity "quick" may not have been undone`
	tell(t, map[string]story{
		"before the return":        {code: shipsAfter(time.Minute, succeeds), end: "Completed 1m0s", effects: done, toCheck: named},
		"after the return":         {code: shipsAfter(5*time.Second, succeeds), end: "Completed 15s", effects: done, toCheck: named},
		"for a step that was late": {code: addsLate, end: "Completed 0s", effects: "ship", toCheck: "gift may not have been undone"},
		"after a continue-as-new": {
			code: shipsAfter(5*time.Second, continues),
			end:  "Completed 15s", effects: done, toCheck: `activity "quick" of an earlier execution may not have been undone`,
		},
		"after a failure": {
			code: shipsAfter(5*time.Second, func(*orch) error { return ErrDeclined }),
			end:  "Failed 15s outcome_unknown+declined", effects: done + " -pay", toCheck: named,
		},
		"after a continue-as-new that is canceled": {
			code: shipsAfter(time.Second/2, continues), meanwhile: cancels,
			end: "Failed 11s canceled+declined", effects: done, toCheck: named,
		},
	})
}

// never waits for good, also after a cancellation.
func never(o *orch) error {
	return o.Shielded(func(o *orch) error { return o.WaitUntil(func() bool { return false }) })
}

// endless is an error that wraps itself.
type endless struct{}

func (endless) Error() string   { return "endless" }
func (e endless) Unwrap() error { return e }

// The saga of the orchestrator's own function is undone if, and only if, the run fails after that function has returned.
func TestKeptSagaAfterLateWork(t *testing.T) {
	undoFails := func(o *orch, _ *reprise.Saga) error { return extra(o) }
	continues := func(o *orch, _ *reprise.Saga) error {
		return errors.Join(steps(o, "slow"), o.Shielded(func(o *orch) error { return Story.ContinueAsNew(o, 1) }))
	}
	addsLate := func(o *orch, saga *reprise.Saga) error {
		err := o.Shielded(func(o *orch) error { return steps(o, "gift") })
		saga.OnFailure(o, "gift", func(o *orch) error { return say(o, "-gift") })
		return errors.Join(err, never(o))
	}
	for name, c := range map[string]struct {
		left            func(*orch, *reprise.Saga) error
		returns         error
		status, effects string
		toCheck         int
	}{
		"an undo fails":                      {undoFails, nil, "Completed", "[pay extra]", 1},
		"an undo fails after a broken error": {undoFails, errors.Join(endless{}), "Failed", "[pay extra -pay]", 1},
		"a coroutine continues as new":       {continues, nil, "Failed", "[pay slow -pay]", 0},
		"a late step stands":                 {addsLate, nil, "Completed", "[pay gift]", 0},
		"a late step is undone":              {addsLate, ErrDeclined, "Failed", "[pay -pay gift -gift]", 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				effects := bindStory(r)
				reprise.Bind(r, Story, func(o *orch, _ int) (_ none, err error) {
					var saga reprise.Saga
					o.Go(func(o *orch) { _ = errors.Join(o.Sleep(time.Second), c.left(o, &saga)) })
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, Quick, Undo, "pay").Await(o); err != nil {
						return none{}, err
					}
					if err := o.Sleep(5 * time.Second); err != nil {
						return none{}, err
					}
					return none{}, c.returns
				})
				n := reprisetest.Start(t, r)
				_, err := run(t, n.Client(), Story, "story", 0).Result(within(t, time.Hour))
				in := get(n.Client().Status(t.Context(), "story"))(t)
				expect(t, fmt.Sprint("status after ", err), in.Status, c.status)
				expect(t, fmt.Sprint("number of ", in.ToCheck), len(in.ToCheck), fmt.Sprint(c.toCheck))
				expect(t, "effects", effects.all(), c.effects)
			})
		})
	}
}

// A run ends without a coroutine that nothing can wake. The status names what the sagas of that coroutine have left.
func TestAbandonedCoroutineHasASaga(t *testing.T) {
	leaves := func(end error, fn func(*orch, *reprise.Saga) error) func(*orch) error {
		return func(o *orch) error {
			o.Go(func(o *orch) { _ = inSaga(fn)(o) }) // it never returns
			return errors.Join(o.Sleep(5*time.Second), end)
		}
	}
	inTheUndo := func(o *orch, saga *reprise.Saga) error {
		saga.OnFailure(o, "gift", never)
		if _, err := reprise.Step(o, saga, Quick, Undo, "wrap").Await(o); err != nil {
			return err
		}
		return o.Sleep(time.Hour)
	}
	beforeTheUndo := func(o *orch, _ *reprise.Saga) error { return never(o) }
	const pay = `activity "quick" may not have been undone`
	tell(t, map[string]story{
		"in the undo": {
			code: leaves(nil, inTheUndo),
			end:  "Completed 5s", effects: "pay wrap -wrap", toCheck: pay + " gift may not have been undone",
		},
		"before the undo": {code: leaves(nil, beforeTheUndo), end: "Completed 5s", effects: "pay", toCheck: pay},
		"after a failure": {code: leaves(ErrDeclined, beforeTheUndo), end: "Failed 5s outcome_unknown+declined", effects: "pay", toCheck: pay},
		"with a step of another coroutine": {
			code: leaves(nil, func(o *orch, saga *reprise.Saga) error {
				o.Go(func(o *orch) { reprise.Step(o, saga, Quick, Undo, "wrap") })
				return never(o)
			}),
			end: "Completed 5s", effects: "pay wrap", toCheck: pay + " " + pay,
		},
		"that has succeeded": {
			code: func(o *orch) error {
				o.Go(func(o *orch) { _ = errors.Join(inSaga(func(*orch, *reprise.Saga) error { return nil })(o), never(o)) })
				return o.Sleep(5 * time.Second)
			},
			end: "Completed 5s", effects: "pay",
		},
		"that gets a step after its success": {
			code: inSaga(func(o *orch, saga *reprise.Saga) error {
				o.Go(func(o *orch) {
					err := steps(o, "gift")
					saga.OnFailure(o, "gift", never)
					_ = errors.Join(err, never(o))
				})
				return o.Sleep(5 * time.Second)
			}),
			end: "Completed 10s", effects: "pay gift",
		},
		"that the orchestrator has used before": {
			code: func(o *orch) error {
				var saga reprise.Saga
				use := func(o *orch, what string, then func(*orch) error) (err error) {
					defer saga.Compensate(o, &err)
					return errors.Join(errorOf(reprise.Step(o, &saga, Quick, Undo, what).Await(o)), then(o))
				}
				err := use(o, "pay", func(*orch) error { return nil })
				o.Go(func(o *orch) { _ = use(o, "wrap", never) }) // it never returns
				return errors.Join(err, o.Sleep(5*time.Second))
			},
			end: "Completed 5s", effects: "pay wrap", toCheck: pay,
		},
		"that belongs to the orchestrator": {
			code: inSaga(func(o *orch, saga *reprise.Saga) error {
				o.Go(func(o *orch) { _ = errors.Join(errorOf(reprise.Step(o, saga, Quick, Undo, "wrap").Await(o)), never(o)) })
				return o.Sleep(5 * time.Second)
			}),
			end: "Completed 5s", effects: "pay wrap",
		},
	})
}

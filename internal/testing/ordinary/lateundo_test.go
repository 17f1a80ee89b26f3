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
			saga.Add("gift", func(*orch) error { return ErrDeclined })
		})
		saga.Add("nothing", succeeds)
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

// endless is an error that wraps itself.
type endless struct{}

func (endless) Error() string   { return "endless" }
func (e endless) Unwrap() error { return e }

// The saga of the orchestrator's own function is undone if, and only if, the run fails after that function has returned.
func TestKeptSagaAfterLateWork(t *testing.T) {
	for name, c := range map[string]struct {
		left            func(*orch) error
		returns         error
		status, effects string
	}{
		"an undo fails":                      {extra, nil, "Completed", "[pay extra]"},
		"an undo fails after a broken error": {extra, errors.Join(endless{}), "Failed", "[pay extra -pay]"},
		"a coroutine continues as new": {func(o *orch) error {
			return errors.Join(steps(o, "slow"), o.Shielded(func(o *orch) error { return Story.ContinueAsNew(o, 1) }))
		}, nil, "Failed", "[pay slow -pay]"},
	} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				effects := bindStory(r)
				reprise.Bind(r, Story, func(o *orch, _ int) (_ none, err error) {
					o.Go(func(o *orch) { _ = errors.Join(o.Sleep(time.Second), c.left(o)) })
					var saga reprise.Saga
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
				expect(t, fmt.Sprint("status after ", err), get(n.Client().Status(t.Context(), "story"))(t).Status, c.status)
				expect(t, "effects", effects.all(), c.effects)
			})
		})
	}
}

// A run ends without a coroutine that nothing can wake. The status names what the sagas of that coroutine have left.
func TestAbandonedCoroutineHasASaga(t *testing.T) {
	never := func(o *orch) error {
		return o.Shielded(func(o *orch) error { return o.WaitUntil(func() bool { return false }) })
	}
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
		"that has succeeded": {
			code: func(o *orch) error {
				o.Go(func(o *orch) { _ = errors.Join(inSaga(func(*orch, *reprise.Saga) error { return nil })(o), never(o)) })
				return o.Sleep(5 * time.Second)
			},
			end: "Completed 5s", effects: "pay",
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

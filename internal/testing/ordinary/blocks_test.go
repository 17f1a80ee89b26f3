package ordinary

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestNothingOutlivesItsBlock(t *testing.T) {
	inScope := func(fn func(*orch) error) func(*orch) error {
		return func(o *orch) error { return say(o, "after:", kinds(o.Scope(fn))) }
	}
	tell(t, map[string]story{
		"success": {
			code: inScope(func(o *orch) error { Heeding.Start(o, "a"); o.Timer(day); return nil }),
			end:  "Completed 10s", effects: "a after:",
		},
		"error": {
			code: inScope(func(o *orch) error { Stubborn.Start(o, "a"); return failAfter(o, time.Second) }),
			end:  "Completed 10s", effects: "a after:declined", toCheck: late,
		},
		"no further step": {
			code: inScope(func(o *orch) error {
				o.Go(func(o *orch) { _ = say(o, kinds(steps(o, "a", "b"))) })
				return nil
			}),
			end: "Completed 10s", effects: "a canceled+not_begun after:",
		},
		"beyond the limit": {
			code: func(o *orch) error { Unbound.Start(o, "a"); return nil },
			end:  "Completed 10m0s", toCheck: `activity "unbound" was canceled before it had finished`,
		},
		"background": {
			code: func(o *orch) error {
				o.Background(func(o *orch) { _, _ = Endless.Call(o, "lease") })
				Heeding.Start(o, "a")
				return o.Sleep(time.Second)
			},
			end: "Completed 10s", effects: "a",
		},
		"the loser of a race": {
			code: func(o *orch) error {
				first, err := reprise.Race(o, Stubborn.Start(o, "a"), o.Timer(time.Second))
				return errors.Join(err, say(o, first))
			},
			end: "Completed 10s", effects: "a 1", toCheck: late,
		},
		"a loser that the code looks at": {
			code: func(o *orch) error {
				loser := Stubborn.Start(o, "a")
				_, err := reprise.Race(o, loser, o.Timer(time.Second))
				return errors.Join(err, errorOf(loser.Await(o)))
			},
			end: "Completed 10s", effects: "a",
		},
	})
}

func TestAcceptedMessagesFinish(t *testing.T) {
	// continues lets setUp take messages for two seconds.
	continues := func(setUp func(*orch)) func(*orch) error {
		return func(o *orch) error {
			setUp(o)
			return errors.Join(o.Sleep(2*time.Second), Story.ContinueAsNew(o, 1))
		}
	}
	handles := func(work func(*orch)) func(*orch) error {
		return continues(func(o *orch) { Pay.Handle(o, func(int) (none, error) { o.Go(work); return none{}, nil }) })
	}
	tell(t, map[string]story{
		"of a handler": {
			code:      handles(func(o *orch) { _ = errors.Join(steps(o, "a"), o.Sleep(5*time.Second), steps(o, "b")) }),
			meanwhile: pays, end: "Completed 26s", effects: "a b",
		},
		"that cannot finish": {
			code:      handles(func(o *orch) { _ = errors.Join(o.Sleep(day), steps(o, "a")) }),
			meanwhile: pays, end: "Completed 2s", toCheck: `the work of update "pay" of an earlier execution was canceled before it had finished`,
		},
		"through a channel": {
			code: continues(func(o *orch) {
				work := reprise.NewChannel[int](9)
				Pay.Handle(o, func(n int) (none, error) { return none{}, work.Send(o, n) })
				o.Go(func(o *orch) {
					for errorOf(work.Receive(o)) == nil && steps(o, "a", "b") == nil {
					}
				})
			}),
			meanwhile: func(t *testing.T, c *client.Client) { pays(t, c); pays(t, c) },
			end:       "Completed 41s", effects: "a b a b",
		},
		"of a coroutine, which takes no more": {
			code: continues(func(o *orch) {
				o.Go(func(o *orch) {
					for errorOf(Approved.Await(o)) == nil && steps(o, "a", "b") == nil {
					}
				})
			}),
			meanwhile: func(t *testing.T, c *client.Client) { approves(t, c); approves(t, c) },
			end:       "Completed 21s", effects: "a b",
		},
		"a reminder after a message ends at once": {
			code: func(o *orch) error {
				_, err := Approved.Await(o)
				o.Go(func(o *orch) {
					if o.Sleep(time.Minute) == nil {
						_ = steps(o, "reminder")
					}
				})
				return errors.Join(err, steps(o, "a"))
			},
			meanwhile: approves, end: "Completed 11s", effects: "a",
		},
	})
}

func TestSagaEndsItsWork(t *testing.T) {
	tell(t, map[string]story{
		"an unknown last call": {
			code:      inSaga(func(o *orch, _ *reprise.Saga) error { return errorOf(Heeding.Call(o, "ship")) }),
			meanwhile: cancels, end: "Canceled 1s canceled+outcome_unknown", effects: "pay -pay",
			toCheck: `the outcome of activity "heeding" is unknown`,
		},
		"a late success before a refused call": {
			code:      inSaga(func(o *orch, _ *reprise.Saga) error { return steps(o, "ship", "mail") }),
			meanwhile: cancels, end: "Canceled 10s canceled+outcome_unknown", effects: "pay ship -pay", toCheck: late,
		},
		"a coroutine": {
			code: inSaga(func(o *orch, _ *reprise.Saga) error {
				o.Go(func(o *orch) { _ = steps(o, "pack", "ship") })
				return failAfter(o, time.Second)
			}),
			end: "Failed 10s outcome_unknown+declined", effects: "pay pack -pay", toCheck: late,
		},
		"a function that is added late": {
			code: inSaga(func(o *orch, saga *reprise.Saga) error {
				o.Go(func(o *orch) {
					if steps(o, "seat") == nil {
						saga.OnFailure(o, "seat", func(o *orch) error { return errorOf(Undo.Call(o, "seat")) })
					}
				})
				return failAfter(o, time.Second)
			}),
			end: "Failed 10s declined", effects: "pay seat -seat -pay",
		},
		"a step that outlasts its grace": {
			code: inSaga(func(o *orch, saga *reprise.Saga) error {
				reprise.Step(o, saga, Deaf, Undo, "room")
				return failAfter(o, time.Second)
			}),
			end: "Failed 31s outcome_unknown+declined", effects: "pay -room -pay room", toCheck: `the outcome of activity "deaf" is unknown`,
		},
		"a local step in the background": {
			code: inSaga(func(o *orch, saga *reprise.Saga) error {
				o.Background(func(o *orch) { reprise.Step(o, saga, Unanswered.With(reprise.Local()), Undo, "room") })
				return o.Sleep(time.Second)
			}),
			end: "Completed 1s", effects: "pay", toCheck: `the outcome of activity "unanswered" is unknown`,
		},
		"success waits for its steps": {
			code: func(o *orch) error {
				books := inSaga(func(o *orch, saga *reprise.Saga) error { reprise.Step(o, saga, Heeding, Undo, "room"); return nil })
				return errors.Join(books(o), say(o, "after"))
			},
			end: "Completed 10s", effects: "pay room after",
		},
		"the work of its caller goes on": {
			code: func(o *orch) error {
				other := Heeding.Start(o, "other")
				_ = inSaga(func(*orch, *reprise.Saga) error { return ErrDeclined })(o)
				return errors.Join(errorOf(other.Await(o)), steps(o, "fallback"))
			},
			end: "Completed 20s", effects: "pay -pay other fallback",
		},
	})
}

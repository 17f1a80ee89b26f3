package ordinary

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// refusedWith tries a rewind of the run "a" that lets one step run again.
func refusedWith(t *testing.T, c *client.Client, step string) string {
	guard := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: step}}}
	if err := c.RewindWith(t.Context(), "a", client.RewindOptions{Guard: guard}); !errors.Is(err, client.ErrRefused) {
		t.Fatalf("the rewind: %v", err)
	}
	return refusalOf(t, c, client.Change{Action: history.Rewind, Guard: guard})
}

// The history lacks the event. The rewound code gets it before it asks for the first card, and takes the second at once.
func TestAnEventFromAfterTheEndOvertakesAStep(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
			mailed := w.do(o, "mail:1!")
			first, impatient := w.start(o, "pay:A!"), approved.Receive(o)
			if err := o.WaitUntil(func() bool { return first.Done() || impatient.Done() }); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
				return none{}, cmp.Or(err, mailed)
			}
			return none{}, errors.Join(mailed, w.do(o, "pay:B"), errorOf(first.Await(o)))
		})
		sender := orchestrator(r, "sender", func(o *orch, _ none) (none, error) {
			return none{}, reprise.StartAndSend(o, order, none{}, approved, none{}, reprise.ChildID("a"))
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(time.Minute) // of simulated time, until the run has failed
		run(t, c, sender, "b", none{})
		time.Sleep(time.Minute) // of simulated time, until the event has arrived
		w.repaired.Store(true)
		expect(t, "the rewind", refusedWith(t, c, "mail"), "refused: pay overtaken")
		expect(t, "the effects", strings.Join(sorted(w.effects.all()), " "), "pay:B")
	})
}

// The redo takes the run back to before the fallback. The code asks for that only after the redone step.
func TestAFallbackBehindARedoOvertakesAStep(t *testing.T) {
	code := func(w *outage, o *orch) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		first, patience := w.start(o, "pay:A!!"), o.Timer(2*time.Second)
		if _, err := reprise.Step(o, &saga, w.steps["ship"], w.refund, "1").Await(o); err != nil {
			return err
		}
		if _, err := patience.Await(o); err != nil || first.Done() {
			return cmp.Or(err, errorOf(first.Await(o)))
		}
		return errors.Join(w.do(o, "mail:B"), errorOf(first.Await(o)))
	}
	refused := rewound{"undone=redo", "refused: pay overtaken", "mail:B refund:1 ship:1"}
	for name, rewinds := range map[string][]rewound{
		"runs again": {refused, {"undone=redo run-again=pay", "Completed", "mail:B pay:A refund:1 ship:1 ship:1"}},
		// The failure now comes before the redone step has ended, so the code takes no fallback.
		"stays failed": {
			{"undone=redo keep-failure=pay", "parked: mail unclaimed", "mail:B refund:1 ship:1 ship:1"},
			{"ignore=mail", "Failed", "mail:B refund:1 refund:1 ship:1 ship:1"},
		},
	} {
		t.Run(name, rewindStory{forms: []string{asActivity, asChild}, code: code, rewinds: rewinds}.run)
	}
}

// The result of a third step has started the second. The first outlasts its grace, so nobody knows that it would have acted.
func TestAStepWithoutAnOutcomeMayHaveBeenReplaced(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		card := activity(r, "card", func(context.Context, none) (none, error) {
			if !w.repaired.Load() {
				time.Sleep(time.Minute) // of simulated time, beyond the grace
				return none{}, ErrDeclined
			}
			w.effects.add("card")
			return none{}, nil
		})
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
			card.Start(o, none{})
			return none{}, w.do(o, "mail:1", "pay:B", "ship:1!")
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(2 * time.Minute) // of simulated time, until the run has failed
		w.repaired.Store(true)
		expect(t, "the rewind", refusedWith(t, c, "ship"), "refused: card overtaken")
		expect(t, "the effects", strings.Join(sorted(w.effects.all()), " "), "mail:1 pay:B")
	})
}

// The rewind goes back into a back-off, which begins anew. The next try comes long after the code has claimed all steps.
func TestAReplacedStepIsNotRetriedAfterANewBackOff(t *testing.T) {
	code := func(w *outage, o *orch) error {
		first := w.start(o, "pay:A?")
		if err := cmp.Or(o.Sleep(time.Second/2), w.do(o, "mail:B")); err != nil {
			return err
		}
		return errorOf(first.Await(o))
	}
	refused := rewound{"from=4", "refused: pay overtaken", "mail:B"}
	for name, decided := range map[string]rewound{
		"runs again":   {"from=4 run-again=pay", "Completed", "mail:B pay:A"},
		"stays failed": {"from=4 keep-failure=pay", "Failed", "mail:B"},
	} {
		t.Run(name, rewindStory{forms: []string{asActivity}, code: code, rewinds: []rewound{refused, decided}}.run)
	}
}

// Each try of a child or a call is a decision of its own. A fallback between two of them replaces the whole step.
func TestAFallbackBetweenTriesOvertakesTheStep(t *testing.T) {
	code := func(w *outage, o *orch) error {
		first := w.start(o, "pay:A?")
		if err := cmp.Or(o.Sleep(5*time.Second), w.do(o, "mail:B")); err != nil {
			return err
		}
		return errorOf(first.Await(o))
	}
	const refused = "refused: pay overtaken"
	t.Run("from the failure", rewindStory{forms: parallelForms, code: code, rewinds: []rewound{{"", refused, "mail:B"}}}.run)
	for form, backOff := range map[string]string{asChild: "from=6", asCall: "from=3"} {
		t.Run("from a back-off", rewindStory{forms: []string{form}, code: code, rewinds: []rewound{{backOff, refused, "mail:B"}}}.run)
	}
}

// The steps beside it have not replaced it, but the code has not said so.
func TestStepsBesideABackOffNeedADecision(t *testing.T) {
	rewindStory{forms: parallelForms, code: func(w *outage, o *orch) error {
		paid := w.start(o, "pay:A?")
		return cmp.Or(w.do(o, "ship:!!1", "ship:!!2", "ship:!!3", "mail:1"), errorOf(paid.Await(o)))
	}, rewinds: []rewound{
		{"", "refused: pay overtaken", "mail:1 ship:!!1 ship:!!2 ship:!!3"},
		{"run-again=pay", "Completed", "mail:1 pay:A ship:!!1 ship:!!2 ship:!!3"},
	}}.run(t)
}

// Only a new step can be a fallback. A further try of the step itself, or of its neighbour, is none.
func TestTriesOvertakeNothing(t *testing.T) {
	t.Run("beside a timer", rewindStory{forms: parallelForms, code: func(w *outage, o *orch) error {
		paid := w.start(o, "pay:A?")
		return cmp.Or(o.Sleep(5*time.Second), errorOf(paid.Await(o)))
	}, rewinds: []rewound{{"", "Completed", "pay:A"}}}.run)
	t.Run("side by side", rewindStory{forms: parallelForms, code: func(w *outage, o *orch) error {
		return errorOf(reprise.All(o, w.start(o, "pay:A?"), w.start(o, "ship:B?")))
	}, rewinds: []rewound{{"", "Completed", "pay:A ship:B"}}}.run)
}

// The sleep looks like a back-off of the mail, and yet it leads to the fallback of the card.
func TestASleepBeforeARepeatedCallStillOvertakes(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		var down *outage
		card := activity(r, "card", func(context.Context, none) (none, error) {
			if !down.repaired.Load() {
				time.Sleep(30 * time.Second) // of simulated time, until the code has replaced it
				return none{}, ErrDeclined
			}
			down.effects.add("card")
			return none{}, nil
		})
		rewindStory{code: func(w *outage, o *orch) error {
			down = w
			first := card.Start(o, none{})
			failed := w.do(o, "mail:1!") != nil
			if err := o.Sleep(10 * time.Second); err != nil {
				return err
			}
			var again []reprise.Future[none]
			if failed {
				again = append(again, w.start(o, "mail:1!"))
			}
			var err error
			if !first.Done() {
				err = w.do(o, "pay:B")
			}
			for _, f := range append(again, first) {
				err = errors.Join(err, errorOf(f.Await(o)))
			}
			return err
		}, rewinds: []rewound{{"run-again=mail", "refused: card overtaken", "pay:B"}}}.play(t, r, asCall)
	})
}

// The back-off has ended before, so the code asks for the next try at once. An undo is no fallback.
func TestAnUndoOvertakesNoRetry(t *testing.T) {
	rewindStory{forms: []string{asActivity}, code: func(w *outage, o *orch) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, w.steps["mail"], w.refund, "1").Await(o); err != nil {
			return err
		}
		paid := w.start(o, "pay:A?")
		return cmp.Or(w.do(o, "ship:1!!"), errorOf(paid.Await(o)))
	}, rewinds: []rewound{{"undone=keep", "Completed", "mail:1 pay:A refund:1 ship:1"}}}.run(t)
}

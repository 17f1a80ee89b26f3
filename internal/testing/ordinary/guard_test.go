package ordinary

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func payEitherWay(w *outage, o *orch) error {
	declined := w.do(o, "pay:A!")
	if declined != nil {
		if err := w.do(o, "pay:B"); err != nil {
			return err
		}
	}
	if err := w.do(o, "ship:1!"); err != nil {
		return errors.Join(declined, err)
	}
	return nil
}

func apologize(w *outage, o *orch) error {
	if err := w.do(o, "pay:A", "ship:1!"); err != nil {
		return errors.Join(err, w.do(o, "mail:sorry"))
	}
	return nil
}

// shipAfterARefund makes a failed step wait: the repaired code does not claim the refund.
func shipAfterARefund(w *outage, o *orch) error {
	err := w.do(o, "mail:1!")
	if err != nil {
		err = errors.Join(err, w.do(o, "refund:A"))
	}
	return errors.Join(err, w.do(o, "ship:1!"))
}

var waitsForTheRefund = rewound{"run-again=mail", "parked: refund unclaimed", "mail:1 refund:A"}

func changeThePrice(w *outage, o *orch) error {
	parcel := w.do(o, "ship:1!")
	return errors.Join(parcel, w.do(o, choose(w, "pay:5", "pay:6")))
}

func payAll(items ...string) func(*outage, *orch) error {
	return func(w *outage, o *orch) error { return errorOf(reprise.Map(o, items, 2, w.start)) }
}

// hedge takes other steps, unless the first card has paid in time. It does not cancel that payment.
func hedge(patience time.Duration, others ...string) func(*outage, *orch) error {
	return func(w *outage, o *orch) error {
		first := w.start(o, "pay:A!")
		if err := o.Sleep(patience); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
			return err
		}
		if err := w.do(o, others...); err != nil {
			return errors.Join(errorOf(first.Await(o)), err)
		}
		return nil
	}
}

// hedgeAfterASaga gives the first card another input after the repair. With early, its deadline counts from the start.
func hedgeAfterASaga(early bool) func(*outage, *orch) error {
	return func(w *outage, o *orch) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		deadline := o.Timer(5 * time.Second)
		if _, err := reprise.Step(o, &saga, w.steps["mail"], w.refund, "1").Await(o); err != nil {
			return err
		}
		first := w.start(o, choose(w, "pay:old!", "pay:new!"))
		if !early {
			deadline = o.Timer(10 * time.Second)
		}
		if err := o.WaitUntil(deadline.Done); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
			return err
		}
		if err := w.do(o, "pay:B", "ship:1!"); err != nil {
			return err
		}
		return o.WaitUntil(first.Done)
	}
}

func TestARewoundRunClaimsItsOldEffectsFirst(t *testing.T) {
	for name, s := range map[string]rewindStory{
		"a second card": {code: payEitherWay, rewinds: []rewound{
			{"allow-repeats", "refused: pay overtaken", "pay:B"},
			{"keep-failure=pay", "Completed", "pay:B ship:1"},
		}},
		"a second card, decided beforehand": {code: payEitherWay, rewinds: []rewound{{"keep-failure=pay", "Completed", "pay:B ship:1"}}},
		"two customers with two cards": {forms: []string{asActivity, asCall}, code: func(w *outage, o *orch) (err error) {
			for _, cards := range [][]string{{"pay:A1!", "pay:B1!"}, {"pay:A2!", "pay:B2"}} {
				if w.do(o, cards[0]) != nil {
					err = errors.Join(err, w.do(o, cards[1]))
				}
			}
			return err
		}, rewinds: []rewound{{"from=2", "refused: pay overtaken", "pay:B2"}, {"from=2 run-again=pay keep-failure=3", "Completed", "pay:B1 pay:B2"}}},
		"a cancellation comes before a held step": {forms: []string{asActivity}, code: shipAfterARefund, rewinds: []rewound{waitsForTheRefund, {"cancel ignore=refund", "Canceled", "mail:1 refund:A"}}},
		"an apology": {code: apologize, rewinds: []rewound{
			{"", "refused: ship overtaken", "mail:sorry pay:A"},
			{"run-again=ship", "parked: mail unclaimed", "mail:sorry pay:A ship:1"},
			{"ignore=mail", "Completed", "mail:sorry pay:A ship:1"},
		}, plan: `failed-step
1 pay | completed | keeps its result
2 ship | failed: unavailable | needs your decision: a later step may have replaced it
3 mail | completed after #2 | is kept if the code asks for it again; else the run parks`},
		"an ignored step keeps its result": {code: apologize, rewinds: []rewound{
			{"unrepaired ignore=mail", "Failed", "mail:sorry pay:A"},
			{"", "refused: ship overtaken", "mail:sorry pay:A"},
		}},
		"another input": {code: changeThePrice, rewinds: []rewound{
			{"run-again=ship", `parked: pay other-input "5" "6"`, "pay:5 ship:1"},
			{"keep-result=pay", "Completed", "pay:5 ship:1"},
		}},
		"another input, and the old code again": {code: changeThePrice, rewinds: []rewound{
			{"run-again=ship", `parked: pay other-input "5" "6"`, "pay:5 ship:1"},
			{"unrepaired", "Completed", "pay:5 ship:1"},
		}},
		"another input on purpose": {code: changeThePrice, rewinds: []rewound{{"ignore=pay", "Completed", "pay:5 pay:6 ship:1"}}},
		"one failure in a Map": {forms: parallelForms, code: payAll("pay:1!", "pay:2", "pay:3", "pay:4", "pay:5"),
			rewinds: []rewound{{"", "Completed", "pay:1 pay:2 pay:3 pay:4 pay:5"}}},
		"the last failure in a Map, not wrapped": {forms: []string{asActivity}, code: func(w *outage, o *orch) error {
			if payAll("pay:1!!", "pay:2", "pay:3")(w, o) != nil {
				return errors.New("the payouts have failed")
			}
			return nil
		}, rewinds: []rewound{{"", "Completed", "pay:1 pay:2 pay:3"}}},
		"a replaced step with another input stays failed": {forms: []string{asActivity}, code: hedgeAfterASaga(false), rewinds: []rewound{
			{"undone=redo keep-result=timer", `parked: pay other-input "old!" "new!"`, "mail:1 mail:1 pay:B refund:1"},
			{"keep-result=pay", "Completed", "mail:1 mail:1 pay:B refund:1 ship:1"},
		}},
		"a replaced step with another input runs": {forms: []string{asActivity}, code: hedgeAfterASaga(false), rewinds: []rewound{
			{"undone=redo keep-result=timer", `parked: pay other-input "old!" "new!"`, "mail:1 mail:1 pay:B refund:1"},
			{"ignore=pay", "Completed", "mail:1 mail:1 pay:B pay:new refund:1 ship:1"},
		}},
		"a step with another input, replaced in the same turn": {forms: []string{asActivity}, code: hedgeAfterASaga(true), rewinds: []rewound{
			{"undone=redo keep-failure=pay keep-result=timer", `parked: pay other-input "old!" "new!"`, "mail:1 mail:1 pay:B refund:1"},
			{"keep-result=pay", "Completed", "mail:1 mail:1 pay:B refund:1 ship:1"},
		}},
		"new items behind kept failures": {forms: []string{asActivity}, code: func(w *outage, o *orch) error {
			items := []string{"pay:1!", "pay:2", "pay:3!", "pay:4", "pay:5", "pay:6", "pay:7", "pay:8"}
			return payAll(items[:choose(w, 4, 8)]...)(w, o)
		}, rewinds: []rewound{{"keep-failure=pay", "Failed", "pay:2 pay:4 pay:5 pay:6 pay:7 pay:8"}}},
		"all slots of a Map": {code: payAll("pay:1!", "pay:2!", "pay:3", "pay:4!", "pay:5"), rewinds: []rewound{
			{"", "Completed", "pay:1 pay:2 pay:3 pay:4 pay:5"},
		}},
		"a redo before a receipt": {code: func(w *outage, o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, choose(w, "monday", "tuesday")).Await(o); err != nil {
				return err
			}
			return w.do(o, "mail:receipt", "ship:1!")
		}, rewinds: []rewound{{"undone=redo", "Completed", "mail:receipt pay:monday pay:tuesday refund:monday ship:1"}}},
		"a time limit before a sleep that is as long": {forms: []string{asActivity}, code: func(w *outage, o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.WithTimeout(o, time.Minute, reprise.Step(o, &saga, w.steps["pay"], w.refund, "A")); err != nil {
				return err
			}
			return errors.Join(o.Sleep(time.Minute), w.do(o, "ship:1!"))
		}, rewinds: []rewound{{"undone=redo", "Completed", "pay:A pay:A refund:A ship:1"}}},
		"a redo before a step of the same name": {code: func(w *outage, o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, "A").Await(o); err != nil {
				return err
			}
			return w.do(o, choose(w, "pay:5", "pay:6"), "ship:1!")
		}, rewinds: []rewound{{"undone=redo keep-result=pay", "Completed", "pay:5 pay:A pay:A refund:A ship:1"}}},
		"old results behind a failed step": {code: func(w *outage, o *orch) error {
			x := choose(w, "old", "new")
			return errors.Join(w.do(o, "ship:1!"), w.do(o, "pay:1"+x+"!"), w.do(o, "pay:2"+x), w.do(o, "pay:3"+x))
		}, rewinds: []rewound{{"run-again=ship run-again=pay keep-result=pay", "Completed", "pay:1new pay:2old pay:3old ship:1"}}},
		"a refund beside a step that fails later": {forms: parallelForms, code: func(w *outage, o *orch) error {
			parcel := w.start(o, "ship:1!")
			if err := w.do(o, "mail:1!"); err != nil {
				return errors.Join(err, w.do(o, "refund:A"), errorOf(parcel.Await(o)))
			}
			return errorOf(parcel.Await(o))
		}, rewinds: []rewound{{"", "refused: ship overtaken, mail overtaken", "refund:A"}}},
		"a new message waits, and is not lost": {code: func(w *outage, o *orch) error {
			err := w.do(o, "ship:1!")
			if err == nil {
				err = w.note(o, "shipped")
			}
			return errors.Join(err, w.do(o, "mail:status"))
		}, rewinds: []rewound{{"run-again=ship", "Completed", "mail:status note:shipped ship:1"}}},
		"a message that is not sent again": {forms: parallelForms, code: func(w *outage, o *orch) error {
			if err := w.do(o, "ship:1!"); err != nil {
				return errors.Join(err, w.note(o, "refund"))
			}
			return nil
		}, rewinds: []rewound{{"", "refused: ship overtaken", "note:refund"}, {"run-again=ship", "parked: note unclaimed", "note:refund ship:1"}}},
	} {
		t.Run(name, s.run)
	}
}

func TestNoTimerOrMessageBeatsAHeldStep(t *testing.T) {
	for name, s := range map[string]rewindStory{
		"a time limit stands still": {code: func(w *outage, o *orch) error {
			return o.Within(time.Minute, func(o *orch) error { return shipAfterARefund(w, o) })
		}, rewinds: []rewound{
			waitsForTheRefund,
			{"ignore=refund", "Completed", "mail:1 refund:A ship:1"},
		}},
		"also for the next rewind": {code: func(w *outage, o *orch) error {
			return o.Within(time.Minute, func(o *orch) error { return shipAfterARefund(w, o) })
		}, rewinds: []rewound{
			waitsForTheRefund,
			{"unrepaired ignore=refund", "Failed", "mail:1 refund:A"},
			{"ignore=refund", "Completed", "mail:1 refund:A ship:1"},
		}},
		"and then goes on": {code: func(w *outage, o *orch) error {
			return o.Within(time.Minute, func(o *orch) error {
				if err := shipAfterARefund(w, o); err != nil {
					return err
				}
				return o.WaitUntilCanceled()
			})
		}, rewinds: []rewound{
			waitsForTheRefund,
			{"ignore=refund", "Failed", "mail:1 refund:A ship:1"},
		}},
		"an old timer leads to the fallback": {code: hedge(10*time.Second, "pay:B", "ship:1!"), rewinds: []rewound{
			{"unrepaired", "refused: pay overtaken", "pay:B"},
			{"unrepaired keep-failure=pay", "Failed", "pay:B"},
			{"", "refused: pay overtaken", "pay:B"},
			{"keep-failure=pay", "Completed", "pay:B ship:1"},
		}},
		"the step fails after its fallback began": {code: hedge(time.Second/2, "pay:B", "ship:1!"),
			rewinds: []rewound{{"", "refused: pay overtaken", "pay:B"}}},
		"both have failed, after another step": {code: func(w *outage, o *orch) error {
			return errors.Join(w.do(o, "mail:1!"), hedge(10*time.Second, "ship:unpaid!")(w, o))
		}, rewinds: []rewound{{"run-again=mail", "refused: pay overtaken", ""}}},
		"a failure or an event leads to the fallback": {code: func(w *outage, o *orch) error {
			first := w.start(o, "pay:A!")
			_ = w.do(o, "pay:1", "pay:2")
			event := approved.Receive(o)
			if err := o.WaitUntil(func() bool { return first.Done() || event.Done() }); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
				return err
			}
			return errors.Join(w.do(o, "pay:B"), errorOf(first.Await(o)))
		}, rewinds: []rewound{
			{"", "refused: pay overtaken", "pay:1 pay:2 pay:B"},
			{"keep-failure=pay", "Failed", "pay:1 pay:2 pay:B"},
		}},
		"a new event leads to a new fallback": {code: func(w *outage, o *orch) error {
			err := w.do(o, "mail:1!")
			if err != nil {
				err = errors.Join(err, w.do(o, "refund:A"))
			}
			first, event := w.start(o, "pay:A!"), approved.Receive(o)
			if waited := o.WaitUntil(func() bool { return first.Done() || event.Done() }); waited != nil || first.Done() {
				return errors.Join(err, waited, errorOf(first.Await(o)))
			}
			return w.do(o, "ship:B")
		}, rewinds: []rewound{
			waitsForTheRefund,
			{"approve ignore=refund", "parked: pay overtaken", "mail:1 refund:A"},
			{"keep-failure=pay", "Completed", "mail:1 refund:A ship:B"},
		}},
		"another result leads to the fallback": {code: func(w *outage, o *orch) error {
			first := w.start(o, "pay:A!")
			if err := w.do(o, "mail:wait"); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
				return err
			}
			return w.do(o, "pay:B", "ship:1!")
		}, rewinds: []rewound{{"from=pay", "refused: pay overtaken", "mail:wait pay:B"}}},
		"a sleep beside the step needs no decision": {code: func(w *outage, o *orch) error {
			parcel := w.start(o, "ship:1!")
			if err := cmp.Or(o.Sleep(10*time.Second), errorOf(parcel.Await(o))); err != nil {
				return err
			}
			return w.do(o, "mail:shipped")
		}, rewinds: []rewound{{"", "Completed", "mail:shipped ship:1"}}},
	} {
		s.forms = parallelForms
		t.Run(name, s.run)
	}
}

func TestARewindGoesBackByIdentityOrByChoice(t *testing.T) {
	for name, s := range map[string]rewindStory{
		"an early rewind does not widen the next": {code: func(w *outage, o *orch) error {
			if w.do(o, "pay:A!") != nil {
				_ = w.do(o, "pay:B")
			}
			return choose(w, errors.New("carrier unavailable"), nil)
		}, rewinds: []rewound{{"unrepaired", "Failed", "pay:B"}, {"", "Completed", "pay:B"}}},
		"a later failure": {code: payEitherWay, rewinds: []rewound{{"from=ship", "Completed", "pay:B ship:1"}}},
		"a failure that the error only prints": {code: func(w *outage, o *orch) error {
			if err := apologize(w, o); err != nil {
				return fmt.Errorf("order: %v", err)
			}
			return nil
		}, rewinds: []rewound{{"", "Failed", "mail:sorry pay:A"}, {"from=ship ignore=mail", "Completed", "mail:sorry pay:A ship:1"}}},
		"an expired wait": {forms: []string{asActivity}, code: func(w *outage, o *orch) error {
			return o.Within(time.Minute, func(o *orch) error {
				return cmp.Or(o.Sleep(90*time.Second), w.do(o, "ship:1"))
			})
		}, plan: "timeout\n1 timer | expired | stays expired", rewinds: []rewound{{"", "Failed", ""}, {"from=1", "Completed", "ship:1"}}},
	} {
		t.Run(name, s.run)
	}
}

// rewindWith gives the run "a" one decision, and time to act on it.
func rewindWith(t *testing.T, c *client.Client, choice history.Choice, step string) {
	guard := &history.Guard{Decisions: []history.Decision{{Choice: choice, Step: step}}}
	must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{Guard: guard}))
	time.Sleep(time.Minute) // of simulated time, until the run ends or parks
}

func TestARewoundRunParksBeforeANewSection(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w, p := newOutage(r, asActivity), newPurses(r)
		ann := p.of.Key("ann")
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
			if err := apologize(w, o); err != nil {
				return none{}, err
			}
			return none{}, reprise.Critical(o, reprise.Lock(ann), func(s *reprise.Section) error { return errorOf(reprise.Do(s, ann, p.Deposit, 1)) })
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(time.Minute) // of simulated time, until the run ends or parks
		w.repaired.Store(true)
		rewindWith(t, c, history.RunAgain, "ship")
		run(t, c, order, "b", none{})
		time.Sleep(time.Minute) // of simulated time, until the run ends or parks
		expect(t, "the other run", describe(c, "b"), "Completed, 0 untaken")
		rewindWith(t, c, history.Ignore, "mail")
		expect(t, "deposits", p.total(t, c), "2")
	})
}

func TestARewoundRunHoldsOnlySoManyBytes(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
			err := w.do(o, "ship:1!")
			for i := range 4 {
				for j := 0; j < 10 && err == nil; j++ {
					err = w.note(o, strings.Repeat("x", 100<<10))
				}
				err = cmp.Or(err, w.do(o, fmt.Sprint("pay:", i)))
			}
			return none{}, err
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(time.Minute) // of simulated time, until the run ends or parks
		w.repaired.Store(true)
		rewindWith(t, c, history.RunAgain, "ship")
		expect(t, "the run", stateOf(t, c), "parked: pay unclaimed")
		rewindWith(t, c, history.Ignore, "pay")
		expect(t, "the run and its effects", fmt.Sprint(stateOf(t, c), " ", len(w.effects.all())), "Completed 45")
	})
}

func TestAParkedRunShowsItsOldSteps(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return none{}, payEitherWay(w, o) })
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(1500 * time.Millisecond) // of simulated time, until the first card has failed
		raise(t, c, "a", approved, none{})  // the rewind gives it to the code again
		time.Sleep(time.Minute)             // of simulated time, until the run ends or parks
		w.repaired.Store(true)
		rewindWith(t, c, history.RunAgain, "pay")
		removed := 0
		for e, err := range c.History(t.Context(), "a", "") {
			must(t, err)
			removed += len(get(e.Note())(t).Removed)
		}
		expect(t, "the run and its old steps", fmt.Sprint(stateOf(t, c), " ", removed), "parked: pay unclaimed 3")
	})
}

func TestAReplacedStepIsNotRetriedUnasked(t *testing.T) {
	replace := func(w *outage, o *orch) error {
		first := w.start(o, "pay:A?")
		if err := cmp.Or(o.Sleep(2*time.Second), w.do(o, "pay:B", "ship:1!")); err != nil {
			return err
		}
		return o.WaitUntil(first.Done)
	}
	parked := rewound{"", "parked: pay overtaken", "pay:B ship:1"}
	for name, rewinds := range map[string][]rewound{
		"it may run":            {parked, {"run-again=pay", "Completed", "pay:A pay:B ship:1"}},
		"it keeps its failure":  {parked, {"keep-failure=pay", "Completed", "pay:B ship:1"}},
		"decided beforehand":    {{"keep-failure=pay", "Completed", "pay:B ship:1"}},
		"after an early rewind": {{"unrepaired", "Failed", "pay:B"}, parked},
	} {
		t.Run(name, rewindStory{code: replace, rewinds: rewinds}.run)
	}
	t.Run("in its second back-off", rewindStory{code: func(w *outage, o *orch) error {
		first := w.start(o, "pay:A?")
		if err := cmp.Or(o.Sleep(2*time.Second), w.do(o, "pay:B"), o.Sleep(13*time.Second), choose(w, errors.New("a bug"), nil)); err != nil {
			return err
		}
		return o.WaitUntil(first.Done)
	}, rewinds: []rewound{{"", "parked: pay overtaken", "pay:B"}}}.run)
	t.Run("nothing has replaced it", rewindStory{code: func(w *outage, o *orch) error {
		first := w.start(o, "pay:A?")
		if err := cmp.Or(o.Sleep(15*time.Second), choose(w, errors.New("a bug"), nil)); err != nil {
			return err
		}
		return o.WaitUntil(first.Done)
	}, rewinds: []rewound{{"", "Completed", "pay:A"}}}.run)
	inSaga := func(w *outage, o *orch) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, w.steps["mail"], w.refund, "1").Await(o); err != nil {
			return err
		}
		return replace(w, o)
	}
	const redone = "mail:1 mail:1 pay:B refund:1 ship:1"
	// A step in its back-off is still open, so it needs a decision.
	t.Run("in a redo", rewindStory{code: inSaga, rewinds: []rewound{
		{"undone=redo", "refused: pay overtaken", "mail:1 pay:B refund:1"},
		{"undone=redo keep-failure=pay", "Completed", redone},
	}}.run)
}

func TestAKeptFailureIsNotRetried(t *testing.T) {
	endInBackOff := func(w *outage, o *orch) error {
		mail := w.do(o, "mail:1!")
		first := w.start(o, "pay:A?")
		if err := cmp.Or(o.Sleep(2*time.Second), w.do(o, "pay:B"), mail); err != nil {
			return err
		}
		return o.WaitUntil(first.Done)
	}
	t.Run("decided beforehand", rewindStory{code: endInBackOff, rewinds: []rewound{
		{"run-again=mail keep-failure=pay", "Completed", "mail:1 pay:B"},
	}}.run)
	t.Run("decided after a refusal", rewindStory{code: endInBackOff, rewinds: []rewound{
		{"", "refused: mail overtaken, pay overtaken", "pay:B"},
		{"run-again=mail keep-failure=pay", "Completed", "mail:1 pay:B"},
	}}.run)
}

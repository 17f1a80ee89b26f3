package ordinary

import (
	"cmp"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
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

func changeThePrice(w *outage, o *orch) error {
	parcel := w.do(o, "ship:1!")
	return errors.Join(parcel, w.do(o, choose(w, "pay:5", "pay:6")))
}

func payAll(items ...string) func(*outage, *orch) error {
	return func(w *outage, o *orch) error { return errorOf(reprise.Map(o, items, 2, w.start)) }
}

func TestARewoundRunClaimsItsOldEffectsFirst(t *testing.T) {
	for name, s := range map[string]rewindStory{
		"a second card": {code: payEitherWay, rewinds: []rewound{
			{"allow-repeats", "parked: pay unclaimed", "pay:B"},
			{"keep-failure=pay", "Completed", "pay:B ship:1"},
		}},
		"a second card, decided beforehand": {code: payEitherWay, rewinds: []rewound{{"keep-failure=pay", "Completed", "pay:B ship:1"}}},
		"an apology": {code: apologize, rewinds: []rewound{
			{"", "parked: mail unclaimed", "mail:sorry pay:A"},
			{"run-again=ship", "parked: mail unclaimed", "mail:sorry pay:A ship:1"},
			{"ignore=mail", "Completed", "mail:sorry pay:A ship:1"},
		}, plan: `failed-step
1 pay | completed | keeps its result
2 ship | failed: unavailable | runs again with the same key, once #3 is settled
3 mail | completed after #2 | needs your decision, unless the code asks for it again`},
		"an ignored step keeps its result": {code: apologize, rewinds: []rewound{
			{"unrepaired ignore=mail", "Failed", "mail:sorry pay:A"},
			{"", "parked: mail unclaimed", "mail:sorry pay:A"},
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
		"all slots of a Map": {code: payAll("pay:1!", "pay:2!", "pay:3", "pay:4!", "pay:5"), rewinds: []rewound{
			{"", "parked: pay unclaimed", "pay:3 pay:5"},
			{"run-again=pay", "Completed", "pay:1 pay:2 pay:3 pay:4 pay:5"},
		}},
		"a redo before a receipt": {code: func(w *outage, o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, choose(w, "monday", "tuesday")).Await(o); err != nil {
				return err
			}
			return w.do(o, "mail:receipt", "ship:1!")
		}, rewinds: []rewound{{"undone=redo", "Completed", "mail:receipt pay:monday pay:tuesday refund:monday ship:1"}}},
		"a redo before a step of the same name": {code: func(w *outage, o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, w.steps["pay"], w.refund, "A").Await(o); err != nil {
				return err
			}
			return w.do(o, choose(w, "pay:5", "pay:6"), "ship:1!")
		}, rewinds: []rewound{{"undone=redo", `parked: pay other-input "5" "6"`, "pay:5 pay:A pay:A refund:A"}}},
		"a refund beside a step that fails later": {forms: parallelForms, code: func(w *outage, o *orch) error {
			parcel := w.start(o, "ship:1!")
			if err := w.do(o, "mail:1!"); err != nil {
				return errors.Join(err, w.do(o, "refund:A"), errorOf(parcel.Await(o)))
			}
			return errorOf(parcel.Await(o))
		}, rewinds: []rewound{{"", "parked: refund unclaimed", "refund:A"}}},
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
		}, rewinds: []rewound{{"", "parked: note unclaimed", "note:refund"}}},
	} {
		t.Run(name, s.run)
	}
}

func TestNoTimerOrMessageBeatsAHeldStep(t *testing.T) {
	for name, s := range map[string]rewindStory{
		"a time limit stands still": {code: func(w *outage, o *orch) error {
			return o.Within(time.Minute, func(o *orch) error { return apologize(w, o) })
		}, rewinds: []rewound{
			{"", "parked: mail unclaimed", "mail:sorry pay:A"},
			{"ignore=mail", "Completed", "mail:sorry pay:A ship:1"},
		}},
		"and then goes on": {code: func(w *outage, o *orch) error {
			return o.Within(time.Minute, func(o *orch) error {
				if err := apologize(w, o); err != nil {
					return err
				}
				return o.WaitUntilCanceled()
			})
		}, rewinds: []rewound{
			{"", "parked: mail unclaimed", "mail:sorry pay:A"},
			{"ignore=mail", "Failed", "mail:sorry pay:A ship:1"},
		}},
		"an old timer leads to the fallback": {code: func(w *outage, o *orch) error {
			first := w.start(o, "pay:A!")
			if err := o.Sleep(10 * time.Second); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
				return err
			}
			if err := w.do(o, "pay:B", "ship:1!"); err != nil {
				return errors.Join(errorOf(first.Await(o)), err)
			}
			return nil
		}, rewinds: []rewound{
			{"", "parked: pay overtaken", "pay:B ship:1"},
			{"keep-failure=pay", "Completed", "pay:B ship:1"},
		}},
		"a new event leads to the fallback": {code: func(w *outage, o *orch) error {
			first := w.start(o, "pay:A!")
			event := approved.Receive(o)
			if err := o.WaitUntil(func() bool { return first.Done() || event.Done() }); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
				return err
			}
			return errors.Join(w.do(o, "pay:B"), errorOf(first.Await(o)))
		}, rewinds: []rewound{
			{"", "parked: pay unclaimed", "pay:B"},
			{"approve", "parked: pay overtaken", "pay:B"},
		}},
		"another result leads to the fallback": {code: func(w *outage, o *orch) error {
			first := w.start(o, "pay:A!")
			if err := w.do(o, "mail:wait"); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
				return err
			}
			return w.do(o, "pay:B", "ship:1!")
		}, rewinds: []rewound{{"from=pay", "parked: pay overtaken", "mail:wait pay:B ship:1"}}},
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

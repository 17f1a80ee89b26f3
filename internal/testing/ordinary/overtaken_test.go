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

// The result of a third step starts the second provider. The first has then been declined, or is still being retried.
func TestAHedgeDoesNotPayWithBothProviders(t *testing.T) {
	for name, problem := range map[string]error{"declined": ErrDeclined, "default retries": errors.New("503")} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T, r *registry) {
				w := newOutage(r, asActivity)
				card := activity(r, "card", func(context.Context, none) (none, error) {
					if !w.repaired.Load() {
						return none{}, problem
					}
					w.effects.add("card")
					return none{}, nil
				})
				order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
					first := card.Start(o, none{})
					if err := w.do(o, "mail:wait"); err != nil || first.Done() && errorOf(first.Await(o)) == nil {
						return none{}, err
					}
					err := w.do(o, "pay:B", "ship:1!")
					if err != nil && first.Done() {
						err = errors.Join(errorOf(first.Await(o)), err)
					}
					return none{}, err
				})
				c := start(t, r)
				run(t, c, order, "a", none{})
				get(c.Wait(t.Context(), "a"))(t)
				w.repaired.Store(true)
				if err := c.RewindWith(t.Context(), "a", client.RewindOptions{}); !errors.Is(err, client.ErrRefused) {
					get(c.Wait(t.Context(), "a"))(t)
					t.Fatalf("the rewind: %v; the effects are %v", err, w.effects.all())
				}
				rewindWith(t, c, history.KeepFailure, "card")
				expect(t, "the run and its effects", stateOf(t, c)+" "+strings.Join(sorted(w.effects.all()), " "), "Completed mail:wait pay:B ship:1")
			})
		})
	}
}

// The payment gets its old failure for another input. The run fails again, and is rewound until it has paid.
func TestAKeyNeverGetsAnotherInput(t *testing.T) {
	type call struct{ key, input string }
	for _, form := range []string{asActivity, asLocal} {
		for name, problem := range map[string]error{"declined": ErrDeclined, "unknown": reprise.NonRetryable(reprise.ErrOutcomeUnknown)} {
			t.Run(form+"/"+name, func(t *testing.T) {
				simulated(t, func(t *testing.T, r *registry) {
					w := newOutage(r, asActivity)
					var calls ledger[call]
					var opts []reprise.ActivityOption
					if form == asLocal {
						opts = append(opts, reprise.Local())
					}
					charge := activity(r, "charge", func(ctx context.Context, in string) (none, error) {
						calls.add(call{reprise.Attempt(ctx).Key, in})
						return none{}, choose(w, problem, nil)
					}, opts...)
					order := orchestrator(r, "order", func(o *orch, _ none) (none, error) {
						return none{}, errors.Join(w.do(o, "ship:1!"), errorOf(charge.Call(o, choose(w, "old", "new"))))
					})
					c := start(t, r)
					run(t, c, order, "a", none{})
					get(c.Wait(t.Context(), "a"))(t)
					w.repaired.Store(true)
					guard := new(history.Guard).With(history.Decision{Choice: history.RunAgain, Step: "ship"},
						history.Decision{Choice: history.KeepResult, Step: "charge"}, history.Decision{Choice: history.KeepFailure, Step: "charge"})
					must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{Guard: guard}))
					expect(t, "after the first rewind", get(c.Wait(t.Context(), "a"))(t).Status, "Failed")
					rewindWith(t, c, history.KeepFailure, "charge")
					err := c.RewindWith(t.Context(), "a", client.RewindOptions{})
					if mayHaveActed := name == "unknown"; errors.Is(err, client.ErrRefused) != mayHaveActed {
						t.Errorf("the next rewind: %v", err)
					} else if mayHaveActed {
						must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{Undone: history.Undone("").AllowRepeats()}))
					}
					expect(t, "in the end", get(c.Wait(t.Context(), "a"))(t).Status, "Completed")
					if all := calls.all(); len(all) != 2 || all[1].input != "new" || all[0].key == all[1].key {
						t.Errorf("the service has got %v", all)
					}
				})
			})
		}
	}
}

func TestOnlyMapAndAllDeclareStepsIndependent(t *testing.T) {
	all := func(w *outage, o *orch, steps ...string) error {
		var fs []reprise.Future[none]
		for _, step := range steps {
			fs = append(fs, w.start(o, step))
		}
		return errorOf(reprise.All(o, fs...))
	}
	each := func(o *orch, items []string, start func(*orch, string) reprise.Future[none]) error {
		return errorOf(reprise.Map(o, items, 1, start))
	}
	refused := func(effects string) rewound { return rewound{"", "refused: pay overtaken", effects} }
	for name, s := range map[string]rewindStory{
		"All": {forms: parallelForms, code: func(w *outage, o *orch) error { return all(w, o, "pay:1!", "pay:2", "pay:3!") },
			rewinds: []rewound{{"", "Completed", "pay:1 pay:2 pay:3"}}},
		"a step after All": {forms: parallelForms, code: func(w *outage, o *orch) error {
			return errors.Join(all(w, o, "pay:1!", "pay:2"), w.do(o, "mail:report"))
		}, rewinds: []rewound{refused("mail:report pay:2"), {"run-again=pay", "Completed", "mail:report pay:1 pay:2"}}},
		"All after a wait": {forms: parallelForms, code: func(w *outage, o *orch) error {
			first := w.start(o, "pay:A!")
			return cmp.Or(o.Sleep(time.Second/2), errorOf(reprise.All(o, first, w.start(o, "mail:B"))))
		}, rewinds: []rewound{refused("mail:B")}},
		"Map with one at a time": {code: func(w *outage, o *orch) error {
			return each(o, []string{"pay:1!", "pay:2", "pay:3?", "pay:4"}, w.start)
		},
			rewinds: []rewound{{"", "Completed", "pay:1 pay:2 pay:3 pay:4"}}, forms: []string{asActivity, asLocal, asCall}},
		"All and Map in an item": {forms: parallelForms, code: func(w *outage, o *orch) error {
			var err error
			return cmp.Or(each(o, []string{"1", "2"}, func(o *orch, n string) reprise.Future[none] {
				shipped := w.start(o, "ship:"+n)
				if n == "1" {
					err = all(w, o, "pay:A!", "pay:B")
				} else {
					err = errors.Join(err, each(o, []string{"pay:C!", "pay:D"}, w.start))
				}
				return shipped
			}), err)
		}, rewinds: []rewound{{"", "Completed", "pay:A pay:B pay:C pay:D ship:1 ship:2"}}},
		"a fallback in an item": {code: func(w *outage, o *orch) error {
			var declined error
			return cmp.Or(each(o, []string{"1", "2"}, func(o *orch, n string) reprise.Future[none] {
				declined = errors.Join(declined, w.do(o, "pay:"+n+"!"))
				return w.start(o, "mail:"+n)
			}), declined)
		}, rewinds: []rewound{refused("mail:1 mail:2")}},
		"two Maps": {code: func(w *outage, o *orch) error {
			return errors.Join(each(o, []string{"pay:1!"}, w.start), each(o, []string{"mail:1!", "mail:2"}, w.start))
		}, rewinds: []rewound{refused("mail:2")}},
		"coroutines": {forms: parallelForms, code: func(w *outage, o *orch) (err error) {
			var group reprise.WaitGroup
			group.Go(o, func(o *orch) { err = w.do(o, "pay:A!") })
			group.Go(o, func(o *orch) { _ = w.do(o, "mail:B") })
			return errors.Join(group.Wait(o), err)
		}, rewinds: []rewound{refused("mail:B"), {"run-again=pay", "Completed", "mail:B pay:A"}}},
		"AsCompleted": {forms: parallelForms, code: func(w *outage, o *orch) (err error) {
			for _, result := range reprise.AsCompleted(o, w.start(o, "pay:A!"), w.start(o, "mail:B")) {
				err = errors.Join(err, result.Err)
			}
			return err
		}, rewinds: []rewound{refused("mail:B")}},
		"nothing has acted": {forms: []string{asActivity, asLocal, asCall}, code: func(w *outage, o *orch) error {
			return errors.Join(w.do(o, "pay:1!"), w.do(o, "pay:2!"))
		}, rewinds: []rewound{{"", "Completed", "pay:1 pay:2"}}},
	} {
		t.Run(name, s.run)
	}
}

// The code has a fallback only for a provider that is slow. After the rewind, the old timer fires before the payment begins.
func TestAnOldTimerStartsNoFallbackBesideItsStep(t *testing.T) {
	for name, input := range map[string][2]string{"the same input": {"pay:A!", "pay:A!"}, "another input": {"pay:old!", "pay:A!"}} {
		code := func(w *outage, o *orch) error {
			mailed := w.do(o, "mail:1!")
			first := w.start(o, choose(w, input[0], input[1]))
			if err := o.Sleep(10 * time.Second); err != nil || first.Done() {
				return errors.Join(mailed, err, errorOf(first.Await(o)))
			}
			return w.do(o, "ship:B")
		}
		t.Run(name, rewindStory{forms: []string{asActivity}, code: code, rewinds: []rewound{
			{"run-again=mail", "parked: pay overtaken", "mail:1"},
			{"keep-failure=pay", "Completed", "mail:1 ship:B"},
		}}.run)
	}
}

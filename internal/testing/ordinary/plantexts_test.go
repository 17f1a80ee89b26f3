package ordinary

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

// previewOf waits for the end of the run "a", and previews its rewind.
func previewOf(t *testing.T, c *client.Client, choice history.Undone) history.Preview {
	get(c.Wait(t.Context(), "a"))(t)
	return get(c.Preview(t.Context(), "a", history.Change{Action: history.Rewind, Undone: choice}))(t)
}

// namesFor returns the names of the steps that have a reason.
func namesFor(p history.Preview, reason history.StepReason) (names []string) {
	for _, s := range p.Plan.Steps {
		if s.Reason == reason {
			names = append(names, s.Name)
		}
	}
	return names
}

func lineOf(p history.Preview, name string) string {
	s := p.Plan.Steps[slices.IndexFunc(p.Plan.Steps, func(s history.PlannedStep) bool { return s.Name == name })]
	return s.BeforeText() + " | " + s.PlanText()
}

func TestAPlanNamesEachUndoThatItForgets(t *testing.T) {
	for _, later := range []int{0, history.MaxPlannedSteps} {
		underEachRules(t, func(t *testing.T, r *registry) {
			w := newOutage(r, asCall)
			order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				err = errorOf(reprise.Step(o, &saga, w.steps["pay"], w.refund, "A").Await(o))
				for _, what := range []string{"stock", "stock", "gift card"} {
					err = errors.Join(err, w.do(o, "pay:"+what))
					saga.OnFailure(o, what, func(o *orch) error { return errors.Join(w.do(o, "refund:"+what), w.do(o, "mail:"+what)) })
				}
				for range later {
					err = errors.Join(err, w.do(o, "mail:news"))
				}
				return none{}, errors.Join(err, w.do(o, "ship:A!"))
			})
			c := start(t, r)
			run(t, c, order, "a", none{})
			const all = "[pay gift card stock stock]"
			expect(t, "to decide", namesFor(previewOf(t, c, ""), history.ReasonUndone), all)
			kept := previewOf(t, c, history.KeepUndone)
			expect(t, "to restore", namesFor(kept, history.ReasonRestored), all)
			texts := []string{get(c.Why(t.Context(), "a"))(t).String()}
			if kept.Plan.Guarded {
				texts = append(texts, fmt.Sprint(kept.Consequences))
			}
			for _, text := range texts {
				if !strings.Contains(text, `gift card, stock and operation "pay"`) {
					t.Errorf("not all undos are named: %s", text)
				}
			}
		})
	}
}

// The service takes the repeated charge for a duplicate of the one that was refunded, unless it has no keys.
func TestAnUndoneStepThatRunsAgainWithItsKeyMustBeRestored(t *testing.T) {
	for want, opts := range map[string][]reprise.ActivityOption{"[charge]": nil, "[]": {reprise.AtMostOnce()}} {
		simulated(t, func(t *testing.T, r *registry) {
			w := newOutage(r, asActivity)
			charge := activity(r, "charge", func(context.Context, string) (none, error) {
				return none{}, reprise.NonRetryable(reprise.ErrOutcomeUnknown)
			}, opts...)
			order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				return reprise.Step(o, &saga, charge, w.refund, "A").Await(o)
			})
			c := start(t, r)
			run(t, c, order, "a", none{})
			p := previewOf(t, c, history.KeepUndone.AllowRepeats())
			expect(t, "again", namesFor(p, history.ReasonSameKey), "[charge]")
			expect(t, "to restore", namesFor(p, history.ReasonRestored), want)
			expect(t, "to restore after a redo", namesFor(previewOf(t, c, history.RedoUndone), history.ReasonRestored), "[]")
		})
	}
}

func TestAnOperationThatPanicsHasFailed(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		stock := reprise.NewEntity[int]("stock")
		take := reprise.NewOperation[none, none](stock, "take")
		reprise.Bind(r, take, func(*reprise.EntityContext, *int, none) (none, error) {
			return none{}, &reprise.PanicError{Value: "bug"} // as after let-fail
		})
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return take.Call(o, stock.Key("x"), none{}) })
		c := start(t, r)
		run(t, c, order, "a", none{})
		expect(t, "the call", lineOf(previewOf(t, c, ""), "take"), "failed: panic: bug | is sent again")
	})
}

func TestAFailedUndoOfAFailedStepIsNotShownAsDone(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		unknown := func(*orch, none) (none, error) { return none{}, reprise.ErrOutcomeUnknown }
		hold, unhold := orchestrator(r, "hold", unknown), orchestrator(r, "unhold", unknown)
		order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			return reprise.Step(o, &saga, hold, unhold, none{}).Await(o)
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		expect(t, "the step", lineOf(previewOf(t, c, ""), "hold"), "its undo did not complete | needs your decision: a saga may have undone it")
	})
}

func TestWhyFirstOffersToFinishAFailedUndo(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w := newOutage(r, asActivity)
		refund := activity(r, "repay", func(context.Context, string) (none, error) { return none{}, reprise.NonRetryable(errors.New("down")) })
		order := orchestrator(r, "order", func(o *orch, _ none) (_ none, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			saga.OnFailure(o, "news", func(o *orch) error { return w.do(o, "mail:sorry") })
			return none{}, errors.Join(errorOf(reprise.Step(o, &saga, w.steps["pay"], refund, "A").Await(o)), ErrDeclined)
		})
		c := start(t, r)
		run(t, c, order, "a", none{})
		get(c.Wait(t.Context(), "a"))(t)
		advice := get(c.Why(t.Context(), "a"))(t).Advice
		first := advice[slices.IndexFunc(advice, func(a why.Advice) bool { return slices.Contains(a.Command, "rewind") })]
		if !slices.Contains(first.Command, "--from") || !strings.Contains(first.Text, "finish the undo") {
			t.Errorf("the advice is %v", advice)
		}
	})
}

// The run "a" is terminated, and started anew for another parcel. The child of the first one still has the ID.
func TestARewindDoesNotTakeAnotherRunForItsChild(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		ship := orchestrator(r, "ship", func(o *orch, parcel string) (string, error) { return parcel, o.Sleep(time.Hour) })
		order := orchestrator(r, "order", func(o *orch, parcel string) (string, error) { return ship.Call(o, parcel, reprise.ChildID("b")) })
		c := start(t, r)
		run(t, c, order, "a", "old")
		time.Sleep(time.Minute) // of simulated time, until the child runs
		must(t, c.Terminate(t.Context(), "a", nil, client.WithoutChildren()))
		get(c.Wait(t.Context(), "a"))(t)
		get(c.Purge(t.Context(), "a"))(t)
		h := run(t, c, order, "a", "new")
		expect(t, "while it runs", previewOf(t, c, "").Plan.Objections, "[repeats]")
		get(c.Wait(t.Context(), "b"))(t)
		if err := c.RewindWith(t.Context(), "a", client.RewindOptions{}); !errors.Is(err, client.ErrRefused) {
			t.Fatalf("the rewind: %v; it has shipped %q", err, get(h.Result(t.Context()))(t))
		}
		repeats := history.Undone("").AllowRepeats()
		if line := lineOf(previewOf(t, c, repeats), "ship"); !strings.HasPrefix(line, "failed") || !strings.Contains(line, "another run") {
			t.Errorf("with repeats: %s", line)
		}
		get(c.Purge(t.Context(), "b"))(t)
		must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{Undone: repeats}))
		expect(t, "shipped", get(h.Result(t.Context()))(t), "new")
	})
}

// The flag that takes the other run over would also repeat its payment.
func TestATakenIDHidesNoObjectionOfItsRun(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		charge := activity(r, "charge", func(context.Context, none) (none, error) {
			return none{}, reprise.ErrOutcomeUnknown
		}, reprise.AtMostOnce())
		pay := orchestrator(r, "pay", func(o *orch, _ none) (none, error) {
			if err := o.Sleep(time.Hour); err != nil {
				return none{}, err
			}
			return charge.Call(o, none{})
		})
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return pay.Call(o, none{}, reprise.ChildID("b")) })
		c := start(t, r)
		run(t, c, order, "a", none{})
		time.Sleep(time.Minute) // of simulated time, until the child runs
		must(t, c.Terminate(t.Context(), "a", nil, client.WithoutChildren()))
		get(c.Wait(t.Context(), "a"))(t)
		get(c.Purge(t.Context(), "a"))(t)
		run(t, c, order, "a", none{})
		get(c.Wait(t.Context(), "b"))(t)
		p := previewOf(t, c, "")
		expect(t, "objections", p.Plan.Objections, "[repeats]")
		if !strings.Contains(p.Refusal, "charge") {
			t.Errorf("the refusal does not name the payment: %s", p.Refusal)
		}
	})
}

func TestAChildThatPassesOnATakenIDIsRewound(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		ship := orchestrator(r, "ship", func(o *orch, _ none) (none, error) { return none{}, o.Sleep(time.Hour) })
		part := orchestrator(r, "part", func(o *orch, _ none) (none, error) { return ship.Call(o, none{}, reprise.ChildID("c")) })
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return part.Call(o, none{}) })
		c := start(t, r)
		run(t, c, ship, "c", none{})
		run(t, c, order, "a", none{})
		for range 3 {
			expect(t, "rewound", namesFor(previewOf(t, c, ""), history.ReasonRewound), "[part]")
			must(t, c.RewindWith(t.Context(), "a", client.RewindOptions{}))
		}
	})
}

func TestAnExactFilterSelectsOnlyItsGroup(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		order := orchestrator(r, "order", func(_ *orch, text string) (none, error) {
			if text == "declined" {
				return none{}, errors.Join(ErrDeclined, errors.New("503"))
			}
			return none{}, errors.New(text)
		})
		c := start(t, r)
		for _, text := range []string{"503", "declined", "stock"} {
			run(t, c, order, id(text), text)
			get(c.Wait(t.Context(), id(text)))(t)
		}
		exact := map[id]bool{}
		for _, group := range get(c.Overview(t.Context()))(t).Troubles {
			exact[group.Example] = group.Exact
		}
		expect(t, "exact", exact, "map[503:false declined:true stock:true]")
	})
}

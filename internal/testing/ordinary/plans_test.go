package ordinary

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

func TestKeepResultNeedsAResult(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		var paid ledger[int]
		pay := activity(r, "pay", func(ctx context.Context, n int) (none, error) {
			paid.add(n)
			return none{}, spend(ctx, time.Hour)
		}, reprise.AtMostOnce(), reprise.Timeout(time.Second))
		order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return pay.Call(o, 5) })
		c := start(t, r)
		run(t, c, order, "a", none{})
		get(c.Wait(t.Context(), "a"))(t)
		opts := client.RewindOptions{Undone: history.RedoUndone.AllowRepeats()}
		for _, choice := range []history.Choice{history.KeepResult, history.KeepFailure} {
			opts.Guard = opts.Guard.With(history.Decision{Choice: choice, Step: "pay"})
			if err := c.RewindWith(t.Context(), "a", opts); errors.Is(err, client.ErrRefused) != (choice == history.KeepResult) {
				t.Errorf("%s: %v", choice, err)
			}
			get(c.Wait(t.Context(), "a"))(t)
		}
		expect(t, "payments", paid.all(), "[5]")
	})
}

// failedUndo cancels the run "a". Its child "b" then fails to undo a payment with a child of its own.
func failedUndo(t *testing.T, r *registry) (*outage, *client.Client) {
	w := newOutage(r, asActivity)
	refund := orchestrator(r, "refunding", func(o *orch, _ string) (none, error) { return none{}, w.do(o, "refund:A!") })
	part := orchestrator(r, "part", func(o *orch, _ none) (_ none, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		return none{}, errors.Join(errorOf(reprise.Step(o, &saga, w.steps["pay"], refund, "A").Await(o)), o.Sleep(time.Hour))
	})
	order := orchestrator(r, "order", func(o *orch, _ none) (none, error) { return part.Call(o, none{}, reprise.ChildID("b")) })
	c := start(t, r)
	h := run(t, c, order, "a", none{})
	time.Sleep(time.Minute) // of simulated time, until it has paid
	must(t, h.Cancel(t.Context()))
	get(c.Wait(t.Context(), "a"))(t)
	return w, c
}

func TestAFailedUndoIsNotShownAsDone(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		_, c := failedUndo(t, r)
		for of, want := range map[id]string{"a": "needs your decision: a saga may have undone it", "b": "keeps its result"} {
			steps := get(c.Why(t.Context(), of))(t).Plan.Steps
			pay := steps[slices.IndexFunc(steps, func(s history.PlannedStep) bool { return s.Name == "pay" })]
			expect(t, string(of), pay.BeforeText()+" | "+pay.PlanText(), "its undo did not complete | "+want)
		}
	})
}

func TestWhyLeadsToTheChildWhoseCleanupFailed(t *testing.T) {
	simulated(t, func(t *testing.T, r *registry) {
		w, c := failedUndo(t, r)
		for of, want := range map[id]string{"a": "[reprise why b]", "b": "[reprise rewind b --run-again part]"} {
			advice := get(c.Why(t.Context(), of))(t).Advice
			i := slices.IndexFunc(advice, func(a why.Advice) bool {
				return slices.Contains(a.Command, "rewind") && !slices.Contains(a.Command, "--with-parents") || slices.Equal(a.Command, []string{"reprise", "why", "b"})
			})
			expect(t, "the first way for "+string(of), advice[max(i, 0)].Command, want)
		}
		w.repaired.Store(true)
		alone := &history.Guard{Decisions: []history.Decision{{Choice: history.RunAgain, Step: "part"}}}
		must(t, c.RewindWith(t.Context(), "b", client.RewindOptions{Guard: alone}))
		expect(t, "the child", get(c.Wait(t.Context(), "b"))(t).Status, "Canceled")
		expect(t, "effects", w.effects.all(), "[pay:A refund:A]")
	})
}

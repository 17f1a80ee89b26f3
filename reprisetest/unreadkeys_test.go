//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// kioskByNumber goes by the order number, and never reads Reprise's key.
var kioskByNumber = reprise.NewActivity[string, string]("kiosk.by-number")

func newKeylessKiosk(t *testing.T, start starter, code kioskCode, broken ...string) (w *kiosk) {
	logs := func(next reprise.ActivityHandler) reprise.ActivityHandler { // that gives no service the key
		return func(ctx context.Context, in history.Payload) (history.Payload, error) {
			_ = reprise.Attempt(ctx)
			defer reprise.Attempt(ctx)
			return next(ctx, in)
		}
	}
	r := reprise.NewRegistry(reprise.WithActivityInterceptor(logs))
	reprise.Bind(r, kioskByNumber, func(ctx context.Context, in string) (string, error) {
		return w.act(fmt.Sprint(reprise.AttemptWithoutKey(ctx).Instance, " ", in), in)
	})
	w = newKioskIn(r, t, start, code, broken...)
	return w
}

func redoing(steps ...string) client.RewindOptions {
	opts := decide(history.Redo, steps...)
	opts.Undone = history.RedoUndone
	return opts
}

func TestRedoOfAStepThatHasNotReadItsKey(t *testing.T) {
	for name, c := range map[string]struct {
		step          reprise.Doer[string, string]
		root          reprise.Orchestrator[reprise.None, reprise.None]
		named, redone string
	}{
		"activity":   {kioskByNumber, kioskOrder, kioskByNumber.Name(), "ship"},
		"local":      {kioskByNumber.With(reprise.Local()), kioskOrder, kioskByNumber.Name(), "ship"},
		"in a child": {kioskByNumber, kioskOuter, kioskByNumber.Name(), "ship"},
		"child":      {kioskChild, kioskOrder, kioskChild.Name(), "pay ship"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				w := newKeylessKiosk(t, start, payAndShip(c.step, kioskUndo), "ship")
				w.fails(c.root, "check pay mail -pay")
				w.breaks()
				for _, choice := range []history.Undone{history.RedoUndone, history.RedoUndone.AllowRepeats()} {
					w.refused(w.Client().RewindWith(t.Context(), "order", client.RewindOptions{Undone: choice}), "check that it acts again, and add --redo "+c.named)
				}
				p, err := w.Client().Preview(t.Context(), "order", client.Change{Action: history.Rewind, Undone: history.RedoUndone})
				succeeds(t, err)
				asks := func(s history.PlannedStep) bool {
					return s.Name == c.named && s.Reason == history.ReasonKeyUnread && slices.Equal(s.Choices, []history.Choice{history.Redo})
				}
				if !slices.ContainsFunc(p.Plan.Steps, asks) || !slices.Equal(p.Plan.Objections, []history.Objection{history.ObjectionDecision}) {
					t.Errorf("the plan does not ask for the step: %+v", p.Plan)
				}
				w.ends("order", w.Client().RewindWith(t.Context(), "order", redoing(c.named)), history.Completed, c.redone)
			})
		})
	}
}

// The deposit has the name of the undone step, but is in force.
func TestConfirmedRedoReachesOnlyUndoneSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKeylessKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
			_, paid := reprise.Step(o, s, kioskByNumber, kioskUndo, "pay").Await(o)
			_, deposited := kioskByNumber.Call(o, "deposit")
			_, shipped := kioskDo.Call(o, "ship")
			return errors.Join(paid, deposited, shipped)
		}, "ship")
		w.fails(kioskOrder, "pay deposit -pay")
		w.breaks()
		p, err := w.Client().Preview(t.Context(), "order", client.Change{Action: history.Rewind, Undone: history.RedoUndone, Guard: redoing(kioskByNumber.Name()).Guard})
		succeeds(t, err)
		if again := slices.DeleteFunc(p.Plan.Steps, func(s history.PlannedStep) bool { return s.Reason != history.ReasonNewKey }); len(again) != 1 || again[0].Before != history.WasUndone {
			t.Errorf("these steps get new keys: %+v; want only the undone one", again)
		}
	})
}

// The payment begins after the point of the first rewind, so the history gets its result without its attempts.
func TestKeptResultTellsThatTheKeyWasRead(t *testing.T) {
	for name, step := range map[string]reprise.Doer[string, string]{"activity": kioskDo, "local": kioskDo.With(reprise.Local())} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newKiosk(t, startInNode, func(o *reprise.Orchestration, s *reprise.Saga) error {
					_, checked := kioskDo.Call(o, "check")
					if _, err := reprise.Step(o, s, step, kioskUndo, "pay").Await(o); err != nil || checked != nil {
						return checked
					}
					_, err := kioskDo.Call(o, "ship")
					return err
				}, "check", "-pay")
				w.fails(kioskOrder, "pay")
				w.breaks("ship")
				w.ends("order", w.decide(history.RunAgain, kioskDo.Name()), history.Failed, "check -pay")
				w.breaks()
				w.ends("order", w.rewind(history.RedoUndone), history.Completed, "pay ship")
			})
		})
	}
}

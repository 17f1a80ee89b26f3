//go:build long

package reprisetest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// paidOrder starts an order that pays, and ships later. It returns the last event before that.
func paidOrder(t *testing.T, start starter, rules rules, pay kioskCode) (w *kiosk, event int) {
	w = newKioskIn(rules.registry(), t, start, func(o *reprise.Orchestration, s *reprise.Saga) error {
		if err := errors.Join(pay(o, s), o.Sleep(5*time.Minute)); err != nil {
			return err
		}
		_, err := kioskDo.Call(o, "ship")
		return err
	})
	_, started := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
	time.Sleep(time.Minute) // of simulated time, in which it pays
	in, err := w.Client().Status(t.Context(), "order")
	if err := errors.Join(started, err); err != nil {
		t.Fatal(err)
	}
	return w, int(in.HistoryEvents)
}

func (w *kiosk) forkAt(event int, choice history.Undone) error {
	_, err := w.Client().ForkWith(w.t.Context(), "order", event, client.ForkOptions{ID: "fork", Undone: choice})
	return err
}

func paysInStep(do reprise.Doer[string, string]) kioskCode {
	return func(o *reprise.Orchestration, s *reprise.Saga) error {
		_, err := reprise.Step(o, s, do, kioskUndo, "pay").Await(o)
		return err
	}
}

func TestForkSharesAPaymentOnlyIfAllowed(t *testing.T) {
	for name, pay := range map[string]kioskCode{
		"activity": paysInStep(kioskDo),
		"local":    paysInStep(kioskDo.With(reprise.Local())),
		"child":    paysInStep(kioskChild),
		"OnFailure": func(o *reprise.Orchestration, s *reprise.Saga) error {
			s.OnFailure(o, "pay", func(o *reprise.Orchestration) error {
				_, err := kioskUndo.Call(o, "pay")
				return err
			})
			_, err := kioskDo.Call(o, "pay")
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				w, paid := paidOrder(t, start, rules, pay)
				for _, choice := range []history.Undone{"", history.KeepUndone, history.RedoUndone} {
					w.refused(w.forkAt(paid, choice), "could undo a step")
				}
				endOfFirstTurn := 3
				if rules == newRules {
					endOfFirstTurn++ // for their record
				}
				w.refused(w.forkAt(endOfFirstTurn, ""), "could undo a step") // before the result: a service may know only the order
				w.ends("order", w.Client().Terminate(t.Context(), "order", nil), history.Terminated, "pay")
				w.refused(w.forkAt(paid, ""), "could undo a step") // it may be rewound, or forked twice
				w.breaks("ship")
				w.ends("fork", w.forkAt(paid, history.Undone("").AllowRepeats()), history.Failed, "-pay")
			})
		})
	}
}

func TestForkWithRepeatsStillNeedsAChoiceForUndoneSteps(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		w, paid := paidOrder(t, start, newRules, paysInStep(kioskDo))
		w.breaks("ship")
		w.ends("order", nil, history.Failed, "pay -pay")
		w.breaks()
		w.refused(w.forkAt(paid, history.Undone("").AllowRepeats()), "a saga has undone")
		w.ends("fork", w.forkAt(paid, history.RedoUndone.AllowRepeats()), history.Completed, "pay ship")
	})
}

// Both would ship.
func TestForkIsGuardedBeforeAnyStep(t *testing.T) {
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		w, waits := paidOrder(t, start, rules, func(*reprise.Orchestration, *reprise.Saga) error { return nil })
		w.refused(w.forkAt(waits, ""), "could undo a step")
	})
}

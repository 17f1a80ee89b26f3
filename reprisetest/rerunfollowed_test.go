//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// tryToPay runs children down to the depth of its input. The last one asks, pays, and reports a failure in its result.
// With "undo", a saga takes the payment back instead.
var tryToPay = reprise.NewOrchestrator[[]string, string]("try")

func payAndUndo(o *reprise.Orchestration) error {
	var saga reprise.Saga
	payment := reprise.Step(o, &saga, bureauPay.With(), bureauSend.With(), "undo")
	if _, err := payment.Await(o); err != nil {
		return err
	}
	return saga.Undo(o, payment)
}

// newPayer returns a bureau whose run calls tryToPay, and then does the rest.
func newPayer(t *testing.T, in []string, rest func(o *reprise.Orchestration, outcome string) error) *bureau {
	return newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
		reprise.Bind(r, tryToPay, func(o *reprise.Orchestration, in []string) (string, error) {
			if len(in) > 1 {
				return tryToPay.Call(o, in[1:])
			}
			if _, err := bureauAsk.Call(o, "q"); err != nil {
				return "", err
			}
			if in[0] == "undo" {
				return "unpaid", payAndUndo(o)
			} else if _, err := bureauPay.Call(o, in[0]); err != nil {
				return "unpaid", nil
			}
			return "paid", nil
		})
		return startInNode(t, r, opts...)
	}, func(o *reprise.Orchestration) (string, error) {
		outcome, err := tryToPay.Call(o, in)
		return outcome, errors.Join(err, rest(o, outcome))
	})
}

func sendInvoice(o *reprise.Orchestration, outcome string) (err error) {
	if outcome == "unpaid" {
		_, err = bureauSend.Call(o, "invoice")
	}
	return err
}

func TestRerunInAChildAsksAboutAStepThatItsParentHasReplaced(t *testing.T) {
	for _, in := range [][]string{{"declined"}, {"", "declined"}} {
		synctest.Test(t, func(t *testing.T) {
			d := newPayer(t, in, sendInvoice)
			d.is(d.start(), "unpaid", "ask(q) declined send(invoice)")
			for _, point := range []string{"pay", "ask"} {
				if err := d.rewind(point); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "may have replaced") {
					t.Fatalf("from %s: got %v, want a refusal", point, err)
				}
			}
			d.is(d.rewind("ask keep-failure pay"), "unpaid", "ask(q)")
			d.is(d.rewind("pay run-again pay"), "unpaid", "declined")
		})
	}
}

func TestRerunInAChildNeedsNoDecisionIfNothingHasFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPayer(t, []string{"declined"}, func(*reprise.Orchestration, string) error { return nil })
		d.is(d.start(), "unpaid", "ask(q) declined")
		d.is(d.rewind("pay"), "unpaid", "declined")
	})
}

func TestRerunInAChildAsksAboutAnUndoneStepThatItsParentHasReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPayer(t, []string{"undo"}, sendInvoice)
		d.is(d.start(), "unpaid", "ask(q) pay(undo) send(undo) send(invoice)")
		opts := client.RewindOptions{Undone: history.RedoUndone, Guard: backTo("ask")}
		if err := d.Client().RewindWith(t.Context(), "order", opts); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), "may have replaced") {
			t.Fatalf("got %v, want a refusal", err)
		}
		opts.Guard = backTo("ask run-again pay run-again send") // the second undo is a new step
		d.is(d.Client().RewindWith(t.Context(), "order", opts), "unpaid", "ask(q) pay(undo) send(undo)")
	})
}

// newSecondThoughts returns a bureau whose child pays only for its second answer. After the first, the parent sends an invoice.
func newSecondThoughts(t *testing.T, pay func(*reprise.Orchestration) error) *bureau {
	d := newBureau(t, func(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
		reprise.Bind(r, tryToPay, func(o *reprise.Orchestration, in []string) (string, error) {
			if len(in) > 0 {
				_, err := bureauPay.Call(o, in[0])
				return "paid", err
			}
			if answer, err := bureauAsk.Call(o, "q"); err != nil || answer == "1" {
				return "unpaid", err
			}
			if err := pay(o); errors.Is(err, reprise.ErrCanceled) {
				return "unpaid", nil
			} else if err != nil {
				return "", err
			}
			return "paid", nil
		})
		return startInNode(t, r, opts...)
	}, func(o *reprise.Orchestration) (string, error) {
		outcome, err := tryToPay.Call(o, nil, reprise.ChildID("child"))
		return outcome, errors.Join(err, sendInvoice(o, outcome))
	})
	d.is(d.start(), "unpaid", "ask(q) send(invoice)")
	return d
}

// The child has nothing to claim, but its parent has sent an invoice instead of the payment.
func TestRerunInAChildHoldsANewStepThatItsParentMayHaveReplaced(t *testing.T) {
	call := func(opts ...reprise.ActivityOption) func(*reprise.Orchestration) error {
		return func(o *reprise.Orchestration) error { _, err := bureauPay.Call(o, "a", opts...); return err }
	}
	signal := func(o *reprise.Orchestration) error { return bureauCount.Signal(o, bureauBook.Key("k"), "s") }
	goOn := func(o *reprise.Orchestration) error { return tryToPay.ContinueAsNew(o, []string{"a"}) }
	for name, c := range map[string]struct {
		pay                           func(*reprise.Orchestration) error
		choice, step, status, effects string
	}{
		"activity":        {call(), "run-again", "pay", "parked", "pay(a)"},
		"kept from it":    {call(), "keep-failure", "pay", "unpaid", ""},
		"local":           {call(reprise.Local()), "run-again", "pay", "parked", "pay(a)"},
		"last message":    {signal, "run-again", "count", "parked", "ask(s)"},
		"continue-as-new": {goOn, "run-again", "try", "parked", "pay(a)"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newSecondThoughts(t, c.pay)
				d.is(d.rewind("ask"), "Running", "ask(q)")
				d.Crash()
				guard := backTo(" " + c.choice + " " + c.step)
				if why, err := d.Client().Why(t.Context(), "child"); err != nil || !strings.Contains(fmt.Sprint(why.Advice), "--"+c.choice+" "+c.step) {
					t.Errorf("why advises %+v, %v", why.Advice, err)
				}
				change := client.Change{Action: history.Rewind, Guard: guard}
				if p, err := d.Client().Preview(t.Context(), "child", change); err != nil || len(p.Plan.Unused) > 0 {
					t.Errorf("the plan is %+v, %v", p.Plan, err)
				}
				_, _, err := d.Client().StartJob(t.Context(), client.Filter{WaitsFor: "decision"}, change, client.AnyNumber())
				d.is(err, c.status, c.effects)
			})
		})
	}
}

func TestRerunOfAFollowedChildAloneStillHoldsNewSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSecondThoughts(t, func(o *reprise.Orchestration) error { _, err := bureauPay.Call(o, "a"); return err })
		d.is(d.rewind("ask"), "Running", "ask(q)")
		d.is(d.Client().RewindWith(t.Context(), "child", client.RewindOptions{Guard: backTo("ask redo ask")}), "Running", "ask(q)")
	})
}

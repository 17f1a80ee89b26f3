//go:build long

package reprisetest_test

import (
	"errors"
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
		opts.Guard = backTo("ask run-again pay")
		d.is(d.Client().RewindWith(t.Context(), "order", opts), "unpaid", "ask(q) pay(undo) send(undo)")
	})
}

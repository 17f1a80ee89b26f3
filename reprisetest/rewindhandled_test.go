//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The card is declined while the parcel is on its way, and then the parcel is lost. A rewind goes back to the card.
func TestRewindIsRefusedIfTheCodeMayHaveReplacedAFailedStep(t *testing.T) {
	var (
		outer   = reprise.NewOrchestrator[reprise.None, reprise.None]("outer")
		order   = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		payment = reprise.NewOrchestrator[string, string]("payment")
		report  = reprise.NewOrchestrator[string, string]("report")
		think   = reprise.NewOrchestrator[string, string]("think")
		ship    = reprise.NewActivity[string, string]("ship")
		card    = reprise.NewActivity[string, string]("card")
		invoice = reprise.NewActivity[string, string]("invoice")
	)
	orInvoice := func(o *reprise.Orchestration, declined error) (err error) {
		if declined != nil {
			_, err = invoice.Call(o, "5")
		}
		return err
	}
	twice := reprise.Retry(2, time.Millisecond)
	late := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return 75 * time.Minute, true })
	timesOut := func(o *reprise.Orchestration, paid reprise.Future[string]) error {
		slept := o.Sleep(time.Hour)
		_, err := reprise.WithTimeout(o, 10*time.Minute, paid)
		return errors.Join(slept, orInvoice(o, err))
	}
	for name, c := range map[string]struct {
		pays    func(o *reprise.Orchestration) error
		refused string // the step that the refusal names
	}{
		"activity": {func(o *reprise.Orchestration) error { _, err := card.Call(o, "5"); return orInvoice(o, err) }, "card"},
		"retried":  {func(o *reprise.Orchestration) error { _, err := card.Call(o, "5", twice); return orInvoice(o, err) }, "card"},
		"local": {func(o *reprise.Orchestration) error {
			_, err := card.Call(o, "5", reprise.Local())
			return orInvoice(o, err)
		}, ""},
		"local, after the commit for its key": {func(o *reprise.Orchestration) error {
			_, err := card.Call(o, "with a key", reprise.Local())
			return orInvoice(o, err)
		}, "card"},
		"child": {func(o *reprise.Orchestration) error { _, err := payment.Call(o, "5"); return orInvoice(o, err) }, "payment"},
		"after the parcel, with the same message": {func(o *reprise.Orchestration) error {
			slept := o.Sleep(time.Hour)
			_, err := card.Call(o, "5")
			return errors.Join(slept, orInvoice(o, err))
		}, "card"},
		"timeout after the parcel": {func(o *reprise.Orchestration) error {
			slept := o.Sleep(time.Hour)
			_, err := reprise.WithTimeout(o, time.Second, card.Start(o, "hangs"))
			return errors.Join(slept, orInvoice(o, err))
		}, "card"},
		"timeout in the wait for a retry": {func(o *reprise.Orchestration) error {
			return timesOut(o, card.Start(o, "blocked", late))
		}, "card"},
		"timeout in the wait for the retry of a child": {func(o *reprise.Orchestration) error {
			return timesOut(o, payment.Start(o, "blocked", late))
		}, "payment"},
		"time limit that is kept": {func(o *reprise.Orchestration) error {
			_, declined := card.Call(o, "blocked")
			_, err := reprise.WithTimeout(o, time.Hour, think.Start(o, ""))
			return errors.Join(err, orInvoice(o, declined))
		}, ""},
		"timeout beside a failure that is retried": {func(o *reprise.Orchestration) error {
			slept := o.Sleep(time.Hour)
			again := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Hour, c.Attempt < 2 })
			second := card.Start(o, "suspends", again) // so its failure arrives with the timeout
			_, err := reprise.WithTimeout(o, time.Minute, card.Start(o, "hangs"))
			paid := orInvoice(o, err)
			_, lost := second.Await(o)
			return errors.Join(slept, paid, lost)
		}, "card"},
		"another step is retried": {func(o *reprise.Orchestration) error {
			first, second := card.Start(o, "5", twice), ship.Start(o, "", reprise.Retry(2, time.Second))
			_, declined := first.Await(o)
			_, lost := second.Await(o)
			return errors.Join(declined, lost)
		}, ""},
		"a child is retried": {func(o *reprise.Orchestration) error {
			first, second := card.Start(o, "5"), report.Start(o, "", reprise.Retry(2, time.Second))
			_, lost := second.Await(o)
			if _, declined := first.Await(o); lost == nil {
				return declined
			}
			return lost
		}, ""},
		"collected":       {func(o *reprise.Orchestration) error { _, err := card.Call(o, "5", twice); return err }, ""},
		"collected child": {func(o *reprise.Orchestration) error { _, err := payment.Call(o, "5", twice); return err }, ""},
	} {
		for _, root := range []reprise.Orchestrator[reprise.None, reprise.None]{order, outer} {
			t.Run(name+"/"+root.Name(), func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					var payments atomic.Int32
					var mended atomic.Bool
					var node *client.Client
					r := reprise.NewRegistry(reprise.Recommended())
					reprise.Bind(r, invoice, func(context.Context, string) (string, error) { payments.Add(1); return "", nil })
					reprise.Bind(r, card, func(ctx context.Context, in string) (string, error) {
						if !mended.Load() {
							if in == "hangs" {
								<-ctx.Done()
							} else if in == "blocked" {
								return "", errors.New("the card is blocked")
							} else if in == "with a key" {
								reprise.Attempt(ctx)
							} else if id := reprise.AttemptWithoutKey(ctx).Instance; in == "suspends" {
								time.AfterFunc(2*time.Minute, func() {
									if err := node.Resume(t.Context(), id, ""); err != nil {
										t.Error(err)
									}
								})
								return "", errors.Join(errors.New("the card is blocked"), node.Suspend(ctx, id, ""))
							}
							return "", errors.New("the line is down")
						}
						if in != "check" {
							payments.Add(1)
						}
						return "", nil
					})
					reprise.Bind(r, ship, func(context.Context, string) (string, error) {
						if time.Sleep(time.Minute); !mended.Load() { // of simulated time, so that it outlasts the payment
							return "", errors.New("the line is down")
						}
						return "", nil
					})
					reprise.Bind(r, payment, func(o *reprise.Orchestration, in string) (string, error) { return card.Call(o, in) })
					reprise.Bind(r, report, func(o *reprise.Orchestration, in string) (string, error) { return card.Call(o, "check") })
					reprise.Bind(r, think, func(o *reprise.Orchestration, in string) (string, error) { return in, o.Sleep(2 * time.Minute) })
					reprise.Bind(r, outer, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) { return order.Call(o, in) })
					reprise.Bind(r, order, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
						parcel := ship.Start(o, "")
						paid := c.pays(o)
						_, shipped := parcel.Await(o)
						return in, errors.Join(paid, shipped)
					})
					node = start(t, r).Client()
					ctx := t.Context()
					h, err := client.Run(ctx, node, root, reprise.None{}, client.WithID("order"))
					if err != nil {
						t.Fatal(err)
					}
					if _, err := h.Result(ctx); err == nil {
						t.Fatal("the order has not failed")
					}
					mended.Store(true)
					if err = h.Rewind(ctx, ""); c.refused == "" {
						if in, waitErr := node.Wait(ctx, "order"); in.Status != history.Completed || payments.Load() != 1 {
							t.Errorf("%v with %d payments, want 1; %v, %v", in.Status, payments.Load(), err, waitErr)
						}
						return
					}
					if !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), fmt.Sprintf("%q would run again", c.refused)) {
						t.Fatalf("got %v, want a refusal", err)
					}
					if why, err := node.Why(ctx, "order"); err != nil || !strings.Contains(fmt.Sprint(why.Advice), "--allow-repeats") {
						t.Errorf("why says %v, %v", why, err)
					}
					plan, err := node.Preview(ctx, "order", client.Change{Action: history.Rewind, Undone: history.Undone("").AllowRepeats()})
					if err != nil || !strings.Contains(fmt.Sprint(plan.Consequences), fmt.Sprintf("%q.", c.refused)) {
						t.Errorf("the dry run says %q, %v", plan.Consequences, err)
					}
				})
			})
		}
	}
}

//go:build long

package reprisetest_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// The card is declined while the parcel is on its way, and then the parcel is lost. A rewind goes back to the card.
func TestRewindRepeatsNoStepThatTheCodeHasReplaced(t *testing.T) {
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
		pays func(o *reprise.Orchestration) error
		asks bool
	}{
		"activity": {func(o *reprise.Orchestration) error { _, err := card.Call(o, "5"); return orInvoice(o, err) }, true},
		"retried":  {func(o *reprise.Orchestration) error { _, err := card.Call(o, "5", twice); return orInvoice(o, err) }, true},
		"local": {func(o *reprise.Orchestration) error {
			_, err := card.Call(o, "5", reprise.Local())
			return orInvoice(o, err)
		}, false},
		"local, after the commit for its key": {func(o *reprise.Orchestration) error {
			_, err := card.Call(o, "with a key", reprise.Local())
			return orInvoice(o, err)
		}, false},
		"child": {func(o *reprise.Orchestration) error { _, err := payment.Call(o, "5"); return orInvoice(o, err) }, true},
		"after the parcel, with the same message": {func(o *reprise.Orchestration) error {
			slept := o.Sleep(time.Hour)
			_, err := card.Call(o, "5")
			return errors.Join(slept, orInvoice(o, err))
		}, true},
		"timeout after the parcel": {func(o *reprise.Orchestration) error {
			slept := o.Sleep(time.Hour)
			_, err := reprise.WithTimeout(o, time.Second, card.Start(o, "hangs"))
			return errors.Join(slept, orInvoice(o, err))
		}, true},
		"timeout in the wait for a retry": {func(o *reprise.Orchestration) error {
			return timesOut(o, card.Start(o, "blocked", late))
		}, false},
		"timeout in the wait for the retry of a child": {func(o *reprise.Orchestration) error {
			return timesOut(o, payment.Start(o, "blocked", late))
		}, false},
		"time limit that is kept": {func(o *reprise.Orchestration) error {
			_, declined := card.Call(o, "blocked")
			_, err := reprise.WithTimeout(o, time.Hour, think.Start(o, ""))
			return errors.Join(err, orInvoice(o, declined))
		}, false},
		"timeout beside a failure that is retried": {func(o *reprise.Orchestration) error {
			slept := o.Sleep(time.Hour)
			again := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Hour, c.Attempt < 2 })
			second := card.Start(o, "suspends", again) // so its failure arrives with the timeout
			_, err := reprise.WithTimeout(o, time.Minute, card.Start(o, "hangs"))
			paid := orInvoice(o, err)
			_, lost := second.Await(o)
			return errors.Join(slept, paid, lost)
		}, true},
		"another step is retried": {func(o *reprise.Orchestration) error {
			first, second := card.Start(o, "5", twice), ship.Start(o, "", reprise.Retry(2, time.Second))
			_, declined := first.Await(o)
			_, lost := second.Await(o)
			return errors.Join(declined, lost)
		}, false},
		"a child is retried": {func(o *reprise.Orchestration) error {
			first, second := card.Start(o, "5"), report.Start(o, "", reprise.Retry(2, time.Second))
			_, lost := second.Await(o)
			if _, declined := first.Await(o); lost == nil {
				return declined
			}
			return lost
		}, true}, // its second try has other keys, and may have acted
		"collected":       {func(o *reprise.Orchestration) error { _, err := card.Call(o, "5", twice); return err }, false},
		"collected child": {func(o *reprise.Orchestration) error { _, err := payment.Call(o, "5", twice); return err }, true},
	} {
		for _, root := range []reprise.Orchestrator[reprise.None, reprise.None]{order, outer} {
			t.Run(name+"/"+root.Name(), func(t *testing.T) {
				underEachRules(t, func(t *testing.T, start starter, rules rules) {
					var payments atomic.Int32
					var mended atomic.Bool
					var node *client.Client
					r := rules.registry()
					reprise.Bind(r, invoice, func(context.Context, string) (string, error) { payments.Add(1); return "", nil })
					reprise.Bind(r, card, func(ctx context.Context, in string) (string, error) {
						if !mended.Load() {
							if in == "hangs" {
								<-ctx.Done()
							} else if in == "blocked" {
								return "", reprise.NewError("refused", "the card is blocked")
							} else if in == "with a key" {
								reprise.Attempt(ctx)
							} else if id := reprise.AttemptWithoutKey(ctx).Instance; in == "suspends" {
								time.AfterFunc(2*time.Minute, func() {
									if err := node.Resume(t.Context(), id, ""); err != nil && t.Context().Err() == nil { // the test may end before the answer
										t.Error(err)
									}
								})
								return "", errors.Join(reprise.NewError("refused", "the card is blocked"), node.Suspend(ctx, id, ""))
							}
							return "", reprise.NewError("refused", "the line is down")
						}
						if in != "check" {
							payments.Add(1)
						}
						return "", nil
					})
					reprise.Bind(r, ship, func(context.Context, string) (string, error) {
						if time.Sleep(time.Minute); !mended.Load() { // of simulated time, so that it outlasts the payment
							return "", reprise.NewError("refused", "the line is down")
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
					node = start(t, r, reprisetest.MayPark()).Client()
					ctx := t.Context()
					h, err := client.Run(ctx, node, root, reprise.None{}, client.WithID("order"))
					if err != nil {
						t.Fatal(err)
					}
					if _, err := h.Result(ctx); err == nil {
						t.Fatal("the order has not failed")
					}
					mended.Store(true)
					want, paid := "Completed", int32(1)
					if c.asks {
						want, paid = "asks", payments.Load()
					}
					if state := rewindsTo(t, node, decide(history.RunAgain, ship.Name())); state != want || payments.Load() != paid {
						t.Errorf("%s with %d payments, want %s with %d", state, payments.Load(), want, paid)
					}
				})
			})
		}
	}
}

// rewindsTo rewinds "order", and returns its status in the end, or "asks" if it needs a decision at once or later.
func rewindsTo(t *testing.T, c *client.Client, opts client.RewindOptions) string {
	t.Helper()
	err := c.RewindWith(t.Context(), "order", opts)
	if errors.Is(err, client.ErrRefused) && strings.Contains(err.Error(), "may have replaced it") {
		return "asks"
	}
	succeeds(t, err)
	return strings.Replace(settles(t, c), "parked", "asks", 1)
}

// asks checks that a rewind is refused because of an overtaken step.
func (w *kiosk) asks(request error) {
	w.t.Helper()
	w.refused(request, "may have replaced it")
	w.hasDone("")
}

// hasDone checks the effects since the last check.
func (w *kiosk) hasDone(effects string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := strings.Join(w.effects, " "); got != effects {
		w.t.Fatalf("the effects are %q, want %q", got, effects)
	}
}

// ownJSON is not the default codec, so the history records its errors.
type ownJSON struct{}

func (ownJSON) Encode(v any) ([]byte, error)    { return json.Marshal(v) }
func (ownJSON) Decode(data []byte, v any) error { return json.Unmarshal(data, v) }

// The code acts because of an error, and then returns it.
func TestRewindRepeatsNoStepThatDependsOnAnError(t *testing.T) {
	rebate := reprise.NewEvent[int]("rebate")
	payWithRebate := func(o *reprise.Orchestration, _ *reprise.Saga) error {
		less, missing := rebate.Await(o)
		err := o.Shielded(func(o *reprise.Orchestration) error {
			_, err := kioskDo.Call(o, fmt.Sprint("pay-", 100-less))
			return err
		})
		return errors.Join(err, fmt.Errorf("check the amount: %v", missing))
	}
	for name, c := range map[string]struct {
		code            kioskCode
		trouble         func(context.Context, *client.Client) error
		effects, rewind string
	}{
		"a default": {code: func(o *reprise.Orchestration, _ *reprise.Saga) error {
			price, missing := kioskDo.Call(o, "90")
			_, err := kioskDo.Call(o, "pay-"+cmp.Or(price, "100"))
			return errors.Join(missing, err)
		}, effects: "pay-100", rewind: "asks"},
		"a default in a loop that looks like a retry": {code: func(o *reprise.Orchestration, _ *reprise.Saga) error {
			price, first := kioskChild.Call(o, "90")
			kioskDo.Start(o, "pay-"+cmp.Or(price, "100"))
			slept := o.Sleep(time.Second)
			_, second := kioskChild.Call(o, "90")
			return errors.Join(first, slept, second)
		}, effects: "pay-100", rewind: "asks"},
		"a refund without a saga": {code: func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, paid := kioskDo.Call(o, "pay")
			_, err := kioskDo.Call(o, "ship")
			if err != nil {
				_, paid = kioskUndo.Call(o, "pay")
			}
			return errors.Join(err, paid)
		}, effects: "pay -pay", rewind: "asks"},
		"a cancellation": {payWithRebate, func(ctx context.Context, c *client.Client) error {
			return client.Attach(c, kioskOrder, "order").Cancel(ctx)
		}, "pay-100", "is refused"},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				w := newKioskIn(rules.registry(reprise.WithCodec(ownJSON{})), t, mayPark(start), c.code, "90", "ship")
				_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
				if time.Sleep(time.Minute); c.trouble != nil { // of simulated time, until the code waits for the rebate
					err = errors.Join(err, c.trouble(t.Context(), w.Client()))
				}
				w.ends("order", err, history.Failed, c.effects)
				switch w.breaks(); c.rewind {
				case "asks":
					w.asks(w.rewind(""))
				default:
					w.refused(w.rewind(""), "take the cancellation back")
				}
			})
		})
	}
}

func TestRunAgainRepeatsNothingIfTheCodeHasOnlyCollectedErrors(t *testing.T) {
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		w := newKioskIn(rules.registry(), t, mayPark(start), func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, shipped := kioskDo.Call(o, "ship")
			_, paid := kioskDo.Call(o, "pay")
			return errors.Join(shipped, paid)
		}, "ship")
		w.fails(kioskOrder, "pay")
		w.breaks()
		w.asks(w.rewind(""))
		w.ends("order", w.decide(history.RunAgain, kioskDo.Name()), history.Completed, "ship")
	})
}

func TestRetriesOfChildrenHoldUpNoRewind(t *testing.T) {
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		w := newKioskIn(rules.registry(), t, mayPark(start), func(o *reprise.Orchestration, _ *reprise.Saga) error {
			thrice := reprise.Retry(3, time.Minute)
			packing, paying := kioskChild.Start(o, "pack", thrice), kioskChild.Start(o, "pay", thrice)
			_, packed := packing.Await(o)
			if _, paid := paying.Await(o); packed != nil || paid != nil {
				return errors.Join(packed, paid)
			}
			_, err := kioskDo.Call(o, "ship")
			return err
		}, "pack", "pay")
		time.AfterFunc(10*time.Second, func() { w.breaks("pay") }) // of simulated time, between two tries
		w.fails(kioskOrder, "pack")
		w.breaks("ship")
		w.ends("order", w.rewind(""), history.Failed, "pay")
		w.breaks()
		w.ends("order", w.rewind(""), history.Completed, "ship")
	})
}

// The loop looks like a retry. But the code returns the first failure, so a rewind would repeat that payment.
func TestRewindParksIfALoopHasPaidAtItsSecondTry(t *testing.T) {
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		w := newKioskIn(rules.registry(), t, mayPark(start), func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, first := kioskChild.Call(o, "pay")
			slept := o.Sleep(time.Minute)
			_, second := kioskChild.Call(o, "pay")
			return errors.Join(first, slept, second)
		}, "pay")
		time.AfterFunc(10*time.Second, func() { w.breaks() }) // of simulated time, between the two tries
		w.fails(kioskOrder, "pay")
		w.asks(w.rewind(""))
	})
}

//go:build long

package reprisetest_test

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The rewind would go back to a retry, an undo or a redone step. From there, the code would pay a second time.
func TestRewindPaysOnceIfTheCodeMayTakeAnotherBranch(t *testing.T) {
	var (
		card     = reprise.NewEvent[string]("card")
		parcel   = reprise.NewOrchestrator[string, string]("parcel")
		checkout = reprise.NewOrchestrator[string, string]("checkout")
		reserve  = reprise.NewActivity[string, reprise.None]("reserve")
	)
	payInTime := func(o *reprise.Orchestration) error {
		means, _ := reprise.WithTimeout(o, time.Minute, card.Receive(o))
		_, err := kioskDo.Call(o, cmp.Or(means, "invoice"))
		return err
	}
	// The parcel is under way all the time, so the rewind goes back to the first failed try.
	besideParcel := func(pay func(*reprise.Orchestration) error) kioskCode {
		return func(o *reprise.Orchestration, _ *reprise.Saga) error {
			shipping := parcel.Start(o, "ship")
			paid := pay(o)
			_, lost := shipping.Await(o)
			return errors.Join(paid, lost)
		}
	}
	overbook := func(o *reprise.Orchestration, place string) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		_, err = reprise.Step(o, &saga, reserve, kioskUndo, place).Await(o)
		return errors.Join(err, errors.New("overbooked"))
	}
	retryCharge := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Minute, c.Attempt < 2 })
	for name, c := range map[string]struct {
		code    kioskCode
		undone  history.Undone
		effects string
		fails   bool // it needs no further decision
		second  bool // the first rewind fails again at once
	}{
		"a late event after a retry": {code: besideParcel(func(o *reprise.Orchestration) error {
			_, err := kioskDo.Call(o, "90", retryCharge)
			return errors.Join(err, payInTime(o))
		}), effects: "90 invoice", fails: true},
		"a later try of a child has paid": {code: besideParcel(func(o *reprise.Orchestration) error {
			_, err := checkout.Call(o, "90", retryCharge)
			return err
		}), effects: "90"},
		"a default in a loop that succeeds": {code: besideParcel(func(o *reprise.Orchestration) error {
			price, _ := kioskChild.Call(o, "90")
			kioskDo.Start(o, "pay-"+cmp.Or(price, "100"))
			slept := o.Sleep(time.Minute)
			_, err := kioskChild.Call(o, "90")
			return errors.Join(slept, err)
		}), effects: "pay-100 90", fails: true},
		"a late event after a redone step": {code: func(o *reprise.Orchestration, s *reprise.Saga) error {
			_, reserved := reprise.Step(o, s, reserve, kioskUndo, "seat").Await(o)
			paid := errors.Join(payInTime(o), o.Sleep(time.Hour))
			_, lost := kioskDo.Call(o, "ship")
			return errors.Join(reserved, paid, lost)
		}, undone: history.RedoUndone, effects: "invoice -seat"},
		"a look before a redone step": {code: func(o *reprise.Orchestration, s *reprise.Saga) error {
			means, _, looked := card.TryReceive(o)
			kioskDo.Start(o, cmp.Or(means, "invoice"))
			_, reserved := reprise.Step(o, s, reserve, kioskUndo, "seat").Await(o)
			slept := o.Sleep(time.Hour)
			_, lost := kioskDo.Call(o, "ship")
			return errors.Join(looked, reserved, slept, lost)
		}, undone: history.RedoUndone, effects: "invoice -seat"},
		"a voucher for a failed undo": {code: func(o *reprise.Orchestration, _ *reprise.Saga) error {
			slept := o.Sleep(time.Hour)
			err := overbook(o, "suite")
			if _, stays := errors.AsType[*reprise.CompensationError](err); stays {
				_, given := kioskDo.Call(o, "voucher")
				return errors.Join(err, given)
			}
			return slept
		}, effects: "voucher"},
		"a second rewind stays behind an undo": {code: func(o *reprise.Orchestration, _ *reprise.Saga) error {
			return errors.Join(overbook(o, "seat"), payInTime(o), o.Sleep(time.Hour))
		}, second: true, undone: history.KeepUndone, effects: "-seat invoice", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				r := rules.registry()
				reprise.Bind(r, reserve, func(ctx context.Context, _ string) (reprise.None, error) {
					_ = reprise.Attempt(ctx).Key // so a redo needs no decision
					return reprise.None{}, nil
				})
				reprise.Bind(r, parcel, func(o *reprise.Orchestration, in string) (string, error) {
					if err := o.Sleep(time.Hour); err != nil {
						return "", err
					}
					return kioskDo.Call(o, in)
				})
				reprise.Bind(r, checkout, func(o *reprise.Orchestration, in string) (string, error) {
					if _, err := kioskDo.Call(o, in); err != nil {
						return "", err
					}
					return kioskDo.Call(o, "mail")
				})
				w := newKioskIn(r, t, mayPark(start), c.code, "90")
				time.AfterFunc(10*time.Second, func() { w.breaks("mail", "ship", "-suite") }) // of simulated time, between two tries
				_, err := client.Run(t.Context(), w.Client(), kioskOrder, reprise.None{}, client.WithID("order"))
				time.Sleep(30 * time.Minute) // of simulated time, so that the card comes too late
				w.ends("order", errors.Join(err, client.Raise(t.Context(), w.Client(), "order", card, "card")), history.Failed, c.effects)
				if w.breaks(); c.second {
					w.ends("order", w.rewind(""), history.Failed, "")
				}
				opts := decide(history.KeepFailure, parcel.Name())
				opts.Undone, opts.Guard = c.undone, opts.Guard.With(history.Decision{Choice: history.Deliver, Step: "card"})
				if c.undone == history.RedoUndone { // the time for the card stays over
					opts.Guard = opts.Guard.With(history.Decision{Choice: history.KeepResult, Step: "timer"})
				}
				if state := rewindsTo(t, w.Client(), opts); c.fails && state != "Failed" || !c.fails && state != "asks" {
					t.Errorf("the order is %s", state)
				}
				w.hasDone("")
			})
		})
	}
}

// If only the child refused, its parent would get another error, and might start a second child for it. Under old
// rules, a run can end before an entity has answered.
func TestObjectionOfAChildRefusesTheRewindOfItsParent(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var repaired atomic.Bool
		w := newKioskIn(oldRules.registry(), t, start, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			kioskAdd.Start(o, kioskBook.Key("a"), "slow invoice")
			if err := o.Sleep(time.Millisecond); err != nil || repaired.Load() {
				return err
			}
			return errors.New("a bug")
		})
		w.fails(kioskOuter, "")
		repaired.Store(true)
		w.refused(w.rewind(""), "has no answer")
		if why, err := w.Client().Why(t.Context(), "order"); err != nil || !strings.Contains(why.String(), "has no answer") {
			t.Errorf("why says %v, %v", why, err)
		}
		time.Sleep(time.Minute) // of simulated time, until the entity has answered
		w.ends("order", w.rewind(""), history.Completed, "slow invoice")
	})
}

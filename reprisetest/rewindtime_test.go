//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// The shipment fails, and the code pays all the same. A rewind runs that part of the code again, at a later time.
func TestRewindIsRefusedIfALaterTimeMightRepeatAStep(t *testing.T) {
	var (
		outer  = reprise.NewOrchestrator[reprise.None, reprise.None]("outer")
		order  = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		report = reprise.NewOrchestrator[reprise.None, string]("report")
		ship   = reprise.NewActivity[string, string]("ship")
		pay    = reprise.NewActivity[string, string]("pay")
	)
	due := func(now time.Time) string { return now.Add(24 * time.Hour).Format(time.RFC3339Nano) }
	for name, c := range map[string]struct {
		pays    func(o *reprise.Orchestration, began time.Time) (string, error)
		refused bool
		allowed int // payments in the end
	}{
		"computed": {func(o *reprise.Orchestration, _ time.Time) (string, error) { return pay.Call(o, due(o.Now())) }, true, 2},
		"unchanged": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			return pay.Call(o, o.Now().Format(time.RFC3339Nano))
		}, true, 1},
		"large and local": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			return pay.Call(o, fmt.Sprint(o.Now().Unix(), strings.Repeat(" ", 4<<10)), reprise.Local())
		}, true, 2},
		"ID of a child": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			return report.Call(o, reprise.None{}, reprise.ChildID(history.InstanceID(due(o.Now()))))
		}, true, 2},
		"read before a wait": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			now, slept := o.Now(), o.Sleep(time.Second)
			_, err := pay.Call(o, due(now))
			return "", errors.Join(slept, err)
		}, true, 2},
		"read before the failure": {func(o *reprise.Orchestration, began time.Time) (string, error) { return pay.Call(o, due(began)) }, false, 1},
		"read after the payment": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			_, err := pay.Call(o, "5")
			_, again := ship.Call(o, due(o.Now())) // it clearly fails
			return "", errors.Join(err, again)
		}, false, 1},
	} {
		for _, root := range []reprise.Orchestrator[reprise.None, reprise.None]{order, outer} {
			t.Run(name+"/"+root.Name(), func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) {
					var payments atomic.Int32
					var mended atomic.Bool
					r := reprise.NewRegistry(reprise.Recommended())
					reprise.Bind(r, pay, func(context.Context, string) (string, error) { payments.Add(1); return "", nil })
					reprise.Bind(r, ship, func(context.Context, string) (string, error) {
						if !mended.Load() {
							return "", errors.New("no truck")
						}
						return "", nil
					})
					reprise.Bind(r, report, func(o *reprise.Orchestration, _ reprise.None) (string, error) { return pay.Call(o, "5") })
					reprise.Bind(r, outer, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) { return order.Call(o, in) })
					reprise.Bind(r, order, func(o *reprise.Orchestration, in reprise.None) (reprise.None, error) {
						began := o.Now()
						_, shipped := ship.Call(o, "")
						_, paid := c.pays(o, began)
						return in, errors.Join(shipped, paid)
					})
					node, ctx := start(t, r).Client(), t.Context()
					h, err := client.Run(ctx, node, root, reprise.None{}, client.WithID("order"))
					if err != nil {
						t.Fatal(err)
					}
					if _, err := h.Result(ctx); err == nil {
						t.Fatal("the order has not failed")
					}
					time.Sleep(time.Minute) // of simulated time, so that the clock differs
					mended.Store(true)
					if err = h.Rewind(ctx, ""); strings.Contains(fmt.Sprint(err), "has read the clock") != c.refused {
						t.Fatalf("got %v; want a refusal for the clock: %v", err, c.refused)
					}
					if errors.Is(err, client.ErrRefused) { // also because the payment has followed a failure
						err = node.RewindWith(ctx, "order", client.RewindOptions{Undone: history.Undone("").AllowRepeats()})
					}
					if err != nil {
						t.Fatal(err)
					}
					if in, err := node.Wait(ctx, "order"); in.Status != history.Completed || int(payments.Load()) != c.allowed {
						t.Errorf("%v with %d payments, want %d; %v", in.Status, payments.Load(), c.allowed, err)
					}
				})
			})
		}
	}
}

// An operator who has checked one step and allows repeats would repeat the others, too.
func TestRefusalNamesAllThatMightRepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKioskIn(reprise.NewRegistry(reprise.Recommended()), t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, ship := kioskDo.Call(o, "ship")
			due := o.Now().Add(time.Hour).String()
			_, mail := kioskDo.Call(o, "mail")
			_, pay := kioskNumber.Call(o, due)
			kioskAdd.Start(o, kioskBook.Key("a"), "slow")
			return errors.Join(ship, mail, pay)
		}, "ship")
		w.fails(kioskOuter, "mail")
		for _, text := range []string{kioskDo.Name(), kioskNumber.Name(), "has no answer"} {
			w.refused(w.rewind(""), text)
		}
		plan, err := w.Client().Preview(t.Context(), "order", client.Change{Action: history.Rewind, Undone: history.Undone("").AllowRepeats()})
		if err != nil || !strings.Contains(fmt.Sprint(plan.Consequences), kioskNumber.Name()) {
			t.Errorf("the dry run of the parent says %q, %v", plan.Consequences, err)
		}
		time.Sleep(2 * time.Second) // of simulated time, until the entity has answered
	})
}

// The first rewind takes the payment out of the history, and the second one goes back to before the code has read the clock.
func TestSecondRewindKnowsOfTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newKioskIn(reprise.NewRegistry(reprise.Recommended()), t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, check := kioskDo.Call(o, "check")
			shipping := kioskDo.Start(o, "ship")
			due := o.Now().Add(time.Hour).String()
			_, ship := shipping.Await(o)
			if ship == nil && check != nil {
				return check
			}
			_, pay := kioskNumber.Call(o, due)
			return errors.Join(ship, pay)
		}, "check", "ship")
		w.fails(kioskOrder, "")
		w.breaks()
		w.ends("order", w.rewind(history.Undone("").AllowRepeats()), history.Failed, "ship")
		w.refused(w.rewind(""), kioskNumber.Name())
		w.refused(w.rewind(""), "has gone on without its result")
	})
}

func TestTheAdviceForALaterTimePaysOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recorded atomic.Pointer[string] // stands for the repaired code
		w := newKioskIn(reprise.NewRegistry(reprise.Recommended()), t, startInNode, func(o *reprise.Orchestration, _ *reprise.Saga) error {
			_, ship := kioskDo.Call(o, "ship")
			due := o.Now().Add(time.Hour).Format("15:04")
			if input := recorded.Load(); input != nil {
				due = *input
			}
			_, pay := kioskDo.Call(o, due)
			return errors.Join(ship, pay)
		}, "ship")
		due := time.Now().UTC().Add(time.Hour).Format("15:04")
		w.fails(kioskOrder, due)
		time.Sleep(time.Hour) // of simulated time, so that the clock differs
		w.breaks()
		w.refused(w.rewind(""), "their recorded input")
		a, err := w.Client().Why(t.Context(), "order")
		if advice := fmt.Sprint(a.Advice); err != nil || !strings.Contains(advice, "rewind order --guarded]") || strings.Contains(advice, "reprise rewind order]") {
			t.Errorf("why: %s %s, %v", a.String(), advice, err)
		}
		if err := w.Client().Resolve(t.Context(), "order", 0, nil); err == nil {
			t.Error("a failed instance can be resolved, so the advice should name that")
		}
		recorded.Store(&due)
		w.ends("order", w.rewind(history.Undone("").AllowRepeats()), history.Completed, "ship")
	})
}

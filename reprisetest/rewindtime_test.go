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
	"github.com/reprise-run/reprise/reprisetest"
)

// The shipment fails, and the code pays all the same. A rewind runs that part of the code again, at a later time.
func TestLaterTimeRepeatsNoStepInARewind(t *testing.T) {
	var (
		outer  = reprise.NewOrchestrator[reprise.None, reprise.None]("outer")
		order  = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
		report = reprise.NewOrchestrator[reprise.None, string]("report")
		ship   = reprise.NewActivity[string, string]("ship")
		pay    = reprise.NewActivity[string, string]("pay")
	)
	due := func(now time.Time) string { return now.Add(24 * time.Hour).Format(time.RFC3339Nano) }
	for name, c := range map[string]struct {
		pays  func(o *reprise.Orchestration, began time.Time) (string, error)
		parks bool
	}{
		"computed": {func(o *reprise.Orchestration, _ time.Time) (string, error) { return pay.Call(o, due(o.Now())) }, true},
		"unchanged": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			return pay.Call(o, o.Now().Format(time.RFC3339Nano))
		}, false},
		"large and local": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			return pay.Call(o, fmt.Sprint(o.Now().Unix(), strings.Repeat(" ", 4<<10)), reprise.Local())
		}, true},
		"ID of a child": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			return report.Call(o, reprise.None{}, reprise.ChildID(history.InstanceID(due(o.Now()))))
		}, true},
		"read before a wait": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			now, slept := o.Now(), o.Sleep(time.Second)
			_, err := pay.Call(o, due(now))
			return "", errors.Join(slept, err)
		}, true},
		"read before the failure": {func(o *reprise.Orchestration, began time.Time) (string, error) { return pay.Call(o, due(began)) }, false},
		"read after the payment": {func(o *reprise.Orchestration, _ time.Time) (string, error) {
			_, err := pay.Call(o, "5")
			_, again := ship.Call(o, due(o.Now())) // it clearly fails
			return "", errors.Join(err, again)
		}, false},
	} {
		for _, root := range []reprise.Orchestrator[reprise.None, reprise.None]{order, outer} {
			t.Run(name+"/"+root.Name(), func(t *testing.T) {
				underEachRules(t, func(t *testing.T, start starter, rules rules) {
					var payments atomic.Int32
					var mended atomic.Bool
					r := rules.registry()
					reprise.Bind(r, pay, func(context.Context, string) (string, error) { payments.Add(1); return "", nil })
					reprise.Bind(r, ship, func(context.Context, string) (string, error) {
						if !mended.Load() {
							return "", reprise.NewError("refused", "no truck")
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
					node, ctx := start(t, r, reprisetest.MayPark()).Client(), t.Context()
					h, err := client.Run(ctx, node, root, reprise.None{}, client.WithID("order"))
					if err != nil {
						t.Fatal(err)
					}
					if _, err := h.Result(ctx); err == nil {
						t.Fatal("the order has not failed")
					}
					time.Sleep(time.Minute) // of simulated time, so that the clock differs
					mended.Store(true)
					succeeds(t, node.RewindWith(ctx, "order", decide(history.RunAgain, ship.Name())))
					want := "Completed"
					if c.parks {
						want = "parked"
					}
					if state := settles(t, node); state != want || payments.Load() != 1 {
						t.Errorf("%s with %d payments, want %s with 1", state, payments.Load(), want)
					}
				})
			})
		}
	}
}

// A release that asks for the step with its recorded input lets the parked run go on.
func TestRepairForALaterTimePaysOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recorded atomic.Pointer[string] // stands for the repaired code
		w := newKiosk(t, mayPark(startInNode), func(o *reprise.Orchestration, _ *reprise.Saga) error {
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
		w.parks(w.decide(history.RunAgain, kioskDo.Name()), "ship")
		recorded.Store(&due)
		w.Crash()
		w.ends("order", nil, history.Completed, "")
	})
}

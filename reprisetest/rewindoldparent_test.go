//go:build long

package reprisetest_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
	"github.com/reprise-run/reprise/reprisetest"
)

// The failure of a child follows from its cancellation. So a rewind to before that must reach the child, also under the
// old rules.
func TestRewindOfACanceledParentReachesItsChild(t *testing.T) {
	for name, options := range map[string][]reprise.RegistryOption{"new rules": nil, "old rules": {oldrules.Option()}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var repaired atomic.Bool
				pay, repay := reprise.NewActivity[int, int]("pay"), reprise.NewActivity[int, int]("repay")
				child, parent := reprise.NewOrchestrator[int, int]("child"), reprise.NewOrchestrator[int, int]("parent")
				r := reprise.NewRegistry(options...)
				reprise.Bind(r, pay, func(context.Context, int) (int, error) { return 0, nil })
				reprise.Bind(r, repay, func(context.Context, int) (int, error) {
					if !repaired.Load() {
						return 0, reprise.NewError("refused", "the bank is down")
					}
					return 0, nil
				})
				reprise.Bind(r, child, func(o *reprise.Orchestration, n int) (_ int, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, pay, repay, n).Await(o); err != nil {
						return 0, err
					}
					return n, o.Sleep(time.Hour)
				})
				reprise.Bind(r, parent, func(o *reprise.Orchestration, n int) (int, error) { return child.Call(o, n, reprise.ChildID("child")) })
				c := reprisetest.Start(t, r).Client()
				h, err := client.Run(t.Context(), c, parent, 1)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				if err := client.Cancel(t.Context(), c, h.ID()); err != nil {
					t.Fatal(err)
				}
				if _, err := h.Result(t.Context()); err == nil {
					t.Fatal("the parent has completed")
				}
				repaired.Store(true)
				p, err := c.Preview(t.Context(), h.ID(), history.Change{Action: history.Rewind})
				if err != nil || p.Plan == nil || !slices.ContainsFunc(p.Plan.Steps, func(s history.PlannedStep) bool { return s.Instance == "child" }) {
					t.Errorf("the plan lacks the steps of the child: %+v, %v", p.Plan, err)
				}
			})
		})
	}
}

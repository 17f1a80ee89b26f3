//go:build long

package reprisetest_test

import (
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// Steps of a saga can be operations of entities, and sub-orchestrations with options.
func TestStepsWithOptions(t *testing.T) {
	pack := reprise.NewOrchestrator[int, string]("pack")
	withdraw := reprise.NewOperation[int, int](accounts, "withdraw")
	errNoTruck := reprise.NewError("refused", "no truck")
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		reprise.Bind(r, deposit, func(_ *reprise.EntityContext, a *account, cents int) (int, error) {
			a.Cents += cents
			return a.Cents, nil
		})
		reprise.Bind(r, withdraw, func(_ *reprise.EntityContext, a *account, cents int) (int, error) {
			a.Cents -= cents
			return a.Cents, nil
		})
		reprise.Bind(r, pack, func(o *reprise.Orchestration, _ int) (string, error) { return string(o.InstanceID()), nil })
		var balance int
		var packed string
		reprise.Bind(r, fulfil, func(o *reprise.Orchestration, in order) (_ string, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			shop := accounts.Key("shop")
			if balance, err = reprise.Step(o, &saga, deposit.On(shop), withdraw.On(shop), in.Cents).Await(o); err != nil {
				return "", err
			}
			if packed, err = reprise.Step(o, &saga, pack.With(reprise.ChildID("pack-1")), withdraw.On(shop), 5).Await(o); err != nil {
				return "", err
			}
			return "", errNoTruck
		})
		c := start(t, r).Client()
		if _, err := client.Execute(t.Context(), c, fulfil, order{Cents: 100}); err == nil || balance != 100 || packed != "pack-1" {
			t.Errorf("%v; balance %d, packed by %q", err, balance, packed)
		}
		a, _, err := client.ReadEntity(t.Context(), c, accounts.Key("shop"))
		if err != nil || a.Cents != -5 {
			t.Errorf("after the steps were undone, the account has %+v, %v; want -5 cents", a, err)
		}
	})
}

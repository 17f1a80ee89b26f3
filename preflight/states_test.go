//go:build long

package preflight_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/preflight"
	"github.com/reprise-run/reprise/reprisetest"
)

// accounts returns a release whose accounts have a state of this type.
func accounts[State any]() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOperation[State, reprise.None](reprise.NewEntity[State]("account"), "set"),
		func(_ *reprise.EntityContext, s *State, to State) (reprise.None, error) {
			*s = to
			return reprise.None{}, nil
		})
	return r
}

type panicking struct{ N int }

func (*panicking) UnmarshalJSON([]byte) error { panic("no") }

func TestStatesOfEntities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, accounts[float64]()).Client()
		for key, balance := range map[string]string{"a": "100", "b": "0.5", "c": "1.5"} {
			must(t, c.SignalEntity(t.Context(), history.EntityID("account", key), "set", history.Payload(balance)))
		}
		synctest.Wait()

		report, err := preflight.Run(t.Context(), c, accounts[float32]())
		if want := "Replayed 0 open instances, and checked the state of 3 entities. This program fits all of them."; err != nil || report.String() != want {
			t.Errorf("a type that fits: %v\n%v", err, report)
		}
		report, err = preflight.Run(t.Context(), c, accounts[int]())
		want := "@account: 2 entities would park, for example @account@b\n  state of entity \"account\": decode int"
		if !errors.Is(err, preflight.ErrMismatch) || strings.Contains(err.Error(), "patch") || report.WouldPark != 2 || !strings.HasPrefix(report.String(), want) {
			t.Errorf("a type that fits one: %v\n%v", err, report)
		}
		if report, err = preflight.Run(t.Context(), c, accounts[panicking]()); !errors.Is(err, preflight.ErrMismatch) || report.WouldPark != 3 {
			t.Errorf("a type that panics: %v\n%v", err, report)
		}
	})
}

//go:build long

package preflight_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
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

// noted returns a release whose orders and accounts have this type.
func noted[T any]() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOperation[T, reprise.None](reprise.NewEntity[T]("account"), "set"),
		func(_ *reprise.EntityContext, s *T, to T) (reprise.None, error) {
			*s = to
			return reprise.None{}, nil
		})
	reprise.Bind(r, reprise.NewOrchestrator[T, int]("order"), func(o *reprise.Orchestration, _ T) (int, error) { return next.Await(o) })
	return r
}

func TestADroppedFieldNeedsTheTag(t *testing.T) {
	type (
		before struct{ Cents, Last, Note int }
		after  struct{ Cents int }
		tagged struct {
			_     struct{} `reprise:"ignore=Last,Note"`
			Cents int
		}
	)
	synctest.Test(t, func(t *testing.T) {
		c := reprisetest.Start(t, noted[before]()).Client()
		must(t, c.SignalEntity(t.Context(), history.EntityID("account", "a"), "set", history.Payload(`{"Last":1}`)))
		_, err := client.Run(t.Context(), c, reprise.NewOrchestrator[before, int]("order"), before{Note: 1})
		must(t, err)
		synctest.Wait()

		_, err = preflight.Run(t.Context(), c, noted[after]())
		if !errors.Is(err, preflight.ErrMismatch) || strings.Count(err.Error(), "\n") != 2 ||
			!strings.Contains(err.Error(), "`reprise:\"ignore=Last\"`") || !strings.Contains(err.Error(), "`reprise:\"ignore=Note\"`") {
			t.Errorf("without the fields: %v", err)
		}
		_, err = preflight.Run(t.Context(), c, noted[tagged]())
		must(t, err)
	})
}

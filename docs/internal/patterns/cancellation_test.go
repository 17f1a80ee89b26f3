//go:build long

package patterns

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

func chargeOrRefund(o *reprise.Orchestration, order Order) (Receipt, error) {
	receipt, err := Charge.Call(o, order)
	if errors.Is(err, reprise.ErrOutcomeUnknown) {
		err = errors.Join(err, o.Shielded(func(o *reprise.Orchestration) error { // use this o
			_, err := Refund.Call(o, order)
			return err
		}))
	}
	return receipt, err
}

func TestCleanUp(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		_, err := exploretest.Begin(x, program(x, chargeOrRefund), lamp).Result(x.Context())
		paid(x, x.OK(err))
		if err != nil && x.Count("card.charge") > 0 && x.Count("card.refund") == 0 && !strings.Contains(err.Error(), "a failure was injected") {
			x.Errorf("no refund was tried: %v", err)
		}
	})
}

func shipInTime(o *reprise.Orchestration, order Order) (none, error) {
	err := o.Within(time.Hour, func(o *reprise.Orchestration) error {
		_, err := Ship.Call(o, order)
		return err
	})
	return none{}, err
}

func TestWithin(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		_, ok := exploretest.Execute(x, program(x, shipInTime), lamp, reprise.ErrTimeout)
		shipped(x, ok)
	}, reprisetest.StallRuns(2*time.Hour))
}

var Renew = reprise.NewActivity[Order, none]("lease.renew")

func shipWithLease(o *reprise.Orchestration, order Order) (none, error) {
	work := func(o *reprise.Orchestration) error {
		if err := o.Sleep(150 * time.Second); err != nil {
			return err
		}
		_, err := Ship.Call(o, order)
		return err
	}
	err := o.Scope(func(o *reprise.Orchestration) error {
		o.Background(func(o *reprise.Orchestration) {
			for o.Sleep(time.Minute) == nil {
				if _, err := Renew.Call(o, order); err != nil {
					o.Cancel(err)
				}
			}
		})
		return work(o)
	})
	return none{}, err
}

func TestKeepLease(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		exploretest.Effect(x, Renew, none{})
		_, ok := exploretest.Execute(x, program(x, shipWithLease), lamp)
		shipped(x, ok)
	})
}

//go:build long

package patterns

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

func place(o *reprise.Orchestration, order Order) (Receipt, error) {
	if err := o.Sleep(time.Hour); err != nil { // the customer can still cancel
		return Receipt{}, err
	}
	return Charge.Call(o, order)
}

func TestCoolingOff(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		_, ok := exploretest.Execute(x, program(x, place), lamp)
		paid(x, ok)
	})
}

func shipWhenPaid(o *reprise.Orchestration, order Order) (none, error) {
	paid := false
	o.Go(func(o *reprise.Orchestration) {
		yes, err := Approved.Await(o)
		paid = err == nil && yes
	})
	err := o.Within(time.Hour, func(o *reprise.Orchestration) error {
		return o.WaitUntil(func() bool { return paid })
	})
	if err != nil {
		return none{}, err
	}
	return Ship.Call(o, order)
}

func TestConditionWithTimeout(t *testing.T) {
	for _, after := range []time.Duration{50 * time.Minute, 70 * time.Minute} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			h := exploretest.Begin(x, program(x, shipWhenPaid), lamp)
			exploretest.Raise(x, after, Approved, true)
			_, ok := exploretest.End(x, h, reprise.ErrTimeout)
			if ok || !x.Disturbed() {
				x.Equal(ok, fmt.Sprint(after < time.Hour))
			}
			shipped(x, ok)
		}, reprisetest.StallRuns(2*time.Hour))
	}
}

func vote(o *reprise.Orchestration, order Order) (Receipt, error) {
	deadline := o.Timer(72 * time.Hour)
	for votes := 0; votes < 3; votes++ {
		approved := Approved.Receive(o)
		first, err := reprise.First(o, approved, deadline)
		if err != nil {
			return Receipt{}, err // the orchestration was canceled
		}
		if first == 1 {
			return Receipt{}, ErrDeclined // the 72 hours are over
		}
		yes, err := approved.Await(o)
		if err != nil {
			return Receipt{}, err
		}
		if !yes {
			return Receipt{}, ErrDeclined
		}
	}
	return Charge.Call(o, order)
}

func TestVotes(t *testing.T) {
	for _, c := range []struct {
		gap time.Duration
		yes bool
	}{{23 * time.Hour, true}, {23 * time.Hour, false}, {25 * time.Hour, true}} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			h := exploretest.Begin(x, program(x, vote), lamp)
			for range 3 {
				exploretest.Raise(x, c.gap, Approved, c.yes)
			}
			_, ok := exploretest.End(x, h, ErrDeclined)
			if ok || !x.Disturbed() {
				x.Equal(ok, fmt.Sprint(c.yes && 3*c.gap < 72*time.Hour))
			}
			paid(x, ok)
		}, reprisetest.StallRuns(100*time.Hour))
	}
}

func chargeAll(o *reprise.Orchestration, orders []Order) ([]Receipt, error) {
	receipts, err := reprise.Map(o, orders, reprise.Limit(20),
		func(o *reprise.Orchestration, order Order) reprise.Future[Receipt] { return Charge.Start(o, order) })
	return receipts, err
}

func TestMap(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		_, ok := exploretest.Execute(x, program(x, chargeAll), []Order{lamp, {"desk", 200}})
		for _, item := range []string{"lamp", "desk"} {
			if n := x.Count("card.charge {" + item); ok || n > 0 {
				x.Equal(n, "1")
			}
		}
	})
}

func TestChild(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Place := reprise.NewOrchestrator[Order, Receipt]("order.place")
		reprise.Bind(x.Registry, Place, chargeAndShip)
		parent := program(x, func(o *reprise.Orchestration, order Order) (Receipt, error) {
			receipt, err := Place.Call(o, order, reprise.ChildID("o1"), reprise.Timeout(time.Hour))
			return receipt, err
		})
		x.Start()
		_, err := client.Execute(x.Context(), x.Client, parent, lamp)
		paid(x, x.OK(err, reprise.ErrTimeout))
		shipped(x, err == nil)
	}, reprisetest.StallRuns(2*time.Hour))
}

var SendReport = reprise.NewActivity[int, none]("send-report")

var Report = reprise.NewOrchestrator[int, reprise.None]("order.report")

func report(o *reprise.Orchestration, day int) (reprise.None, error) {
	for ; !o.ShouldContinueAsNew(); day++ {
		if err := o.Sleep(24 * time.Hour); err != nil {
			return reprise.None{}, err
		}
		if _, err := SendReport.Call(o, day); err != nil { // an activity
			return reprise.None{}, err
		}
	}
	return reprise.None{}, Report.ContinueAsNew(o, day)
}

func TestRunForever(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		reprise.Bind(x.Registry, Report, report)
		exploretest.Effect(x, SendReport, none{})
		h := exploretest.Begin(x, Report, 1)
		time.Sleep(60 * time.Hour)
		x.Must(h.Cancel(x.Context()))
		exploretest.End(x, h, reprise.ErrCanceled)
		x.Sequence(!x.Disturbed(), "send-report 1", "send-report 2")
	})
}

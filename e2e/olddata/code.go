package olddata

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise"
)

// Kind says what an order does between its steps "reserve" and "ship".
type Kind string

// The kinds of orders.
const (
	Plain     Kind = "plain"     // nothing
	Charge    Kind = "charge"    // a step that fails while [Shop].Declines is set; then as Event
	Retry     Kind = "retry"     // the same step, with a second attempt after [Delay]
	Timer     Kind = "timer"     // sleeps for [Delay]
	Event     Kind = "event"     // waits for [Approval]
	Activity  Kind = "activity"  // a step that runs until [Shop].Packed is closed
	Child     Kind = "child"     // waits for a child of the kind Event, whose ID ends in "-child"
	Lock      Kind = "lock"      // adds 10 to its account, holds the lock until [Approval], adds 100
	Caller    Kind = "caller"    // adds 1000 to its account
	Continued Kind = "continued" // continues as new, with the kind Event
)

// Delay is the time of all timers.
const Delay = time.Hour

// Input is the input of an [Order].
type Input struct {
	Kind    Kind
	Account string
}

// The contracts. The output of an order lists its steps, each with the [Shop].Name that has run it.
var (
	Order    = reprise.NewOrchestrator[Input, string]("order")
	Approval = reprise.NewEvent[string]("approval")
	Account  = reprise.NewEntity[int]("account")
	Add      = reprise.NewOperation[int, int](Account, "add")

	step = reprise.NewActivity[string, string]("step")
)

// Shop runs the steps of orders. It is safe for concurrent use.
type Shop struct {
	Name     string
	Declines atomic.Bool
	Packed   chan struct{}
	// Keys has the idempotency key for each input of [Task].
	Keys sync.Map
}

// Registry returns the code for a node.
func (s *Shop) Registry() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, Order, order)
	reprise.Bind(r, step, s.step)
	reprise.Bind(r, Add, func(_ *reprise.EntityContext, balance *int, n int) (int, error) {
		*balance += n
		return *balance, nil
	})
	s.bindFlow(r)
	s.bindEffects(r)
	s.bindEditions(r)
	s.bindBulk(r)
	return r
}

func (s *Shop) step(ctx context.Context, name string) (string, error) {
	switch {
	case name == "charge" && s.Declines.Load():
		return "", reprise.NewError("declined", "the card was declined")
	case name == "pack":
		select {
		case <-s.Packed:
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
	return name + ":" + s.Name, nil
}

func order(o *reprise.Orchestration, in Input) (string, error) {
	reserved, err := step.Call(o, "reserve")
	if err != nil {
		return "", err
	}
	if err := o.SetCustomStatus("reserved"); err != nil {
		return "", err
	}
	middle, err := orderMiddle(o, in)
	if err != nil {
		return "", err
	}
	shipped, err := step.Call(o, "ship")
	return strings.Join(strings.Fields(reserved+" "+middle+" "+shipped), " "), err
}

func orderMiddle(o *reprise.Orchestration, in Input) (string, error) {
	switch in.Kind {
	case Charge:
		charged, err := step.Call(o, "charge")
		if err != nil {
			return "", err
		}
		approval, err := Approval.Await(o)
		return charged + " " + approval, err
	case Retry:
		return step.Call(o, "charge", reprise.Retry(2, Delay, reprise.MaxInterval(Delay)))
	case Timer:
		return "", o.Sleep(Delay)
	case Event:
		return Approval.Await(o)
	case Activity:
		return step.Call(o, "pack")
	case Child:
		output, err := Order.Call(o, Input{Kind: Event}, reprise.ChildID(o.InstanceID()+"-child"))
		return "(" + output + ")", err
	case Lock:
		return holdLock(o, Account.Key(in.Account))
	case Caller:
		balance, err := Add.Call(o, Account.Key(in.Account), 1000)
		return "balance:" + strconv.Itoa(balance), err
	case Continued:
		return "", Order.ContinueAsNew(o, Input{Kind: Event})
	}
	return "", nil
}

func holdLock(o *reprise.Orchestration, account reprise.EntityRef[int]) (string, error) {
	var balance int
	err := reprise.Critical(o, reprise.Lock(account), func(s *reprise.Section) (err error) {
		if _, err := reprise.Do(s, account, Add, 10); err != nil {
			return err
		}
		if _, err := Approval.Await(o); err != nil {
			return err
		}
		balance, err = reprise.Do(s, account, Add, 100)
		return err
	})
	return "balance:" + strconv.Itoa(balance), err
}

//go:build long

package patterns

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	Price    = reprise.NewQuery[reprise.None, int]("price")
	SetPrice = reprise.NewUpdate[int, int]("set-price")

	ErrTooLow = reprise.NewError("too_low", "the price is too low")
)

func negotiate(o *reprise.Orchestration, order Order) (Receipt, error) {
	Price.Handle(o, func(reprise.None) (int, error) { return order.Cents, nil })
	var approved bool
	err := o.Scope(func(o *reprise.Orchestration) (err error) { // the price can change only in here
		SetPrice.Check(o, func(cents int) error {
			if cents < 1 {
				return ErrTooLow
			}
			return nil
		})
		SetPrice.Handle(o, func(cents int) (int, error) {
			old := order.Cents
			order.Cents = cents
			return old, nil
		})
		approved, err = Approved.Await(o)
		return err
	})
	if err != nil {
		return Receipt{}, err
	}
	if !approved {
		return Receipt{}, ErrDeclined
	}
	return Charge.Call(o, order)
}

func TestAcceptedPriceIsCharged(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		h := exploretest.Begin(x, program(x, negotiate), lamp)
		early, low := update(x, time.Minute, SetPrice, 90), update(x, time.Minute, SetPrice, 0)
		exploretest.Raise(x, time.Minute, Approved, true)
		late := update(x, 50*time.Millisecond, SetPrice, 70) // while the charge runs
		_, ok := exploretest.End(x, h)
		x.OK(<-early)
		x.Equal(x.OK(<-low, ErrTooLow), "false")
		if <-late == nil {
			x.Error("a price was accepted after the approval")
		}
		x.Sequence(ok, "card.charge {lamp 90}")
		paid(x, ok)
	})
}

var AskManager = reprise.NewActivity[int, int]("ask-manager")

func replyLater(o *reprise.Orchestration, _ none) (Receipt, error) {
	update, err := SetPrice.Receive(o).Await(o)
	if err != nil {
		return Receipt{}, err
	}
	update.Reply(AskManager.Call(o, update.In)) // an activity that returns (int, error)
	return Receipt{}, nil
}

func TestReplyLater(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		exploretest.Effect(x, AskManager, 80)
		h := exploretest.Begin(x, exploretest.Program(x, replyLater), none{})
		ok := x.OK(<-update(x, time.Minute, SetPrice, 70))
		exploretest.End(x, h)
		x.Settled(ok, "ask-manager", "ask-manager 70", "")
	})
}

var Added = reprise.NewEvent[string]("added")

func cart(o *reprise.Orchestration, items []string) ([]string, error) {
	for {
		item, err := reprise.WithTimeout(o, time.Hour, Added.Receive(o))
		if errors.Is(err, reprise.ErrTimeout) {
			var ok bool
			if item, ok, err = Added.TryReceive(o); !ok {
				return items, err
			}
		}
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
}

func TestCartHasEachAcknowledgedItem(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Cart, owner, item := exploretest.Program(x, cart), []string(nil), "lamp"
		x.Start()
		ctx, c := x.Context(), x.Client
		h, err := client.RunAndRaise(ctx, c, Cart, owner, Added, item, client.StartOnce("cart-7"), client.ReplaceExisting(history.Completed))
		x.Must(err)
		sent := []string{item}
		for _, pause := range []time.Duration{time.Minute, 61 * time.Minute} {
			time.Sleep(pause)
			if x.OK(client.Raise(ctx, c, h.ID(), Added, pause.String()), client.ErrEnded) {
				sent = append(sent, pause.String())
			}
		}
		if items, ok := exploretest.End(x, h); ok {
			x.Equal(items, fmt.Sprint(sent))
		}
	}, reprisetest.StallRuns(2*time.Hour))
}

//go:build long

package shop

import (
	"context"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

type Order struct {
	Item  string
	Cents int
}

type Receipt struct{ Text string }

var (
	Place  = reprise.NewOrchestrator[Order, Receipt]("order.place")
	Charge = reprise.NewActivity[Order, Receipt]("card.charge")
	Refund = reprise.NewActivity[Order, reprise.None]("card.refund")
	Ship   = reprise.NewActivity[Order, reprise.None]("parcel.ship")

	ErrDeclined = reprise.NewError("declined", "the bank declined the payment")
)

// Buy can be repeated with the same number. To try a failed order again, use a new one.
func Buy(ctx context.Context, c *client.Client, number reprise.InstanceID, order Order) (Receipt, error) {
	return client.Execute(ctx, c, Place, order, client.StartOnce(number)) // 1
}

func place(o *reprise.Orchestration, order Order) (receipt Receipt, err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err) // calls Refund if place fails
	if receipt, err = reprise.Step(o, &saga, Charge, Refund, order).Await(o); err != nil {
		return receipt, err
	}
	_, err = Ship.Call(o, order)
	return receipt, err
}

// Bank charges a key once. It ignores a repeated charge, and refuses one after a refund.
type Bank interface {
	Charge(ctx context.Context, key string, cents int) error // ErrDeclined: nothing was charged
	Refund(ctx context.Context, key string) error
}

type payments struct{ bank Bank }

func (p payments) charge(ctx context.Context, order Order) (Receipt, error) {
	key := reprise.Attempt(ctx).Key // 2
	return Receipt{"payment " + key}, p.bank.Charge(ctx, key, order.Cents)
}

func (p payments) refund(ctx context.Context, _ Order) error {
	return p.bank.Refund(ctx, reprise.Attempt(ctx).StepKey)
}

func Register(r *reprise.Registry, bank Bank) {
	p := payments{bank}
	reprise.Bind(r, Place, place)
	reprise.Bind(r, Charge, p.charge)
	reprise.Bind(r, Refund, reprise.NoOutput(p.refund))
}

//go:build long

package temporal

import (
	"context"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

type Order struct {
	Item  string
	Cents int
}

var (
	Place  = reprise.NewOrchestrator[Order, string]("order.place")
	Charge = reprise.NewActivity[Order, string]("card.charge", reprise.Retry(5, time.Second))
	Refund = reprise.NewActivity[Order, reprise.None]("card.refund")
	Ship   = reprise.NewActivity[Order, reprise.None]("parcel.ship")

	ErrDeclined = reprise.NewError("declined", "the payment was declined")
)

func Registry() *reprise.Registry {
	r := reprise.NewRegistry( // Temporal's defaults
		reprise.WithDefaultRetry(reprise.RetryForever(time.Second)),
		reprise.WithDefaultTimeout(time.Minute),
	)
	reprise.Bind(r, Place, place)
	reprise.Bind(r, Charge, func(ctx context.Context, order Order) (string, error) {
		if order.Cents > 5000_00 {
			return "", reprise.NonRetryable(ErrDeclined) // errors.Is finds it in callers
		}
		return "receipt " + reprise.Attempt(ctx).Key, nil // all attempts have this key
	})
	return r // bind the other functions likewise
}

func place(o *reprise.Orchestration, order Order) (receipt string, err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err) // refunds after a failure or a cancellation
	if receipt, err = reprise.Step(o, &saga, Charge, Refund, order).Await(o); err != nil {
		return "", err
	}
	_, err = Ship.Call(o, order)
	return receipt, err
}

func Buy(ctx context.Context, c *client.Client, id reprise.InstanceID, order Order) (string, error) {
	return client.Execute(ctx, c, Place, order, client.StartOnce(id))
}

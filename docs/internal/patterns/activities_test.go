//go:build long

package patterns

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/docs/internal/patterns/shop"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

// bank is a [shop.Bank].
type bank struct{ *exploretest.Trial }

func (b bank) Charge(ctx context.Context, key string, _ int) error {
	if b.Count("card.refund "+key) > 0 {
		return shop.ErrDeclined
	}
	return b.Do(ctx, "charge "+key, "card.charge "+key)
}

func (b bank) Refund(ctx context.Context, key string) error {
	return b.Do(ctx, "refund "+key, "card.refund "+key)
}

func TestDoNotChargeTwice(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		shop.Register(x.Registry, bank{x})
		exploretest.Effect(x, shop.Ship, none{})
		x.Start()
		for range 2 {
			_, err := shop.Buy(x.Context(), x.Client, "o1", shop.Order(lamp))
			paid(x, x.OK(err))
			shipped(x, err == nil)
			if err != nil && x.Count("parcel.ship") > 0 && !strings.Contains(err.Error(), "parcel.ship") {
				x.Errorf("the error does not name the parcel: %v", err)
			}
		}
	})
}

func TestActivity(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		registry, charge := x.Registry, func(ctx context.Context, _ Order) (Receipt, error) {
			return Receipt{}, x.Do(ctx, reprise.Attempt(ctx).Key, "card.charge")
		}
		reprise.Bind(registry, Charge, charge)
		_, ok := exploretest.Execute(x, exploretest.Program(x, func(o *reprise.Orchestration, order Order) (Receipt, error) {
			receipt, err := Charge.Call(o, order)
			return receipt, err
		}), lamp)
		paid(x, ok)
	})
}

type trialKey struct{}

// save writes a row, whose key is the item.
func save(ctx context.Context, order Order) error {
	return ctx.Value(trialKey{}).(*exploretest.Trial).Do(ctx, order.Item, order.Item)
}

// calling binds an activity, and returns an orchestrator that calls it.
func calling[In any](x *exploretest.Trial, fn func(context.Context, In) error) reprise.Orchestrator[In, none] {
	a := reprise.NewActivity[In, none]("work", reprise.Retry(5, time.Second))
	reprise.Bind(x.Registry, a, reprise.NoOutput(fn))
	return exploretest.Program(x, func(o *reprise.Orchestration, in In) (none, error) { return a.Call(o, in) })
}

func importOrders(ctx context.Context, orders []Order) error {
	done, err := reprise.Progress[int](ctx) // saved by an earlier attempt; 0 at first
	if err != nil {
		return err
	}
	for ; done < len(orders); done++ {
		if err := save(ctx, orders[done]); err != nil { // writes to your database
			return err
		}
		if err := reprise.Heartbeat(ctx, done+1); err != nil {
			return err // the attempt is no longer wanted
		}
	}
	return nil
}

func TestHeartbeats(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		_, ok := exploretest.Execute(x, calling(x, func(ctx context.Context, orders []Order) error {
			return importOrders(context.WithValue(ctx, trialKey{}, x), orders)
		}), []Order{{Item: "a"}, {Item: "b"}, {Item: "c"}})
		x.Sequence(ok, "a", "b", "c")
	})
}

func TestStartWithoutAwait(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		Send, customer := reprise.NewActivity[string, none]("send"), "ada"
		exploretest.Effect(x, Send, none{})
		exploretest.Execute(x, exploretest.Program(x, func(o *reprise.Orchestration, mail string) (none, error) {
			Send.Start(o, mail, reprise.Priority(1), reprise.FairnessKey(customer))
			return none{}, nil
		}), "hello")
		x.Sequence(!x.Disturbed(), "send hello")
	})
}

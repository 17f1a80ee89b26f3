//go:build long

package patterns

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

func chargeAndShip(o *reprise.Orchestration, order Order) (receipt Receipt, err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err) // err is the named result of the orchestrator
	receipt, err = reprise.Step(o, &saga, Charge, Refund, order).Await(o)
	if err == nil {
		_, err = Ship.Call(o, order)
	}
	return receipt, err
}

func TestSaga(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		_, ok := exploretest.Execute(x, program(x, chargeAndShip), lamp)
		paid(x, ok)
		shipped(x, ok)
	})
}

var Book, Unbook = reprise.NewActivity[string, none]("book"), reprise.NewActivity[string, none]("unbook")

func bookRoom(o *reprise.Orchestration, _ none) (hotel string, err error) {
	var saga reprise.Saga
	defer saga.Compensate(o, &err)
	first := reprise.Step(o, &saga, Book, Unbook, "Ritz")
	if _, err = reprise.WithTimeout(o, time.Minute, first); err == nil {
		return "Ritz", nil
	}
	if err := saga.Undo(o, first); err != nil {
		return "", err
	}
	_, err = reprise.Step(o, &saga, Book, Unbook, "Savoy").Await(o)
	return "Savoy", err
}

func TestTryAnotherStep(t *testing.T) {
	for _, slow := range []string{"", "Ritz"} {
		exploretest.Run(t, func(x *exploretest.Trial) {
			exploretest.Effect(x, Unbook, none{})
			reprise.Bind(x.Registry, Book, reprise.NoOutput(func(ctx context.Context, hotel string) error {
				err := x.Do(ctx, reprise.Attempt(ctx).Key, "book "+hotel)
				if hotel == slow {
					select {
					case <-ctx.Done():
					case <-time.After(10 * time.Minute):
					}
				}
				return errors.Join(err, ctx.Err())
			}))
			booked, ok := exploretest.Execute(x, exploretest.Program(x, bookRoom), none{})
			for _, hotel := range []string{"Ritz", "Savoy"} {
				x.Settled(ok && hotel == booked, "book", "book "+hotel, "unbook "+hotel)
			}
		})
	}
}

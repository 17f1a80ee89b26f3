package reprise_test

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// An entity is durable state with an address. Its operations run one at a time.
func ExampleEntity() {
	counter := reprise.NewEntity[int]("counter")
	add := reprise.NewOperation[int, int](counter, "add")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, add, func(_ *reprise.EntityContext, count *int, n int) (int, error) {
		*count += n
		return *count, nil
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	visits := counter.Key("visits")
	must(client.Signal(ctx, c, visits, add, 2)) // a signal does not wait for the result
	fmt.Println(client.CallEntity(ctx, c, visits, add, 3))
	// Output: 5 <nil>
}

// Change two entities while no other caller can use them.
func ExampleCritical() {
	errNoMoney := reprise.NewError("account.no_money", "not enough money")
	account := reprise.NewEntity[int]("account")
	add := reprise.NewOperation[int, int](account, "add")
	transfer := reprise.NewOrchestrator[int, int]("transfer")
	ann, bob := account.Key("ann"), account.Key("bob")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, add, func(_ *reprise.EntityContext, balance *int, amount int) (int, error) {
		if *balance+amount < 0 {
			return 0, errNoMoney
		}
		*balance += amount
		return *balance, nil
	})
	reprise.Bind(registry, transfer, func(o *reprise.Orchestration, amount int) (balance int, err error) {
		err = reprise.Critical(o, reprise.Lock(ann, bob), func(s *reprise.Section) (err error) {
			var saga reprise.Saga // a section that fails is not rolled back
			defer saga.Compensate(o, &err)
			if _, err := reprise.Do(s, ann, add, -amount); err != nil {
				return err
			}
			saga.OnFailure(o, "the withdrawal", func(*reprise.Orchestration) error {
				_, err := reprise.Do(s, ann, add, amount)
				return err
			})
			balance, err = reprise.Do(s, bob, add, amount)
			return err
		})
		return balance, err
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.CallEntity(ctx, c, ann, add, 100)
	must(err)
	fmt.Println(client.Execute(ctx, c, transfer, 30))
	_, err = client.Execute(ctx, c, transfer, 300)
	fmt.Println(errors.Is(err, errNoMoney))
	// Output:
	// 30 <nil>
	// true
}

package reprise_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

// An order reserves an item, and then charges for it.
func Example() {
	// Declarations give durable names and types to the code. Clients share them.
	var (
		reserve = reprise.NewActivity[string, int]("stock.reserve")
		charge  = reprise.NewActivity[int, string]("card.charge")
		fulfil  = reprise.NewOrchestrator[string, string]("order.fulfil")
	)

	registry := reprise.NewRegistry()
	reprise.Bind(registry, fulfil, func(o *reprise.Orchestration, item string) (string, error) {
		price, err := reserve.Call(o, item)
		if err != nil {
			return "", err
		}
		return charge.Call(o, price)
	})
	reprise.Bind(registry, reserve, func(_ context.Context, item string) (int, error) { return 40, nil })
	reprise.Bind(registry, charge, func(_ context.Context, price int) (string, error) { return fmt.Sprint("paid ", price), nil })

	// This node keeps its data in memory. A real one has a Name and a DataDir instead of Dev.
	ctx := context.Background()
	node, err := embedded.Start(ctx, cluster.Config{Dev: true, APIAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}, registry)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(client.Execute(ctx, node.Client(), fulfil, "lamp", client.StartOnce("order-42")))
	if err := node.Stop(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: paid 40 <nil>
}

// An activity can run more than once. Its key lets the bank charge only once.
func ExampleAttempt() {
	charge := reprise.NewActivity[int, reprise.None]("card.charge", reprise.Retry(3, time.Millisecond))
	pay := reprise.NewOrchestrator[int, reprise.None]("pay")
	charged := map[string]int{} // the bank's record, by idempotency key

	registry := reprise.NewRegistry()
	reprise.Bind(registry, charge, reprise.NoOutput(func(ctx context.Context, amount int) error {
		attempt := reprise.Attempt(ctx)
		fmt.Println("attempt", attempt.Number)
		charged[attempt.Key] = amount
		if attempt.Number == 1 {
			return fmt.Errorf("the bank's answer was lost: %w", reprise.ErrOutcomeUnknown)
		}
		return nil
	}))
	reprise.Bind(registry, pay, func(o *reprise.Orchestration, amount int) (reprise.None, error) { return charge.Call(o, amount) })

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.Execute(ctx, c, pay, 40)
	fmt.Println(len(charged), "charge", err)
	// Output:
	// attempt 1
	// attempt 2
	// 1 charge <nil>
}

// A long activity saves its progress, so that a retry continues where the failed attempt stopped.
func ExampleHeartbeat() {
	importRows := reprise.NewActivity[[]string, int]("rows.import", reprise.Retry(3, time.Millisecond))
	load := reprise.NewOrchestrator[[]string, int]("load")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, importRows, func(ctx context.Context, rows []string) (int, error) {
		done, err := reprise.Progress[int](ctx)
		if err != nil {
			return 0, err
		}
		for done < len(rows) {
			if done == 2 && reprise.Attempt(ctx).Number == 1 {
				return 0, errors.New("the database restarts")
			}
			fmt.Println("attempt", reprise.Attempt(ctx).Number, "imports", rows[done])
			done++
			if err := reprise.Heartbeat(ctx, done); err != nil {
				return 0, err
			}
		}
		return done, nil
	})
	reprise.Bind(registry, load, func(o *reprise.Orchestration, rows []string) (int, error) { return importRows.Call(o, rows) })

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, load, []string{"a", "b", "c"}))
	// Output:
	// attempt 1 imports a
	// attempt 1 imports b
	// attempt 2 imports c
	// 3 <nil>
}

// A sleep survives restarts, and may last for months.
func ExampleOrchestration_Sleep() {
	remind := reprise.NewOrchestrator[time.Duration, bool]("remind")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, remind, func(o *reprise.Orchestration, wait time.Duration) (bool, error) {
		due := o.Now().Add(wait) // not time.Now, which would differ in a replay
		err := o.Sleep(wait)
		return !o.Now().Before(due), err
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, remind, 10*time.Millisecond))
	// Output: true <nil>
}

// An orchestrator calls another one as a child, which has its own ID and history.
func ExampleOrchestrator_Call() {
	ship := reprise.NewOrchestrator[string, string]("parcel.ship")
	order := reprise.NewOrchestrator[string, string]("order")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, ship, func(o *reprise.Orchestration, item string) (string, error) {
		return fmt.Sprint(o.InstanceID(), " ships the ", item), nil
	})
	reprise.Bind(registry, order, func(o *reprise.Orchestration, item string) (string, error) {
		return ship.Call(o, item, reprise.ChildID(o.InstanceID()+"-parcel"))
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, order, "lamp", client.StartOnce("order-42")))
	// Output: order-42-parcel ships the lamp <nil>
}

// A loop that runs for a long time begins each round with an empty history.
func ExampleOrchestrator_ContinueAsNew() {
	ready := reprise.NewActivity[int, bool]("export.ready", reprise.NoEffect())
	poll := reprise.NewOrchestrator[int, int]("export.poll")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, ready, func(_ context.Context, round int) (bool, error) { return round == 3, nil })
	reprise.Bind(registry, poll, func(o *reprise.Orchestration, round int) (int, error) {
		if done, err := ready.Call(o, round); done || err != nil {
			return round, err
		}
		if err := o.Sleep(time.Millisecond); err != nil {
			return 0, err
		}
		return 0, poll.ContinueAsNew(o, round+1)
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, poll, 1))
	// Output: 3 <nil>
}

// A new release adds a step. Runs that have passed this point with the old code go on without it.
func ExampleOrchestration_Patched() {
	check := reprise.NewActivity[string, reprise.None]("fraud.check")
	order := reprise.NewOrchestrator[string, reprise.None]("order")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, check, say("check"))
	reprise.Bind(registry, order, reprise.NoOutput(func(o *reprise.Orchestration, customer string) error {
		if o.Patched("fraud-check") {
			if _, err := check.Call(o, customer); err != nil {
				return err
			}
		}
		return nil
	}))

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, order, "ann"))
	// Output:
	// check ann
	// {} <nil>
}

// startNode runs a registry on a node in memory, as the first example does.
func startNode(registry *reprise.Registry) (ctx context.Context, c *client.Client, stop func()) {
	ctx = context.Background()
	node, err := embedded.Start(ctx, cluster.Config{Dev: true, APIAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}, registry)
	must(err)
	return ctx, node.Client(), func() { must(node.Stop(ctx)) }
}

// say returns an activity that prints a text and its input.
func say(text string) func(context.Context, string) (reprise.None, error) {
	return func(_ context.Context, input string) (reprise.None, error) {
		_, err := fmt.Println(text, input)
		return reprise.None{}, err
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

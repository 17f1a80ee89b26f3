package reprise_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// Try an activity up to five times, with growing pauses.
func ExampleRetry() {
	fetch := reprise.NewActivity[string, string]("page.fetch", reprise.Retry(5, time.Millisecond), reprise.Timeout(time.Minute))
	read := reprise.NewOrchestrator[string, string]("read")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, fetch, func(ctx context.Context, page string) (string, error) {
		attempt := reprise.Attempt(ctx).Number
		if attempt < 3 {
			return "", errors.New("503 Service Unavailable")
		}
		return fmt.Sprint("got ", page, " in attempt ", attempt), nil
	})
	reprise.Bind(registry, read, func(o *reprise.Orchestration, page string) (string, error) { return fetch.Call(o, page) })

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, read, "/news"))
	// Output: got /news in attempt 3 <nil>
}

// An error with a code keeps its identity from the activity to the client.
func ExampleNewError() {
	errSoldOut := reprise.NewError("stock.sold_out", "sold out")
	reserve := reprise.NewActivity[string, int]("stock.reserve")
	order := reprise.NewOrchestrator[string, int]("order")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, reserve, func(_ context.Context, item string) (int, error) {
		return 0, reprise.NonRetryable(fmt.Errorf("%s: %w", item, errSoldOut))
	})
	reprise.Bind(registry, order, func(o *reprise.Orchestration, item string) (int, error) { return reserve.Call(o, item) })

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.Execute(ctx, c, order, "lamp")
	fmt.Println(errors.Is(err, errSoldOut))
	// Output: true
}

// Undo the first step if the second one fails.
func ExampleSaga() {
	errNoRoom := reprise.NewError("hotel.no_room", "no room")
	bookFlight := reprise.NewActivity[string, reprise.None]("flight.book")
	cancelFlight := reprise.NewActivity[string, reprise.None]("flight.cancel")
	bookHotel := reprise.NewActivity[string, reprise.None]("hotel.book")
	cancelHotel := reprise.NewActivity[string, reprise.None]("hotel.cancel")
	travel := reprise.NewOrchestrator[string, reprise.None]("travel")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, bookFlight, say("book a flight to"))
	reprise.Bind(registry, cancelFlight, say("cancel the flight to"))
	reprise.Bind(registry, bookHotel, reprise.NoOutput(func(context.Context, string) error { return reprise.NonRetryable(errNoRoom) }))
	reprise.Bind(registry, cancelHotel, say("cancel the hotel in"))
	reprise.Bind(registry, travel, reprise.NoOutput(func(o *reprise.Orchestration, city string) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, bookFlight, cancelFlight, city).Await(o); err != nil {
			return err
		}
		_, err = reprise.Step(o, &saga, bookHotel, cancelHotel, city).Await(o)
		return err
	}))

	ctx, c, stop := startNode(registry)
	defer stop()
	_, err := client.Execute(ctx, c, travel, "Lisbon")
	fmt.Println(errors.Is(err, errNoRoom))
	// Output:
	// book a flight to Lisbon
	// cancel the flight to Lisbon
	// true
}

// A cancellation ends the wait. The cleanup runs in a scope that the cancellation does not reach.
func ExampleOrchestration_Shielded() {
	notify := reprise.NewActivity[string, reprise.None]("customer.notify")
	trial := reprise.NewOrchestrator[string, reprise.None]("trial")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, notify, say("the trial has ended for"))
	reprise.Bind(registry, trial, reprise.NoOutput(func(o *reprise.Orchestration, customer string) error {
		canceled := o.Sleep(30 * 24 * time.Hour)
		return errors.Join(canceled, o.Shielded(func(o *reprise.Orchestration) error {
			_, err := notify.Call(o, customer)
			return err
		}))
	}))

	ctx, c, stop := startNode(registry)
	defer stop()
	run, err := client.Run(ctx, c, trial, "ann")
	must(err)
	_, err = c.WaitStart(ctx, run.ID())
	must(err)
	must(run.Cancel(ctx))
	_, err = run.Result(ctx)
	fmt.Println(errors.Is(err, reprise.ErrCanceled))
	// Output:
	// the trial has ended for ann
	// true
}

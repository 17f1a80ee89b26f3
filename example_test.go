package reprise_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// Clients, orchestrators and nodes share these declarations.
type (
	Order   struct{ Items []string }
	Receipt struct{ Paid int }
)

var (
	Reserve = reprise.NewActivity[string, int]("stock.reserve", reprise.Retry(5, time.Second))
	Charge  = reprise.NewActivity[int, Receipt]("card.charge", reprise.Timeout(time.Minute))
	Fulfil  = reprise.NewOrchestrator[Order, Receipt]("order.fulfil")

	ErrSoldOut = reprise.NewError("stock.sold_out", "sold out")
)

// fulfil reserves all items at the same time, and charges for them.
func fulfil(o *reprise.Orchestration, in Order) (Receipt, error) {
	var prices []reprise.Future[int]
	for _, item := range in.Items {
		prices = append(prices, Reserve.Start(o, item))
	}
	total := 0
	for i, price := range reprise.AsCompleted(o, prices...) {
		if price.Err != nil {
			return Receipt{}, fmt.Errorf("%s: %w", in.Items[i], price.Err) // this cancels the others
		}
		total += price.Value
	}
	return Charge.Call(o, total)
}

func Example() {
	registry := reprise.NewRegistry()
	reprise.Bind(registry, Fulfil, fulfil)
	reprise.Bind(registry, Reserve, func(_ context.Context, item string) (int, error) {
		if item == "moon" {
			return 0, reprise.NonRetryable(ErrSoldOut)
		}
		return len(item), nil
	})
	reprise.Bind(registry, Charge, func(ctx context.Context, total int) (Receipt, error) {
		_ = reprise.Attempt(ctx).Key // pass it to the payment service, which then charges only once
		return Receipt{Paid: total}, nil
	})

	fmt.Println(execute(registry, Fulfil.Name(), `{"Items": ["lamp", "chair"]}`))
	_, err := execute(registry, Fulfil.Name(), `{"Items": ["lamp", "moon"]}`)
	fmt.Println(err, errors.Is(err, ErrSoldOut))
	// Output:
	// {"Paid":9} <nil>
	// moon: sold out true
}

// Wait for an event, but not forever.
func ExampleSelect() {
	approved := reprise.NewEvent[string]("approved")
	publish := reprise.NewOrchestrator[string, string]("publish")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, publish, func(o *reprise.Orchestration, article string) (string, error) {
		approval, deadline := approved.Receive(o), o.Timer(72*time.Hour)
		if reprise.Select(o, approval, deadline) == 1 {
			return article + " was not approved in time", nil
		}
		by, err := approval.Await(o)
		return article + " was approved by " + by, err
	})

	fmt.Println(execute(registry, publish.Name(), `"news"`))
	// Output: "news was not approved in time" <nil>
}

// Limit the time for one activity.
func ExampleWithTimeout() {
	quote := reprise.NewActivity[string, int]("quote")
	buy := reprise.NewOrchestrator[string, int]("buy")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, quote, func(_ context.Context, item string) (int, error) { return len(item), nil })
	reprise.Bind(registry, buy, func(o *reprise.Orchestration, item string) (int, error) {
		price, err := reprise.WithTimeout(o, time.Minute, quote.Start(o, item))
		if errors.Is(err, reprise.ErrTimeout) {
			return 0, nil // continue without a quote
		}
		return price, err
	})

	fmt.Println(execute(registry, buy.Name(), `"lamp"`))
	// Output: 4 <nil>
}

// Undo the first step if the second one fails.
func ExampleSaga() {
	bookFlight := reprise.NewActivity[string, reprise.None]("flight.book")
	cancelFlight := reprise.NewActivity[string, reprise.None]("flight.cancel")
	bookHotel := reprise.NewActivity[string, reprise.None]("hotel.book")
	cancelHotel := reprise.NewActivity[string, reprise.None]("hotel.cancel")
	travel := reprise.NewOrchestrator[string, reprise.None]("travel")

	registry := reprise.NewRegistry()
	say := func(text string) func(context.Context, string) error {
		return func(_ context.Context, city string) error { fmt.Println(text, city); return nil }
	}
	reprise.Bind(registry, bookFlight, reprise.NoOutput(say("book a flight to")))
	reprise.Bind(registry, cancelFlight, reprise.NoOutput(say("cancel the flight to")))
	reprise.Bind(registry, cancelHotel, reprise.NoOutput(say("cancel the hotel in")))
	reprise.Bind(registry, bookHotel, reprise.NoOutput(func(context.Context, string) error { return errors.New("no room") }))
	reprise.Bind(registry, travel, reprise.NoOutput(func(o *reprise.Orchestration, city string) (err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if _, err := reprise.Step(o, &saga, bookFlight, cancelFlight, city).Await(o); err != nil {
			return err
		}
		_, err = reprise.Step(o, &saga, bookHotel, cancelHotel, city).Await(o)
		return err
	}))

	_, err := execute(registry, travel.Name(), `"Lisbon"`)
	fmt.Println(err)
	// Output:
	// book a flight to Lisbon
	// cancel the flight to Lisbon
	// no room
}

// Run several steps for each item, all items at the same time.
func ExampleWaitGroup() {
	resize := reprise.NewActivity[string, string]("image.resize")
	upload := reprise.NewActivity[string, int]("image.upload")
	album := reprise.NewOrchestrator[[]string, int]("album")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, resize, func(_ context.Context, image string) (string, error) { return "small " + image, nil })
	reprise.Bind(registry, upload, func(_ context.Context, image string) (int, error) { return len(image), nil })
	reprise.Bind(registry, album, func(o *reprise.Orchestration, images []string) (int, error) {
		var group reprise.WaitGroup
		total, failed := 0, 0 // coroutines need no locks
		for _, image := range images {
			group.Go(o, func(o *reprise.Orchestration) {
				small, err := resize.Call(o, image)
				if err == nil {
					var size int
					size, err = upload.Call(o, small)
					total += size
				}
				if err != nil {
					failed++
				}
			})
		}
		if err := group.Wait(o); err != nil {
			return 0, err
		}
		if failed > 0 {
			return 0, fmt.Errorf("%d images failed", failed)
		}
		return total, nil
	})

	fmt.Println(execute(registry, album.Name(), `["cat", "dog"]`))
	// Output: 18 <nil>
}

// Change two entities while no other caller can use them.
func ExampleCritical() {
	account := reprise.NewEntity[int]("account")
	add := reprise.NewOperation[int, int](account, "add")
	pay := reprise.NewOrchestrator[int, int]("pay")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, add, func(_ *reprise.EntityContext, balance *int, amount int) (int, error) {
		if *balance+amount < 0 {
			return *balance, errors.New("not enough money")
		}
		*balance += amount
		return *balance, nil
	})
	reprise.Bind(registry, pay, func(o *reprise.Orchestration, amount int) (paid int, err error) {
		ann, bob := account.Key("ann"), account.Key("bob")
		if _, err := add.Call(o, ann, 100); err != nil {
			return 0, err
		}
		err = reprise.Critical(o, reprise.Lock(ann, bob), func(s *reprise.Section) error {
			if _, err := reprise.Do(s, ann, add, -amount); err != nil {
				return err
			}
			paid, err = reprise.Do(s, bob, add, amount)
			return err
		})
		return paid, err
	})

	fmt.Println(execute(registry, pay.Name(), "30"))
	_, err := execute(registry, pay.Name(), "300")
	fmt.Println(err)
	// Output:
	// 30 <nil>
	// not enough money
}

// Restart with an empty history after each round.
func ExampleOrchestrator_ContinueAsNew() {
	work := reprise.NewActivity[int, int]("work")
	poll := reprise.NewOrchestrator[int, string]("poll")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, work, func(_ context.Context, round int) (int, error) { return round + 1, nil })
	reprise.Bind(registry, poll, func(o *reprise.Orchestration, round int) (string, error) {
		next, err := work.Call(o, round)
		if err != nil || next == 3 {
			return fmt.Sprintf("%d rounds", next), err
		}
		if err := o.Sleep(time.Hour); err != nil {
			return "", err
		}
		return "", poll.ContinueAsNew(o, next)
	})

	fmt.Println(execute(registry, poll.Name(), "0"))
	// Output: "3 rounds" <nil>
}

// execute runs an orchestration in this process and returns its output as JSON. In your own
// tests, use package reprisetest.
func execute(registry *reprise.Registry, name, input string) (string, error) {
	program, err := registry.OrchestratorOf(name, "")
	if err := errors.Join(err, registry.Err()); err != nil {
		return "", err
	}
	x := engine.New(program, engine.Identity{Hub: "default", Instance: "example"})
	defer x.Close()
	states := make(map[history.InstanceID]history.Payload)
	start := &history.ExecutionStarted{Name: name, ExecutionID: "00ff", Input: history.Payload(input)}
	due := []history.Event{{ID: history.NoID, Time: time.Now(), Body: start}}
	for ; len(due) > 0; due = due[1:] {
		slices.SortStableFunc(due, func(a, b history.Event) int { return a.Time.Compare(b.Time) })
		now := due[0].Time
		episode, err := x.Run([]history.Event{{ID: history.NoID, Time: now, Body: history.OrchestratorStarted{}}, due[0]})
		if err != nil {
			return "", err
		}
		if end := episode.Completion(); end != nil && end.Status == history.ContinuedAsNew {
			return execute(registry, name, string(end.Result))
		} else if end != nil {
			return string(end.Result), reprise.ErrorOf(reprise.JSON, end.Failure)
		}
		for _, e := range episode.Decided {
			if timer, ok := e.Body.(*history.TimerCreated); ok {
				due = append(due, history.Event{ID: history.NoID, Time: timer.FireAt, Body: &history.TimerFired{TimerID: e.ID, FireAt: timer.FireAt}})
			} else if outcome := perform(registry, states, e); outcome != nil {
				due = append(due, history.Event{ID: history.NoID, Time: now, Body: outcome})
			}
		}
	}
	return "", errors.New("the orchestration waits for something that never comes")
}

// perform runs an activity or an operation once, or grants a lock. It returns nil for other decisions.
func perform(registry *reprise.Registry, states map[history.InstanceID]history.Payload, e history.Event) history.Body {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		activity, _ := registry.Activity(b.Name)
		result, failure := activity(reprise.ContextWithAttempt(context.Background(), reprise.AttemptInfo{Number: 1}), b.Input)
		if failure != nil {
			return &history.TaskFailed{TaskID: e.ID, Failure: failure}
		}
		return &history.TaskCompleted{TaskID: e.ID, Result: result}
	case *history.EntityOperationCalled:
		name, _ := b.Target.Entity()
		code, _ := registry.Entity(name)
		run := code.Begin(reprise.EntityInfo{Entity: b.Target}, states[b.Target])
		run.Do(b.Operation, history.Trace{}, b.Input)
		batch := run.Batch()
		if states[b.Target] = batch.State; batch.Results[0].Failure != nil {
			return &history.EntityOperationFailed{TaskID: e.ID, Failure: batch.Results[0].Failure}
		}
		return &history.EntityOperationCompleted{TaskID: e.ID, Result: batch.Results[0].Result}
	case *history.EntityLockRequested:
		return &history.EntityLockGranted{TaskID: e.ID}
	}
	return nil
}

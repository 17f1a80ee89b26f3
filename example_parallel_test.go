package reprise_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// Start does not wait, so both activities run at the same time.
func ExampleAll() {
	count := reprise.NewActivity[string, int]("letters.count")
	measure := reprise.NewOrchestrator[[2]string, []int]("measure")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, count, func(_ context.Context, word string) (int, error) { return len(word), nil })
	reprise.Bind(registry, measure, func(o *reprise.Orchestration, words [2]string) ([]int, error) {
		return reprise.All(o, count.Start(o, words[0]), count.Start(o, words[1]))
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, measure, [2]string{"lamp", "chair"}))
	// Output: [4 5] <nil>
}

// Run an activity for each item, at most two at a time.
func ExampleMap() {
	count := reprise.NewActivity[string, int]("letters.count")
	measure := reprise.NewOrchestrator[[]string, []int]("measure")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, count, func(_ context.Context, word string) (int, error) { return len(word), nil })
	reprise.Bind(registry, measure, func(o *reprise.Orchestration, words []string) ([]int, error) {
		return reprise.Map(o, words, reprise.Limit(2), func(o *reprise.Orchestration, word string) reprise.Future[int] {
			return count.Start(o, word)
		})
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, measure, []string{"bed", "lamp", "chair"}))
	// Output: [3 4 5] <nil>
}

// Run several steps for each item, all items at the same time.
func ExampleWaitGroup() {
	resize := reprise.NewActivity[string, string]("image.resize")
	upload := reprise.NewActivity[string, string]("image.upload")
	album := reprise.NewOrchestrator[[]string, []string]("album")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, resize, func(_ context.Context, image string) (string, error) { return "small-" + image, nil })
	reprise.Bind(registry, upload, func(_ context.Context, image string) (string, error) { return "/images/" + image, nil })
	reprise.Bind(registry, album, func(o *reprise.Orchestration, images []string) ([]string, error) {
		var group reprise.WaitGroup
		links, errs := make([]string, len(images)), make([]error, len(images))
		for i, image := range images {
			group.Go(o, func(o *reprise.Orchestration) {
				small, err := resize.Call(o, image)
				if err == nil {
					links[i], err = upload.Call(o, small)
				}
				errs[i] = err
			})
		}
		if err := group.Wait(o); err != nil {
			return nil, err
		}
		return links, errors.Join(errs...)
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, album, []string{"cat", "dog"}))
	// Output: [/images/small-cat /images/small-dog] <nil>
}

// Wait for an approval, but not forever. Here nobody sends one.
func ExampleRace() {
	approved := reprise.NewEvent[string]("approved")
	publish := reprise.NewOrchestrator[time.Duration, string]("publish")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, publish, func(o *reprise.Orchestration, patience time.Duration) (string, error) {
		approval := approved.Receive(o)
		first, err := reprise.Race(o, approval, o.Timer(patience))
		if err != nil {
			return "", err // the run was canceled
		}
		if first == 1 {
			return "not approved in time", nil
		}
		by, err := approval.Await(o)
		return "approved by " + by, err
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, publish, 10*time.Millisecond))
	// Output: not approved in time <nil>
}

// Give a part of the code a deadline, and fall back when it passes.
func ExampleOrchestration_Within() {
	quote := reprise.NewActivity[string, int]("price.quote", reprise.NoEffect())
	price := reprise.NewOrchestrator[string, int]("price")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, quote, func(ctx context.Context, item string) (int, error) {
		<-ctx.Done() // the supplier never answers
		return 0, ctx.Err()
	})
	reprise.Bind(registry, price, func(o *reprise.Orchestration, item string) (amount int, err error) {
		err = o.Within(10*time.Millisecond, func(o *reprise.Orchestration) (err error) {
			amount, err = quote.Call(o, item)
			return err
		})
		if errors.Is(err, reprise.ErrTimeout) {
			return 50, nil // the list price
		}
		return amount, err
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	fmt.Println(client.Execute(ctx, c, price, "lamp"))
	// Output: 50 <nil>
}

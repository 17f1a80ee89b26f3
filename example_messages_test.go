package reprise_test

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

// An event is a message without a reply. It is stored until the orchestration takes it.
func ExampleEvent() {
	approved := reprise.NewEvent[string]("approved")
	publish := reprise.NewOrchestrator[string, string]("publish")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, publish, func(o *reprise.Orchestration, article string) (string, error) {
		by, err := approved.Await(o)
		return article + " was approved by " + by, err
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	run, err := client.Run(ctx, c, publish, "the news")
	must(err)
	must(client.Raise(ctx, c, run.ID(), approved, "ann"))
	fmt.Println(run.Result(ctx))
	// Output: the news was approved by ann <nil>
}

// A query reads the variables of an orchestration, and changes nothing.
func ExampleQuery() {
	stage := reprise.NewQuery[reprise.None, string]("stage")
	paid := reprise.NewEvent[int]("paid")
	order := reprise.NewOrchestrator[string, int]("order")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, order, func(o *reprise.Orchestration, item string) (int, error) {
		stage.Handle(o, func(reprise.None) (string, error) { return "the " + item + " is not paid yet", nil })
		return paid.Await(o)
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	run, err := client.Run(ctx, c, order, "lamp")
	must(err)
	fmt.Println(client.Query(ctx, c, run.ID(), stage, reprise.None{}))
	// Output: the lamp is not paid yet <nil>
}

// An update changes an orchestration, and its caller gets a reply. The check refuses bad ones.
func ExampleUpdate() {
	errTooLow := reprise.NewError("bid.too_low", "the bid is too low")
	bid := reprise.NewUpdate[int, string]("bid")
	auction := reprise.NewOrchestrator[int, int]("auction")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, auction, func(o *reprise.Orchestration, enough int) (int, error) {
		highest := 0
		bid.Check(o, func(amount int) error {
			if amount <= highest {
				return errTooLow
			}
			return nil
		})
		bid.Handle(o, func(amount int) (string, error) {
			highest = amount
			return "you lead", nil
		})
		err := o.WaitUntil(func() bool { return highest >= enough })
		return highest, err
	})

	ctx, c, stop := startNode(registry)
	defer stop()
	run, err := client.Run(ctx, c, auction, 100)
	must(err)
	for _, amount := range []int{60, 50, 120} {
		reply, err := client.Update(ctx, c, run.ID(), bid, amount)
		if errors.Is(err, errTooLow) {
			reply, err = "too low", nil
		}
		must(err)
		fmt.Println(amount, reply)
	}
	fmt.Println(run.Result(ctx))
	// Output:
	// 60 you lead
	// 50 too low
	// 120 you lead
	// 120 <nil>
}

// A stream brings the output of an activity to a reader while the activity runs.
func ExampleStream() {
	words := reprise.NewStream[string]("words")
	generate := reprise.NewActivity[string, reprise.None]("model.generate")
	answer := reprise.NewOrchestrator[string, reprise.None]("answer")

	registry := reprise.NewRegistry()
	reprise.Bind(registry, generate, reprise.NoOutput(func(ctx context.Context, text string) error {
		for word := range strings.FieldsSeq(text) {
			if err := words.Write(ctx, word); err != nil {
				return err
			}
		}
		return nil
	}))
	reprise.Bind(registry, answer, func(o *reprise.Orchestration, text string) (reprise.None, error) { return generate.Call(o, text) })

	ctx, c, stop := startNode(registry)
	defer stop()
	run, err := client.Run(ctx, c, answer, "word by word")
	must(err)
	var items []client.Item[string]
	for item, err := range client.Read(ctx, c, run.ID(), words) {
		must(err)
		items = item.Apply(items) // this also removes what a failed attempt has written
	}
	for _, item := range items {
		fmt.Println(item.Value)
	}
	// Output:
	// word
	// by
	// word
}

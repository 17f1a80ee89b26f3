package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

var (
	Fulfil = reprise.NewOrchestrator[string, string]("order.fulfil")
	Charge = reprise.NewActivity[string, string]("card.charge")
)

// fulfil is an orchestrator: it decides which steps run.
func fulfil(o *reprise.Orchestration, item string) (string, error) {
	payment, err := Charge.Call(o, item)
	if err != nil {
		return "", err
	}
	err = o.Sleep(time.Minute) // or 72 hours
	return "Enjoy " + item + ". You paid with " + payment, err
}

// charge is an activity: a step that may do anything. After a crash it may run again, with
// the same key. Give the key to your bank, so that it charges the card once.
func charge(ctx context.Context, item string) (string, error) {
	log.Print("charging for ", item)
	return reprise.Attempt(ctx).Key, nil
}

func main() {
	ctx := context.Background()
	registry := reprise.NewRegistry()
	reprise.Bind(registry, Fulfil, fulfil)
	reprise.Bind(registry, Charge, charge)
	node, err := embedded.Start(ctx, cluster.Config{Name: "n1", DataDir: "data"}, registry)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Stop(ctx)

	// StartOnce: if order-42 has been started before, wait for its result.
	text, err := client.Execute(ctx, node.Client(), Fulfil, "your lamp",
		client.StartOnce("order-42"))
	fmt.Println(text, err)
}

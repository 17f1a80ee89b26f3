// A service with a node in it. It runs one orchestration and prints the result.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

var (
	welcome = reprise.NewOrchestrator[string, string]("welcome")
	greet   = reprise.NewActivity[string, string]("greet")
)

func main() {
	ctx := context.Background()
	registry := reprise.NewRegistry()
	reprise.Bind(registry, welcome, func(o *reprise.Orchestration, city string) (string, error) { return greet.Call(o, city) })
	reprise.Bind(registry, greet, func(_ context.Context, city string) (string, error) { return "Hello " + city, nil })
	node, err := embedded.Start(ctx, cluster.Config{Name: "n1", DataDir: "data", APIAddr: "127.0.0.1:0"}, registry)
	if err != nil {
		log.Fatal(err)
	}
	text, err := client.Execute(ctx, node.Client(), welcome, "Tokyo")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(text)
	if err := node.Stop(ctx); err != nil {
		log.Fatal(err)
	}
}

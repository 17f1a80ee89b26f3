//go:build long

package embedded_test

import (
	"context"
	"log/slog"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
)

func TestActivitiesHaveAClientOfTheirTaskHub(t *testing.T) {
	outer, ask := reprise.NewOrchestrator[string, string]("outer"), reprise.NewActivity[string, string]("ask")
	r := greeter(reprise.WithCodec(upside{reprise.JSON}))
	reprise.Bind(r, outer, func(o *reprise.Orchestration, who string) (string, error) { return ask.Call(o, who) })
	reprise.Bind(r, ask, func(ctx context.Context, who string) (string, error) {
		return client.Execute(ctx, client.From(ctx), greet, who, client.WithID("inner"))
	})
	node, err := embedded.Start(t.Context(), cluster.Config{Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}, r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	shop := node.Client().InTaskHub("shop")
	if got, err := client.Execute(t.Context(), shop, outer, "ada"); got != "hello ada" || err != nil {
		t.Fatalf("%q, %v", got, err)
	}
	if _, err := shop.Status(t.Context(), "inner"); err != nil {
		t.Errorf("the activity has worked in another task hub: %v", err)
	}
}

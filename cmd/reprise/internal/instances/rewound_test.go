package instances

import (
	"context"
	"log/slog"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
)

// A plan reads the whole history.
func TestLooksAtABusyRunShareOnePlan(t *testing.T) {
	r, ctx, began := reprise.NewRegistry(), t.Context(), make(chan bool, 1)
	slow, order := reprise.NewActivity[int, int]("slow"), reprise.NewOrchestrator[int, int]("order")
	reprise.Bind(r, slow, func(context.Context, int) (int, error) { began <- true; <-ctx.Done(); return 0, nil })
	reprise.Bind(r, order, func(o *reprise.Orchestration, _ int) (int, error) { return slow.Call(o, 0) })
	n, err := embedded.Start(ctx, cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	calls := make(map[string]int)
	c, err := client.Dial([]string{n.APIAddr()}, client.WithInterceptor(func(next client.Handler) client.Handler {
		return func(ctx context.Context, call *client.Call) error { calls[call.Operation]++; return next(ctx, call) }
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := client.Run(ctx, c, order, 0, client.WithID("a")); err != nil {
		t.Fatal(err)
	}
	<-began
	o := &observer{c: c, left: maxRewoundLooks, claimed: make(map[history.InstanceID]bool)}
	for range 10 {
		if seen, err := o.look(ctx, "a"); err != nil || seen.Outcome != goesOn || !seen.busy {
			t.Fatalf("saw %+v: %v", seen, err)
		}
	}
	if calls["preview-change"] != 1 {
		t.Errorf("the calls are %v, want one preview", calls)
	}
}

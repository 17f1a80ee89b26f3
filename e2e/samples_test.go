//go:build long

package e2e

import (
	"context"
	"log/slog"
	"sync"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/worker"
)

// A server keeps its samples when a worker of some task hub binds one of their names.
func TestAServerKeepsItsSamples(t *testing.T) {
	dose.ProofOnly(t, "builds the program")
	t.Parallel()
	n := newNode(t, "n1", "--samples")
	n.start(t)
	api, err := client.Dial([]string{n.api}, client.WithTaskHub("team"))
	if err != nil {
		t.Fatal(err)
	}
	registry := reprise.NewRegistry()
	for _, name := range []string{"hello", "own"} {
		reprise.Bind(registry, reprise.NewOrchestrator[int, int](name), func(*reprise.Orchestration, int) (int, error) { return 7, nil })
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := worker.Run(ctx, api, registry, worker.WithLogger(slog.New(slog.DiscardHandler))); err != nil {
			t.Error(err)
		}
	})
	defer func() { stop(); running.Wait(); _ = api.Close() }() // the test is over

	c := n.client()
	c.run(t, "start", "own", "--task-hub", "team", "--input", "0", "--wait").want(t, 0, "7\n") // so the worker has connected
	c.run(t, "start", "hello", "--input", `["Tokyo"]`, "--wait").want(t, 0, `["Hello, Tokyo!"]`+"\n")
}

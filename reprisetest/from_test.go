//go:build long

package reprisetest_test

import (
	"context"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestClientInsideAnActivity(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		said := reprise.NewEvent[string]("said")
		say := reprise.NewActivity[string, reprise.None]("say")
		listen := reprise.NewOrchestrator[string, string]("listen")
		r := reprise.NewRegistry()
		reprise.Bind(r, say, reprise.NoOutput(func(ctx context.Context, word string) error {
			c := client.From(ctx)
			defer c.Close() // must not end the connections of the test or the worker
			return client.Raise(ctx, c, reprise.Attempt(ctx).Instance, said, word)
		}))
		reprise.Bind(r, listen, func(o *reprise.Orchestration, word string) (string, error) {
			if _, err := say.Call(o, word); err != nil {
				return "", err
			}
			return said.Receive(o).Await(o)
		})
		c := start(t, r).Client()
		for _, word := range []string{"one", "two"} {
			if got, err := client.Execute(t.Context(), c, listen, word); err != nil || got != word {
				t.Errorf("heard %q, %v; want %q", got, err, word)
			}
		}
	})
}

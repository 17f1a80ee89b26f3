//go:build long

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

var (
	greetings = reprise.NewStream[string]("e2e.greetings")
	greetLoud = reprise.NewActivity[string, reprise.None]("e2e.greet-aloud")
	greeter   = reprise.NewOrchestrator[string, reprise.None]("e2e.greeter")
)

// bindGreeter binds an orchestrator that publishes its input, or has an activity write it.
func bindGreeter(r *reprise.Registry) {
	reprise.Bind(r, greetLoud, reprise.NoOutput(greetings.Write))
	reprise.Bind(r, greeter, func(o *reprise.Orchestration, how string) (reprise.None, error) {
		if how == "published" {
			return reprise.None{}, greetings.Publish(o, how)
		}
		return greetLoud.Call(o, how)
	})
}

func listStreams(ctx context.Context, api *client.Client) error {
	_, err := api.Streams(ctx, greeterID(0))
	return err
}

func greeterID(i int) history.InstanceID { return history.InstanceID(fmt.Sprint("greeter-", i)) }

func greetingOf(i int) string { return []string{"published", "written"}[i%2] }

// startGreeters starts instances that must wait for the format level of streams, whichever release leads their
// partition. The function that it returns checks that their items were not lost.
func startGreeters(ctx context.Context, t *testing.T, api *client.Client) (check func()) {
	const count = 16 // in several partitions
	for i := range count {
		if _, err := client.Run(ctx, api, greeter, greetingOf(i), client.WithID(greeterID(i))); err != nil {
			t.Fatal(err)
		}
	}
	return func() {
		for i := range count {
			var got []string
			for item, err := range client.Read(ctx, api, greeterID(i), greetings, client.FinalOnly()) {
				if err != nil {
					t.Fatalf("read the stream of %s: %v", greeterID(i), err)
				}
				got = append(got, item.Value)
			}
			if !slices.Equal(got, []string{greetingOf(i)}) {
				t.Errorf("the stream of %s has %q", greeterID(i), got)
			}
		}
	}
}

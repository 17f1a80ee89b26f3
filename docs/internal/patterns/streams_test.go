//go:build long

package patterns

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/testing/exploretest"
)

var Tokens = reprise.NewStream[string]("tokens")

var Lines = reprise.NewStream[string]("lines").KeepAtHeartbeats()

// expectItems reads a stream of the instance "run-7" to its end. A run that has not completed may lack the last items.
func expectItems(x *exploretest.Trial, d reprise.Orchestrator[string, none], Tokens reprise.Stream[string], want string) error {
	x.Start()
	ctx, c := x.Context(), x.Client
	h, err := client.Run(ctx, c, d, "a b", client.WithID("run-7"))
	x.Must(err)
	var answer []client.Item[string] // in a caller
	for item, err := range client.Read(ctx, c, "run-7", Tokens) {
		if err != nil {
			return err
		}
		answer = item.Apply(answer) // adds the item, or removes what it retracts
	}
	got := ""
	for _, item := range answer {
		got += item.Value + ";"
	}
	if _, ok := exploretest.End(x, h); ok || !strings.HasPrefix(want, got) {
		x.Equal(got, want)
	}
	return nil
}

func TestStream(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		write := reprise.NewActivity[string, none]("write", reprise.Retry(5, time.Second))
		reprise.Bind(x.Registry, write, func(ctx context.Context, token string) (none, error) {
			err := Tokens.Write(ctx, token)
			return none{}, err
		})
		x.Must(expectItems(x, exploretest.Program(x, func(o *reprise.Orchestration, token string) (none, error) {
			err := Tokens.Publish(o, "searching")
			if err != nil {
				return none{}, err
			}
			return write.Call(o, token)
		}), Tokens, "searching;a b;"))
	})
}

func TestStreamWithHeartbeats(t *testing.T) {
	exploretest.Run(t, func(x *exploretest.Trial) {
		translate := func(page string) string { time.Sleep(2 * time.Second); return strings.ToUpper(page) }
		x.Must(expectItems(x, calling(x, func(ctx context.Context, text string) error {
			pages := strings.Fields(text)
			done, err := reprise.Progress[int](ctx)
			for ; err == nil && done < len(pages); done++ {
				if err = Lines.Write(ctx, translate(pages[done])); err == nil {
					err = reprise.Heartbeat(ctx, done+1) // after the writes that it stands for
				}
			}
			return err
		}), Lines, "A;B;"))
	})
}

//go:build long

package main

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
)

func TestStartWithEventAndMessageIDs(t *testing.T) {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("sum"), func(o *reprise.Orchestration, sum int) (int, error) {
		reprise.NewUpdate[int, int]("add").Handle(o, func(n int) (int, error) { sum += n; return sum, nil })
		for {
			n, err := reprise.NewEvent[int]("add").Await(o)
			if n < 0 {
				return 0, errors.New("it is negative")
			}
			if sum += n; n == 0 {
				return sum, err
			}
		}
	})
	reprise.Bind(r, reprise.NewOperation[int, int](reprise.NewEntity[int]("sum"), "add"), func(_ *reprise.EntityContext, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler),
	}, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"start sum --id s --input 100 --raise add --data 1 --message-id a", 0, "s\n"},
		{"raise s add --data 1 --message-id a", 0, ""},
		{"update s add --data 10 --message-id a", 0, "111"},
		{"update s add --data 10 --message-id a", 0, "111"},
		{"start sum --id s --raise add --data 0 --wait", 0, "111"},
		{"start sum --id s --raise add", cli.ExitRefused, "--replace Completed"},
		{"start sum --id s --raise add --data 0 --input 7 --replace Completed --wait", 0, "7"},
		{"start sum --id f --input 0 --raise add --data=-1 --wait", cli.ExitEnded, "negative"},
		{"start sum --id f --raise add --replace Completed", cli.ExitRefused, "reprise rewind"},
		{"signal @sum@k add --data 1 --message-id a", 0, ""},
		{"signal @sum@k add --data 1 --message-id a", 0, ""},
		{"call @sum@k add --data 0", 0, "1"},
		{"raise s add --message-id=", cli.ExitRefused, "the message ID is empty"},
		{"raise add --name sum --message-id a", cli.ExitUsage, "filters"},
		{"start sum --raise add", cli.ExitUsage, "needs --id"},
		{"start sum --data 1", cli.ExitUsage, "needs --raise"},
		{"start sum --message-id a", cli.ExitUsage, "needs --raise"},
	} {
		got := try(t, "", append(strings.Fields(c.line), "--address", node.APIAddr())...)
		if got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) {
			t.Errorf("%s: got %+v, want %d and %q", c.line, got, c.code, c.want)
		}
	}
	t.Setenv("REPRISE_DATA", "1")
	t.Setenv("REPRISE_MESSAGE_ID", "a")
	if got := try(t, "", "start", "sum", "--address", node.APIAddr()); got.code != 0 {
		t.Errorf("variables for messages disturb a plain start: %+v", got)
	}
}

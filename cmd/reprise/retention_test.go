//go:build long

package main

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
)

// The commands run in order on a real node. Retention purges nothing in the first minute of a leader.
func TestShorterRetentionAsks(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	for _, hub := range []string{"patio", "bar"} {
		exits(t, cli.ExitOK, "start split --input 1 --id t --task-hub "+hub)
		exits(t, cli.ExitOK, "terminate t --task-hub "+hub)
	}
	defer func(before func(any) bool) { cli.IsTerminal = before }(cli.IsTerminal)
	const question, soon = "[y/N]", `"patio", this purges 0 terminated orchestrations now, and 1 more within an hour`
	for _, c := range []struct {
		args, answer string // without an answer, there is no terminal
		code         int
		says, lacks  string
		stays        string
	}{
		{"patio --retain-terminated 10m", "\n", cli.ExitRefused, soon, "bar", "forever"},
		{"patio --retain-terminated 10m", "no\n", cli.ExitRefused, "stay for 10 minutes", "bar", "forever"},
		{"patio --retain-terminated 10m --dry-run", "y\n", cli.ExitOK, soon, question, "forever"},
		{"patio --retain-entities 30d", "n\n", cli.ExitRefused, "idle for 30 days", "bar", "forever"},
		{"patio --retain-entities 30d", "y\n", cli.ExitOK, question, "bar", "forever"},
		{"patio --retain-entities 60d", "n\n", cli.ExitOK, "", question, "forever"},
		{"patio --retain-terminated 30d", "y\n", cli.ExitOK, "stay for 30 days", "purges", "30d"},
		{"patio --retain-failed 1m", "y\n", cli.ExitOK, "failed orchestrations stay for 1 minute\n", "purges", "30d"},
		{"patio --retain-terminated 20m", "y\n", cli.ExitOK, question, "bar", "20m0s"},
		{"patio --retain-terminated 30m", "n\n", cli.ExitOK, "stay for 30 minutes", question, "30m0s"},
		{"patio --retain-terminated 25m --yes", "n\n", cli.ExitOK, soon, question, "25m0s"},
		{"patio --retain-terminated 15m", "", cli.ExitRefused, "add --yes", question, "25m0s"},
		{"patio --retain-terminated 15m --yes", "", cli.ExitOK, soon, question, "15m0s"},
		{"--others --retain-terminated 10m", "y\n", cli.ExitOK, `"bar", this purges`, "patio", "15m0s"},
		{"patio --inherit", "n\n", cli.ExitRefused, soon, "bar", "15m0s"},
		{"patio --inherit --yes", "", cli.ExitOK, "terminated orchestrations stay for 10 minutes", question, "10m0s"},
	} {
		cli.IsTerminal = func(any) bool { return c.answer != "" }
		got := try(t, c.answer, strings.Fields("hub set "+c.args)...)
		if got.code != c.code || !strings.Contains(got.stderr, c.says) || strings.Contains(got.stderr, c.lacks) {
			t.Errorf("%s: %+v, want code %d, with %q and without %q", c.args, got, c.code, c.says, c.lacks)
		}
		if shown := exits(t, cli.ExitOK, "hub show patio -o json"); !strings.Contains(shown, `"retainTerminated": "`+c.stays) {
			t.Errorf("%s: want %s, got %s", c.args, c.stays, shown)
		}
	}
	for due := false; !due; time.Sleep(100 * time.Millisecond) { // until it has ended a second ago
		due = strings.Contains(exits(t, cli.ExitOK, "hub set patio --retain-terminated 1s --dry-run"), "purges 1 terminated orchestrations now, and 0 more")
	}
}

func TestDryRunCountsIdleEntities(t *testing.T) {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOperation[int, int](reprise.NewEntity[int]("cart"), "add"), func(_ *reprise.EntityContext, items *int, _ int) (int, error) {
		*items++
		return *items, nil
	})
	n, err := embedded.Start(t.Context(), cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 2, Logger: slog.New(slog.DiscardHandler)}, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Setenv("REPRISE_ADDRESS", n.APIAddr())
	exits(t, cli.ExitOK, "call @cart@a add --data 0 --task-hub shop")
	exits(t, cli.ExitOK, "call @cart@b add --data 0 --task-hub shop")
	time.Sleep(1500 * time.Millisecond) // until both have been idle for the shortest time
	for args, want := range map[string]string{
		"shop --retain-entities 30d":     "0 entities now, and 0 more",
		"--others --retain-entities 30m": "0 entities now, and 2 more",
		"shop --retain-entities 1s":      "2 entities now, and 0 more",
	} {
		if got := exits(t, cli.ExitOK, "hub set --dry-run "+args); !strings.Contains(got, `"shop", this deletes up to `+want) {
			t.Errorf("%s: got %q, want %q", args, got, want)
		}
	}
}

func TestDryRunsKnowStepsToCheck(t *testing.T) {
	r, pay := reprise.NewRegistry(), reprise.NewActivity[int, int]("pay")
	reprise.Bind(r, pay, func(context.Context, int) (int, error) { return 0, reprise.NonRetryable(reprise.ErrOutcomeUnknown) })
	reprise.Bind(r, reprise.NewOrchestrator[int, int]("order"), func(o *reprise.Orchestration, amount int) (_ int, err error) {
		var saga reprise.Saga
		defer saga.Compensate(o, &err)
		if amount == 0 {
			return 0, nil
		} else if amount < 0 {
			return 0, errors.New("there is nothing to check")
		}
		return reprise.Step(o, &saga, pay, pay, amount).Await(o) // the undo fails, too
	})
	n, err := embedded.Start(t.Context(), cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 2, Logger: slog.New(slog.DiscardHandler)}, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Setenv("REPRISE_ADDRESS", n.APIAddr())
	exits(t, cli.ExitOK, "start order --id free --input 0 --wait")
	try(t, "", strings.Fields("start order --id paid --input 42 --wait")...)
	try(t, "", strings.Fields("start order --id refused --input=-1 --wait")...)
	if got := exits(t, cli.ExitOK, "hub set --retain-failed 30m --dry-run"); !strings.Contains(got, "purges 0 failed orchestrations now, and 1 more") {
		t.Errorf("retention keeps one of the two, and the dry run says %q", got)
	}
	try(t, "", strings.Fields("start order --id seen --input 42 --wait")...)
	for _, c := range [][2]string{
		{"2000-01-01T00:00:00Z", "dismissed 0"},
		{"2200-01-01T00:00:00Z", "dismissed 2"},
		{"2200-01-01T00:00:00Z -o json", `"dismissed": 0`},
	} {
		if got := exits(t, cli.ExitOK, "dismiss seen --until "+c[0]); !strings.Contains(got, c[1]) {
			t.Errorf("dismiss until %s: got %q, want %q", c[0], got, c[1])
		}
	}
	for _, args := range []string{"--id-prefix free --dry-run", "--name order --dry-run", "--name order --yes"} {
		got := exits(t, cli.ExitOK, "purge "+args)
		if strings.Contains(got, "1 of the 4 that fit the filters would stay until you dismiss their steps to check") == strings.Contains(args, "free") {
			t.Errorf("%s: got %q", args, got)
		}
	}
	exits(t, cli.ExitOK, "status paid")
}

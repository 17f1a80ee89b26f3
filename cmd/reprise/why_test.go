package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/why"
)

var (
	splitBill = reprise.NewOrchestrator[int, int]("split")
	lookUp    = reprise.NewActivity[int, int]("look-up")
	guests    = reprise.NewEvent[int]("guests")
)

// restaurant returns a program that divides the bill of a table among its guests.
func restaurant(divide func(bill, guests int) int) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, lookUp, func(_ context.Context, table int) (int, error) {
		if table == 13 {
			return 0, reprise.NewError("refused", "no such table")
		}
		return 90, nil
	})
	reprise.Bind(r, splitBill, func(o *reprise.Orchestration, table int) (int, error) {
		n, err := guests.Await(o)
		if err != nil {
			return 0, err
		}
		bill, err := lookUp.Call(o, table)
		if err != nil {
			return 0, err
		}
		return divide(bill, n), nil
	})
	return r
}

func carelessly(bill, guests int) int { return bill / guests }

// openRestaurant starts a real node, and returns its address.
func openRestaurant(t *testing.T) string { return openNode(t, restaurant(carelessly)) }

func openNode(t *testing.T, r *reprise.Registry) string {
	config := cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	n, err := embedded.Start(t.Context(), config, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n.APIAddr()
}

// exits runs a command line that must end with a code, and returns all that it prints.
func exits(t *testing.T, code int, line string) string {
	t.Helper()
	got := try(t, "", strings.Fields(line)...)
	if got.code != code {
		t.Fatalf("%s: %+v, want code %d", line, got, code)
	}
	return got.stdout + got.stderr
}

// The advised command works as it is printed, also in another task hub and for an ID that looks like a flag.
func TestWhy(t *testing.T) {
	there := " --task-hub patio --address " + openRestaurant(t)
	exits(t, cli.ExitOK, "start split --input 1 --id=-t1"+there)
	exits(t, cli.ExitOK, "raise --data 3"+there+" -- -t1 guest")
	for a := (why.Answer{}); len(a.Chain) == 0 || a.Chain[0].Cause.Kind != history.WaitsForEvent; {
		if err := json.Unmarshal([]byte(exits(t, cli.ExitOK, "why -o json"+there+" -- -t1")), &a); err != nil || len(a.Chain) != 1 {
			t.Fatalf("%+v, %v", a, err)
		}
	}
	text := exits(t, cli.ExitOK, "why"+there+" -- -t1")
	if !strings.Contains(text, `for event "guests"`) || !strings.Contains(text, `has not taken it: event "guest"`) {
		t.Error(text)
	}
	_, advised, _ := strings.Cut(text, "    reprise ")
	exits(t, cli.ExitOK, strings.Replace(advised, "JSON", "3", 1))
	exits(t, cli.ExitOK, "wait"+there+" -- -t1")
	const ended = "-t1 has ended: Completed.\nThis has arrived, but its code has not taken it: event \"guest\""
	for id, want := range map[string]string{"-t1": ended, "@till@1": "@till@1 has nothing to do, and is not locked.\n"} {
		if text := exits(t, cli.ExitOK, "why"+there+" -- "+id); !strings.HasPrefix(text, want) {
			t.Errorf("%q, want %q", text, want)
		}
	}
	exits(t, cli.ExitNotFound, "why nobody"+there)
}

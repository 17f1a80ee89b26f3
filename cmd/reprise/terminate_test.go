//go:build long

package main

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
)

func TestTerminateNamesChildrenOfAnEarlierInstance(t *testing.T) {
	table := reprise.NewOrchestrator[bool, int]("table")
	seated := reprise.NewActivity[reprise.None, reprise.None]("seated")
	started := make(chan struct{}, 2)
	r := reprise.NewRegistry()
	reprise.Bind(r, seated, func(context.Context, reprise.None) (reprise.None, error) {
		started <- struct{}{}
		return reprise.None{}, nil
	})
	reprise.Bind(r, table, func(o *reprise.Orchestration, parent bool) (int, error) {
		if parent {
			return table.Call(o, false)
		}
		seated.Start(o, reprise.None{})
		return guests.Await(o)
	})
	config := cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	n, err := embedded.Start(t.Context(), config, r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	there := " --address " + n.APIAddr()
	exits(t, cli.ExitOK, "start table --input true --id t1"+there)
	<-started
	for flags, want := range map[string]string{"": "1 sub-orchestration is suspended", " --recursive=false": "1 sub-orchestration runs on"} {
		if text := exits(t, cli.ExitOK, "suspend t1 --dry-run"+flags+there); !strings.Contains(text, want) {
			t.Error(text)
		}
	}
	exits(t, cli.ExitOK, "terminate t1 --recursive=false"+there)
	exits(t, cli.ExitOK, "purge t1"+there)
	exits(t, cli.ExitOK, "start table --input true --id t1"+there)
	<-started

	const advice = "terminate --parent t1"
	if text := exits(t, cli.ExitOK, "terminate t1"+there); !strings.Contains(text, "this ID: 1; to end them: reprise "+advice) {
		t.Error(text)
	}
	exits(t, cli.ExitOK, advice+" --yes"+there)
	if text := exits(t, cli.ExitOK, "terminate t1"+there); strings.Contains(text, "still run") {
		t.Error(text)
	}
}

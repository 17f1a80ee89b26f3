package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

func TestEarlierExecutions(t *testing.T) {
	_, stop := startDev(t)
	defer stop()
	r, week := reprise.NewRegistry(), reprise.NewOrchestrator[[]string, int]("week")
	reprise.Bind(r, week, func(o *reprise.Orchestration, days []string) (int, error) {
		if len(days) == 0 {
			return 0, nil
		}
		if _, err := reprise.NewEvent[int](days[0]).Await(o); err != nil {
			return 0, err
		}
		return 0, week.ContinueAsNew(o, days[1:])
	})
	c, err := client.Dial([]string{os.Getenv("REPRISE_ADDRESS")})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- worker.Run(ctx, c, r, worker.WithLogger(slog.New(slog.DiscardHandler))) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	says := func(code int, line, want string) string {
		t.Helper()
		got := try(t, "", strings.Fields(line)...)
		if got.code != code || !strings.Contains(got.stdout+got.stderr, want) {
			t.Fatalf("%s: %+v, want exit code %d and %q", line, got, code, want)
		}
		return got.stdout
	}
	says(0, "hub set default --keep-executions 2", "")
	says(0, `start week --id w --input ["monday","tuesday"]`, "")
	says(0, "raise w monday --data 1", "")
	says(0, "raise w tuesday --data 2", "")
	says(0, "wait w", "")
	var status struct{ EarlierExecutions []history.EarlierExecution }
	if err := json.Unmarshal([]byte(says(0, "status w -o json", "")), &status); err != nil || len(status.EarlierExecutions) != 2 {
		t.Fatalf("%+v, %v", status, err)
	}
	id, file := string(status.EarlierExecutions[0].ID), filepath.Join(t.TempDir(), "w.json")
	says(0, "status w", id)
	for _, line := range []string{"history w", "history w -o json", "history w --limit 5", "timeline w", "status w"} {
		says(0, line+" --execution "+id, "monday")
		says(3, line+" --execution ff", "it has no execution")
	}
	if got := try(t, "", "history", "w", "--export", file, "--execution", id); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	if exported, err := os.ReadFile(file); err != nil || !strings.Contains(string(exported), "monday") {
		t.Errorf("the export: %s, %v", exported, err)
	}
	says(0, "purge w", "")
	says(3, "history w --execution "+id, "no execution")
}

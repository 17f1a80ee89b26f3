//go:build long

package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
)

// openMailer starts a node on which each payload has the word SECRET. The orchestration "chat" gives its whole conversation
// to each step. It fails at its last one until repaired is set.
func openMailer(t *testing.T) (repaired *atomic.Bool) {
	repaired = new(atomic.Bool)
	r := reprise.NewRegistry(reprise.WithLogger(slog.New(slog.DiscardHandler)))
	answer, send := reprise.NewActivity[[]string, string]("answer"), reprise.NewActivity[string, string]("send")
	reprise.Bind(r, answer, func(context.Context, []string) (string, error) { return strings.Repeat("SECRET ", 3000), nil })
	reprise.Bind(r, send, func(context.Context, string) (string, error) {
		if !repaired.Load() {
			return "", reprise.NonRetryable(errors.New("the mail server is down"))
		}
		return "SECRET receipt", nil
	})
	reprise.Bind(r, reprise.NewOrchestrator[string, string]("chat"), func(o *reprise.Orchestration, question string) (string, error) {
		all := []string{question}
		for range 8 {
			text, err := answer.Call(o, all)
			if err != nil {
				return "", err
			}
			all = append(all, text)
		}
		return send.Call(o, "SECRET summary")
	})
	reprise.Bind(r, reprise.NewOperation[string, string](reprise.NewEntity[string]("note"), "set"), func(_ *reprise.EntityContext, state *string, in string) (string, error) {
		*state = in
		return in, nil
	})
	t.Setenv("REPRISE_ADDRESS", openNode(t, r))
	exits(t, cli.ExitEnded, `start chat --id c --input "SECRET" --wait`)
	return repaired
}

func TestNoPayloads(t *testing.T) {
	openMailer(t).Store(true)
	exits(t, cli.ExitOK, "rewind c")
	exits(t, cli.ExitOK, "wait c")
	exits(t, cli.ExitOK, `schedule create daily --every 24h --start chat --input "SECRET"`)
	for _, line := range []string{
		"history c", "history c --from 1", "status c", "wait c", "watch c", "list --payloads -o json", "schedule show daily",
		`call @note@a set --data "SECRET"`, "entity @note@a", "entities",
	} {
		for _, line := range []string{line, line + " -o json"} {
			if got := exits(t, cli.ExitOK, line); !strings.Contains(got, "SECRET") {
				t.Errorf("%s shows no payload: %s", line, got)
			}
			if got := exits(t, cli.ExitOK, line+" --no-payloads"); strings.Contains(got, "SECRET") {
				t.Errorf("%s --no-payloads: %.2000s", line, got)
			}
		}
	}
	has(t, exits(t, cli.ExitOK, "status c --no-payloads"), "(left out)")
	whole, bare := exits(t, cli.ExitOK, "history c -o json"), exits(t, cli.ExitOK, "history c -o json --no-payloads")
	if events := `"type"`; strings.Count(whole, events) != strings.Count(bare, events) || !strings.Contains(bare, "the mail server is down") || len(bare) > len(whole)/20 {
		t.Errorf("%d bytes instead of %d: %s", len(bare), len(whole), bare)
	}
	dir := t.TempDir()
	for _, line := range []string{"history c --export " + filepath.Join(dir, "c.json"), "repro c --dir " + dir, "tail c"} {
		if got := exits(t, cli.ExitUsage, line+" --no-payloads"); !strings.Contains(got, "needs the payloads") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestErrorsInJSON(t *testing.T) {
	openMailer(t)
	check := func(line string, exit int, code api.Code, text string) {
		t.Helper()
		got := try(t, "", strings.Fields(line)...)
		var e api.Error
		if err := json.Unmarshal([]byte(got.stderr), &e); err != nil || got.code != exit || e.Code != code || !strings.Contains(e.Message, text) {
			t.Errorf("%s: %+v, %v; want %d, %q and %q", line, got, err, exit, code, text)
		}
	}
	check("status none -o json", cli.ExitNotFound, api.CodeNotFound, "no such instance")
	check("wait c -o json", cli.ExitEnded, api.CodeFailed, "the mail server is down")
	check("raise c go -o json", cli.ExitRefused, api.CodeEnded, "ended")
	check("list --limit 0 -o json", cli.ExitUsage, api.CodeInvalid, "--limit")
	check("status -ojson", cli.ExitUsage, api.CodeInvalid, "ID")
	check("status c --colour --output=JSON", cli.ExitUsage, api.CodeInvalid, "--colour")
	check("statos c -o json", cli.ExitUsage, api.CodeInvalid, "statos")
	t.Setenv("REPRISE_OUTPUT", "json")
	check("status none", cli.ExitNotFound, api.CodeNotFound, "no such instance")
	check("status", cli.ExitUsage, api.CodeInvalid, "ID")
	if got := exits(t, cli.ExitUsage, "status -o table"); !strings.HasPrefix(got, "reprise: ") {
		t.Error(got)
	}
}

// The report of code that does not fit its history quotes inputs.
func TestMismatchWithoutPayloads(t *testing.T) {
	config := cluster.Config{Name: "n", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler)}
	deploy := func(step string) *embedded.Node {
		r, activity := reprise.NewRegistry(reprise.WithLogger(config.Logger)), reprise.NewActivity[string, int](step)
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("pay"), func(o *reprise.Orchestration, _ int) (int, error) { return activity.Call(o, "SECRET") })
		node := orPanic(embedded.Start(t.Context(), config, r))
		t.Cleanup(func() { _ = node.Stop(context.Background()) }) // it has nobody to hand over to
		t.Setenv("REPRISE_ADDRESS", node.APIAddr())
		return node
	}
	first := deploy("charge")
	exits(t, cli.ExitOK, "start pay --id p --input 1")
	onceItPrints(t, "history p", "charge")
	if err := first.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	deploy("debit")
	exits(t, cli.ExitOK, "raise p wake")
	onceItPrints(t, "why p", "SECRET")
	for _, line := range []string{"why p", "why p -o json", "status p", "status p -o json", "now -o json", "list -o json", "count --by cause", "timeline p -o json"} {
		if got := exits(t, cli.ExitOK, line+" --no-payloads"); strings.Contains(got, "SECRET") || strings.HasPrefix(line, "why") && !strings.Contains(got, "debit") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

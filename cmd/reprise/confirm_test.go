//go:build long

package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// What cannot be taken back needs consent, also for a single match.
func TestFiltersNeedConsent(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	defer func(before func(any) bool) { cli.IsTerminal = before }(cli.IsTerminal)
	exits(t, cli.ExitOK, "start split --input 1 --id t")
	for _, c := range []struct {
		args, answer string // without an answer, there is no terminal
		code         int
		says, status string
	}{
		{"terminate --name split", "", cli.ExitRefused, "would terminate 1 orchestration; nothing was changed, add --yes", "Running"},
		{"cancel --name split", "", cli.ExitRefused, "would cancel 1 ", "Running"},
		{"terminate --name split", "n\n", cli.ExitRefused, "[y/N]", "Running"},
		{"terminate --name other", "", cli.ExitOK, "terminate 0 ", "Running"},
		{"suspend --name split", "", cli.ExitOK, "suspend 1 ", "Suspended"},
		{"terminate --name split", "y\n", cli.ExitOK, "[y/N]", "Terminated"},
		{"restart --name split --allow-repeats", "", cli.ExitRefused, "add --yes", "Terminated"},
		{"purge --name split", "", cli.ExitRefused, "would purge 1 orchestration: 1 Terminated;", "Terminated"},
		{"hub delete default", "n\n", cli.ExitRefused, "[y/N]", "Terminated"},
		{"purge --name split --expect 1", "", cli.ExitOK, "purge 1 ", "no such instance"},
	} {
		cli.IsTerminal = func(any) bool { return c.answer != "" }
		if got := try(t, c.answer, strings.Fields(c.args)...); got.code != c.code || !strings.Contains(got.stderr, c.says) {
			t.Errorf("%s: %+v, want code %d and %q", c.args, got, c.code, c.says)
		}
		got := try(t, "", "status", "t")
		if text := strings.Replace(got.stdout, "Pending", "Running", 1) + got.stderr; !strings.Contains(text, c.status) {
			t.Fatalf("after %s: %s, want %s", c.args, text, c.status)
		}
	}
}

func TestHubSetNeedsConsentToKeepLess(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	exits(t, cli.ExitOK, "hub set patio --retain-failed 90d --keep-executions 3 --plain --archive "+t.TempDir()) // it is empty
	exits(t, cli.ExitOK, "start split --input 1 --id t --task-hub patio")
	before := exits(t, cli.ExitOK, "hub show patio -o json")
	settings := before[strings.Index(before, `"retainCompleted"`):]
	for args, want := range map[string]string{
		"--retain-failed 30d":          "keep failed orchestrations for a shorter time",
		"--retain-canceled 300d":       "keep canceled orchestrations for a shorter time",
		"--retain-entities 300d":       "keep idle entities for a shorter time",
		"--keep-executions 1":          "keep fewer earlier executions",
		"--archive=":                   "purge without an archive",
		"--inherit":                    "keep fewer earlier executions",
		"--retain-completed 7d":        "",
		"--retain-failed 90d":          "",
		"--retain-failed 1d --dry-run": "",
	} {
		got := try(t, "", strings.Fields("hub set patio "+args)...)
		if (got.code == cli.ExitRefused) != (want != "") || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: %+v, want %q", args, got, want)
		}
		if now := exits(t, cli.ExitOK, "hub show patio -o json"); !strings.HasSuffix(now, settings) {
			t.Fatalf("%s has changed the settings: %s", args, now)
		}
	}
}

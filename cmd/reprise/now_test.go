//go:build long

package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestNowAndCode(t *testing.T) {
	there := " --address " + openRestaurant(t)
	says := func(code int, line string, want ...string) {
		t.Helper()
		got := strings.Join(strings.Fields(exits(t, code, line+there)), " ")
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("%s: %q lacks %q", line, got, text)
			}
		}
	}
	says(cli.ExitOK, "now", "Nothing needs you. Orchestrations: none")
	says(cli.ExitOK, "code -o json", "[]")
	says(cli.ExitOK, "start split --input 1 --id t1 --version 2")
	says(cli.ExitOK, "start split --input 13 --id t13")
	says(cli.ExitOK, "raise t13 guests --data 3")
	says(cli.ExitEnded, "wait t13")
	says(cli.ExitOK, "now", `1 × orchestrator "split" has failed`, "no such table", "Example t13", "Filter --status failed --name split")
	says(cli.ExitOK, "now -o json", `"failed"`, `"--status failed --name split"`)
	says(cli.ExitOK, "now --task-hub patio", "Nothing needs you.")
	says(cli.ExitOK, "code", "NAME VERSION OPEN PARKED split 2 1 0")
	says(cli.ExitOK, "list --top-level", "t13")
	says(cli.ExitUsage, "terminate --top-level=false", "selects everything")
}

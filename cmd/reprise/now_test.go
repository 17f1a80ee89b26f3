package main

import (
	"strings"
	"testing"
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
	says(exitOK, "now", "Nothing needs you. Orchestrations: none")
	says(exitOK, "code -o json", "[]")
	says(exitOK, "start split --input 1 --id t1 --version 2")
	says(exitOK, "start split --input 13 --id t13")
	says(exitOK, "raise t13 guests --data 3")
	says(exitEnded, "wait t13")
	says(exitOK, "now", `1 × orchestrator "split" has failed`, "no such table", "Example t13", "Filter --status failed --name split")
	says(exitOK, "now -o json", `"failed"`, `"--status failed --name split"`)
	says(exitOK, "now --task-hub patio", "Nothing needs you.")
	says(exitOK, "code", "NAME VERSION OPEN PARKED split 2 1 0")
	says(exitOK, "list --top-level", "t13")
	says(exitUsage, "terminate --top-level=false", "selects everything")
}

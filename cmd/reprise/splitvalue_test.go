//go:build long

package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestValuesThatTheShellHasSplit(t *testing.T) {
	serve(t)
	for line, want := range map[string]string{
		"list --created-after 2027-01-31 08:00:00.250": `Did you mean --created-after "2027-01-31 08:00:00.250"?`,
		"start o --at 2027-01-31 08:00":                `Did you mean --at "2027-01-31 08:00"?`,
		"purge --status failed, terminated --yes":      `Did you mean --status "failed, terminated"?`,
		"start o --wait no":                            "Did you mean --wait=no?",
		"start o --id x p":                             "got 2 arguments\nRun",
		"hub set --stored-bytes 10 GB":                 "write the size without a space, such as 10GB",
	} {
		if got := try(t, "", strings.Fields(line)...); got.code != cli.ExitUsage || !strings.Contains(got.stderr, want) {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

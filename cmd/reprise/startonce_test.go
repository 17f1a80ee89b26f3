package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestStartWithTheIDOfAnotherOrchestrator(t *testing.T) {
	const both = `"place", not "refund"`
	s := newOutage(t)
	s.says(cli.ExitOK, "start place --id o1 --once")
	s.says(cli.ExitOK, "start place --id o1 --once")
	s.says(cli.ExitRefused, "start refund --id o1 --once", both)
	s.says(cli.ExitRefused, "start refund --id o1 --once --raise paid", both)
	s.says(cli.ExitUsage, "start refund --once", "needs --id")
	s.says(cli.ExitRefused, "start place --id o1 --once --input 9900", "another input")
	for _, edit := range [][2]string{{"1\n3\n", "started 2 instances; 0 existed"}, {"1\n2\n3\n", "started 1 instances; 2 existed"}} {
		if got := try(t, edit[0], "start", "place", "--inputs", "-"); got.code != cli.ExitOK || !strings.Contains(got.stdout, edit[1]) {
			t.Errorf("the orders %q: %+v", edit[0], got)
		}
	}
}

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
	if got := try(t, "1\n", "start", "refund", "--inputs", "-", "--id-prefix", "o"); got.code != cli.ExitRefused || !strings.Contains(got.stderr, both) {
		t.Errorf("a batch of refunds: %+v", got)
	}
	if got := try(t, "1\n", "start", "place", "--inputs", "-", "--id-prefix", "o"); got.code != cli.ExitOK || !strings.Contains(got.stdout, "1 existed") {
		t.Errorf("a batch of orders: %+v", got)
	}
}

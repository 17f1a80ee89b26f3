//go:build long

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestDryRunOfLetFailCountsOnlyPanics(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	exits(t, cli.ExitOK, "start split --id panics --input 1")
	exits(t, cli.ExitOK, "raise panics guests --data 0")
	exits(t, cli.ExitOK, "start unknown --id unbound")
	for !strings.Contains(exits(t, cli.ExitOK, "count --waits-for code -o json"), "2") {
		time.Sleep(10 * time.Millisecond) // polls
	}
	got := try(t, "", "let-fail", "--waits-for", "code", "--dry-run").stderr
	if !strings.Contains(got, "would let-fail 1 ") || !strings.Contains(got, "1 of the 2 that fit the filters would be skipped") {
		t.Errorf("it says: %s", got)
	}
}

package main

import (
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/actions"
)

func TestEachActionHasItsCommand(t *testing.T) {
	root := rootCommand(new(cli.Program))
	for _, a := range actions.Table {
		cmd, _, err := root.Find([]string{a.Name})
		if err != nil || cmd.Name() != a.Name {
			t.Fatalf("%s has no command: %v", a.Name, err)
		}
		for flag, want := range map[string]bool{"dry-run": true, "recursive": a.Recursive, "new-id": a.NewIDs} {
			if got := cmd.Flags().Lookup(flag) != nil; got != want {
				t.Errorf("%s has --%s: %t, want %t", a.Name, flag, got, want)
			}
		}
	}
}

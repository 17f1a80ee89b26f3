//go:build long

package main

import (
	"strings"
	"testing"
)

func TestCountsOfNothingAreAnObject(t *testing.T) {
	serve(t)
	if got := try(t, "", strings.Fields("count --name shiip --by status -o json")...); got.stdout != "{}\n" {
		t.Errorf("%+v", got)
	}
}

// A filter that fits nothing is perhaps a mistake. The output is as always.
func TestNothingFits(t *testing.T) {
	serve(t)
	const (
		misspelt = `task hub "default" has no orchestrations with the name "shiip"; similar names are ship`
		others   = `no orchestration fits; task hub "default" has 7 Completed, 1 Running with the name "ship"`
	)
	for args, want := range map[string]string{
		"list --name shiip":                misspelt,
		"count --name shiip":               misspelt,
		"count --name shiip --by status":   misspelt,
		"rewind --name shiip --dry-run":    misspelt,
		"list --name ship --status failed": others,
		"rewind --name ship --dry-run":     others,

		"rewind --name ship --release v2 --dry-run":  others + "; the selection has only Failed\n",
		"list --name ship --waits-for event:aproved": others + "; some wait for event:approved",
		"list --name shiip -o json":                  "",
		"count --name shiip -o json":                 "",
	} {
		got := try(t, "", strings.Fields(args)...)
		if got.code != 0 || !strings.Contains(got.stderr, want) || want == "" && got.stderr != "" {
			t.Errorf("%s: %+v, want %q", args, got, want)
		}
	}
}

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// StartJob refuses all jobs but one, and says what their callers expect.
func startJob(p api.JobParams) (api.StartedJob, error) {
	if p.Filter.Name == "boat" {
		return api.StartedJob{ID: "j1", Matched: 3}, nil
	}
	expected := "nothing"
	if p.Expected != nil {
		expected = fmt.Sprint(*p.Expected)
	}
	return api.StartedJob{}, fmt.Errorf("%w: expected %s, confirmed %v", cluster.ErrUnconfirmed, expected, p.AnyNumber)
}

// A script may have counted no orchestrations. Then --expect 0 must not change those that came since.
func TestExpect(t *testing.T) {
	serve(t)
	for args, want := range map[string]string{
		"":           "would terminate 7 orchestrations",
		"--yes":      "expected nothing, confirmed true",
		"--expect=7": "expected 7, confirmed false",
		"--expect=0": "expected 0, confirmed false",
	} {
		got := try(t, "", strings.Fields("terminate --status running "+args)...)
		if got.code != cli.ExitRefused || !strings.Contains(got.stderr, want) {
			t.Errorf("%q: %+v, want %q", args, got, want)
		}
	}
}

// --dry-run says how to see the rest.
func TestDryRunShowsHowToSeeAll(t *testing.T) {
	serve(t)
	got := try(t, "", "terminate", "--name", "o", "--status", "running", "--dry-run")
	if want := `the newest 2 are shown; "reprise list --limit 7 --status running --name o" shows all`; got.code != 0 || !strings.Contains(got.stderr, want) {
		t.Errorf("%+v, want %q", got, want)
	}
}

// Missing data becomes false for an event such as "approved". So --dry-run says that it is missing.
func TestRaiseForManyWithoutData(t *testing.T) {
	serve(t)
	const note = "the event has no data"
	if got := try(t, "", strings.Fields("raise approved --name o --dry-run")...); got.code != 0 || !strings.Contains(got.stderr, note) {
		t.Errorf("%+v", got)
	}
	if got := try(t, "", strings.Fields("raise approved --name o --dry-run --data true")...); got.code != 0 || strings.Contains(got.stderr, note) {
		t.Errorf("with data: %+v", got)
	}
}

// An empty filter selects everything. In a script, it comes from a variable that is not set.
func TestEmptyFilter(t *testing.T) {
	serve(t)
	play(t, []wanted{
		{args: "purge --id-prefix=", code: cli.ExitUsage, stderr: "--id-prefix is empty"},
		{args: "terminate --name o --status=", code: cli.ExitUsage, stderr: "--status is empty"},
	})
}

// Who forgets the ID, or gives too much, learns both forms of the command.
func TestIDOrFilters(t *testing.T) {
	serve(t)
	play(t, []wanted{
		{args: "rewind", code: cli.ExitUsage, stderr: `want "rewind ID | rewind FILTERS", got no arguments`},
		{args: "rewind o --failure box", code: cli.ExitUsage, stderr: `want "rewind ID | rewind FILTERS", got ["o"] with --failure`},
		{args: "raise o approved --status running", code: cli.ExitUsage, stderr: `want "raise ID EVENT | raise EVENT FILTERS", got ["o" "approved"] with --status`},
	})
}

package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// Purge purges one instance, or three with children.
func (b *backend) purge(p api.PurgeParams) (api.Purged, error) {
	in, err := b.instance(p.ID)
	switch {
	case err != nil:
		return api.Purged{}, err
	case in.Status == history.Running:
		return api.Purged{}, api.ErrNotEnded
	case p.Recursive:
		return api.Purged{Count: 3}, nil
	}
	return api.Purged{Count: 1}, nil
}

func TestPurgeCommand(t *testing.T) {
	serve(t)
	for _, c := range []struct {
		args           string
		code           int
		stdout, stderr string // parts
	}{
		{args: "purge i", stdout: "purged 1\n"},
		{args: "purge i --recursive", stdout: "purged 3\n"},
		{args: "purge i --recursive -o json", stdout: `"purged": 3`},
		{args: "purge @account@a", stdout: "purged 1\n"},
		{args: "purge none", code: cli.ExitNotFound, stderr: "no such instance"},
		{args: "purge live", code: cli.ExitRefused, stderr: "has not ended\n  Wait for its end, or cancel it first: reprise cancel live"},
		{args: "purge", code: cli.ExitUsage, stderr: "purge ID | purge FILTERS"},
		{args: "purge a/b", code: cli.ExitUsage, stderr: "none of"},
	} {
		got := try(t, "", strings.Fields(c.args)...)
		if got.code != c.code || !strings.Contains(got.stdout, c.stdout) || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("%s: %+v, want code %d", c.args, got, c.code)
		}
	}
}

func TestCompactCommand(t *testing.T) {
	serve(t)
	if got := try(t, "", "cluster", "compact"); got.code != 0 || !strings.Contains(got.stdout, ": 20 bytes, before 500\n") || !strings.Contains(got.stderr, "compacting ") {
		t.Errorf("%+v", got)
	}
	if got := try(t, "", "cluster", "compact", "-o", "json"); got.code != 0 || !strings.Contains(got.stdout, `"before": 500`) {
		t.Errorf("%+v", got)
	}
}

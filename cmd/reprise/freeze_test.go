//go:build long

package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/backup"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestFreezeAndThaw(t *testing.T) {
	place, at := t.TempDir(), " --address "+openRestaurant(t)
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"cluster thaw -o json" + at, cli.ExitOK, `"frozen": false`},
		{"schedule create hourly --every 1h --start any" + at, cli.ExitOK, "NEXT"},
		{"cluster freeze" + at, cli.ExitOK, "The cluster is frozen"},
		{"schedule show hourly" + at, cli.ExitOK, "no schedule runs"},
		{"cluster freeze -o json" + at, cli.ExitOK, `"frozen": true`},
		{"cluster" + at, cli.ExitOK, "FROZEN"},
		{"terminate any" + at, cli.ExitUnreachable, "try again later"},
		{"terminate any" + at, cli.ExitUnreachable, "Reads still work"},
		{"backup --plain --to " + place + at, cli.ExitOK, "The cluster is frozen"},
		{"restore --name n1 --from " + place + " --data-dir " + t.TempDir(), cli.ExitOK, "restore again with --still-frozen"},
		{"cluster thaw" + at, cli.ExitOK, "--still-frozen"},
		{"cluster thaw" + at, cli.ExitOK, "is not frozen"},
		{"backup list " + place, cli.ExitOK, "yes\n"},
		{"terminate any" + at, cli.ExitNotFound, "any"},
	} {
		if got := try(t, "", strings.Fields(c.line)...); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) {
			t.Errorf("%s: %+v", c.line, got)
		}
	}

	var frozen []backup.Backup
	if err := json.Unmarshal([]byte(try(t, "", "backup", "list", place, "-o", "json").stdout), &frozen); err != nil || len(frozen) != 1 {
		t.Fatalf("listed %+v, %v", frozen, err)
	}
	for i, want := range []string{"Restored backup", "shows it at work"} {
		got := try(t, "", "restore", "--still-frozen", "--name", "n1", "--from", place, "--backup", frozen[0].ID, "--data-dir", t.TempDir())
		if got.code != []int{cli.ExitOK, cli.ExitRefused}[i] || !strings.Contains(got.stdout+got.stderr, want) {
			t.Errorf("want %q: %+v", want, got)
		}
		if got := try(t, "", strings.Fields("backup --plain --to "+place+at)...); got.code != cli.ExitOK {
			t.Fatalf("%+v", got)
		}
	}
}

//go:build long

package main

import (
	"strings"
	"testing"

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
		{"backup --to " + place + at, cli.ExitOK, "The cluster is frozen"},
		{"restore --name n1 --from " + place + " --data-dir " + t.TempDir(), cli.ExitOK, "--thawed"},
		{"cluster thaw" + at, cli.ExitOK, "make a new backup"},
		{"cluster thaw" + at, cli.ExitOK, "is not frozen"},
		{"backup list " + place, cli.ExitOK, "yes\n"},
		{"terminate any" + at, cli.ExitNotFound, "any"},
	} {
		if got := try(t, "", strings.Fields(c.line)...); got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) {
			t.Errorf("%s: %+v", c.line, got)
		}
	}
}

//go:build long

package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

func TestStartRefusesAnUnknownTag(t *testing.T) {
	t.Setenv("REPRISE_ADDRESS", openRestaurant(t))
	for _, line := range []string{"start split --input 1", "schedule create nightly --start split --input 1 --every 1h"} {
		got := try(t, "", strings.Fields(line+" --tag reprise.qeueu=tables")...)
		if got.code == cli.ExitOK || !strings.Contains(got.stderr, `tag "reprise.qeueu" is unknown`) {
			t.Errorf("%s: %+v", line, got)
		}
		exits(t, cli.ExitOK, line+" --tag reprised=yes")
	}
}

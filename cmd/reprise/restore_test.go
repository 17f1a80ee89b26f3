//go:build long

package main

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// The newest backup of a place may be that of a rehearsal.
func TestBackupsOfTwoClustersInOnePlace(t *testing.T) {
	place := t.TempDir()
	for clusters := 1; clusters <= 2; clusters++ {
		exits(t, cli.ExitOK, "backup --plain --to "+place+" --address "+openRestaurant(t))
		for _, line := range []string{"backup verify " + place, "restore --name n1 --from " + place + " --data-dir " + t.TempDir()} {
			got := try(t, "", strings.Fields(line)...)
			if got.code != []int{1: cli.ExitOK, 2: cli.ExitUsage}[clusters] || strings.Count(got.stderr, ", newest backup ") != 2*(clusters-1) {
				t.Errorf("%s, with %d clusters: %+v", line, clusters, got)
			}
		}
	}
}

func TestRestoreWithPartitions(t *testing.T) {
	place := t.TempDir()
	exits(t, cli.ExitOK, "backup --plain --to "+place+" --address "+openRestaurant(t))
	t.Setenv("REPRISE_PARTITIONS", "9") // as in the environment of a node
	for _, c := range []struct {
		flags string
		code  int
		want  string
	}{
		{"--partitions 0", cli.ExitUsage, "want 1 to 64"},
		{"--partitions 65", cli.ExitUsage, "want 1 to 64"},
		{"--partitions 11", cli.ExitOK, "The number of partitions is now 11"},
		{"--partitions 11", cli.ExitOK, "was not frozen"},
		{"--partitions 11 -o json", cli.ExitOK, `"partitions": 11`},
		{"", cli.ExitOK, "The cluster is paused"},
		{"--resume", cli.ExitOK, "Make sure that the old cluster does not run"},
		{"--still-frozen", cli.ExitRefused, "shows it at work"},
	} {
		got := try(t, "", strings.Fields("restore --name n1 --from "+place+" --data-dir "+t.TempDir()+" "+c.flags)...)
		if got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) || strings.Contains(got.stdout, "is now 9") {
			t.Errorf("%q: %+v", c.flags, got)
		}
	}
}

package admin

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/client"
)

func TestLevelOfACluster(t *testing.T) {
	for _, c := range []struct {
		cluster client.Cluster
		want    string // a part of the line
	}{
		{client.Cluster{FormatLevel: 8}, "Format level 8\n"},
		{client.Cluster{FormatLevel: 7, NextFormatLevel: 8, UpgradeWaitsFor: []string{"n2 runs release 0.6", "n3 is dead"}}, "cannot rise to 8 yet: n2 runs release 0.6, n3 is dead\n"},
		{client.Cluster{FormatLevel: 7, NextFormatLevel: 8}, `with "reprise cluster upgrade", or by itself`},
	} {
		if got := levelOf(c.cluster); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %q, want in it: %s", c.cluster, got, c.want)
		}
	}
}

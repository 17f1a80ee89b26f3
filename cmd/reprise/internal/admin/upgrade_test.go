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
		{client.Cluster{}, ""},
		{client.Cluster{FormatLevel: 2}, "Format level 2\n"},
		{client.Cluster{FormatLevel: 1, NextFormatLevel: 2, UpgradeWaitsFor: []string{"n2 runs release 0.0", "n3 is dead"}}, "cannot rise to 2 yet: n2 runs release 0.0, n3 is dead\n"},
		{client.Cluster{FormatLevel: 1, NextFormatLevel: 2}, `with "reprise cluster upgrade", or by itself`},
	} {
		if got := levelOf(c.cluster); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q, want in it: %s", c.cluster, got, c.want)
		}
	}
}

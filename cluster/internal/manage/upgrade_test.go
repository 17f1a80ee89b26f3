package manage

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/api"
)

// TestWhatAnUpgradeWaitsFor: each reason is true, also if a node does not say its release.
func TestWhatAnUpgradeWaitsFor(t *testing.T) {
	const older, newer = 7, 8
	d := api.Cluster{FormatLevel: older, Nodes: []api.Node{
		{Name: "a", State: api.NodeAlive, FormatLevel: newer, Release: "0.7"},
		{Name: "b", State: api.NodeAlive, FormatLevel: older, Release: "0.6"},
		{Name: "c", State: api.NodeAlive, FormatLevel: older},
		{Name: "d", State: api.NodeDead},
	}}
	findUpgrade(&d)
	want := []string{"b runs release 0.6", "c runs an older release, and does not answer", "d is dead"}
	if !slices.Equal(d.UpgradeWaitsFor, want) {
		t.Errorf("it waits for %q, want %q", d.UpgradeWaitsFor, want)
	}
}

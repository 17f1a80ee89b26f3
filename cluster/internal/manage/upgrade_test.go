package manage

import (
	"slices"
	"testing"
)

// TestWhatAnUpgradeWaitsFor: each reason is true, also if a node does not say its release.
func TestWhatAnUpgradeWaitsFor(t *testing.T) {
	const older, newer = 7, 8
	d := Description{FormatLevel: older, Nodes: []NodeDescription{
		{Name: "a", State: NodeAlive, FormatLevel: newer, Release: "0.7"},
		{Name: "b", State: NodeAlive, FormatLevel: older, Release: "0.6"},
		{Name: "c", State: NodeAlive, FormatLevel: older},
		{Name: "d", State: NodeDead},
	}}
	d.findUpgrade()
	want := []string{"b runs release 0.6", "c runs an older release, and does not answer", "d is dead"}
	if !slices.Equal(d.UpgradeWaitsFor, want) {
		t.Errorf("it waits for %q, want %q", d.UpgradeWaitsFor, want)
	}
}

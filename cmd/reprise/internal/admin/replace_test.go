package admin

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

// A node whose stores do not open exits with code 7, and hears of "cluster replace" only when it starts again.
func TestSystemdRestartsADamagedNode(t *testing.T) {
	unit, err := os.ReadFile("../../../../packaging/reprise.service")
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(`(?m)^(Restart|SuccessExitStatus|StartLimit).*$`).FindAllString(string(unit), -1)
	// With a pause of 5 seconds, systemd's limit of five starts in ten seconds is never reached.
	if want := []string{"Restart=on-failure", "RestartSec=5"}; !slices.Equal(got, want) {
		t.Errorf("the unit has %q, want %q", got, want)
	}
}

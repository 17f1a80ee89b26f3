package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

// REPRISE_ZONE is the zone of a node, and the time zone of a new schedule.
func TestZoneVariable(t *testing.T) {
	for _, c := range []struct{ zone, dataDir, want string }{
		{"Europe/Berlin", "", "Europe/Berlin"},
		{"Europe/Berlin", "/data", "Europe/Berlin"},
		{"Berlin", "", "Berlin"}, // which the schedule refuses
		{"eu-west-1a", "/data", ""},
	} {
		t.Setenv("REPRISE_ZONE", c.zone)
		t.Setenv("REPRISE_DATA_DIR", c.dataDir)
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		zone := flags.String("zone", "", "")
		var notes strings.Builder
		if err := clientEnvironment(flags, &notes); err != nil || *zone != c.want || strings.Contains(notes.String(), "no effect") != (c.want == "") {
			t.Errorf("%+v: %q, %v, with the note %q", c, *zone, err, &notes)
		}
	}
}

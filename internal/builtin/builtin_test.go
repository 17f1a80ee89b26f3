package builtin_test

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/internal/builtin"
)

func TestWithoutKeepsTheNamesOfTheUser(t *testing.T) {
	all := []string{builtin.JobOf("mail.send"), "order", builtin.BatchOf("list"), builtin.PartOf("list"), "reprise.batchy"}
	if got, want := builtin.Without(all), []string{"order", "reprise.batchy"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBinds(t *testing.T) {
	activities := []string{"mail.send", "reprise.*"}
	for name, want := range map[string]bool{
		"order": true, "activity:mail.send": true, "reprise.batch:mail.send": true, "reprise.batch-part:list": false,
		"mail.send": false, "activity:order": false, "activity:reprise.*": false,
	} {
		if got := builtin.Binds(name, []string{"order"}, activities); got != want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

package activities

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
)

func TestShortAttemptsStayHere(t *testing.T) {
	d := newDispatcher(Config{Self: "here"})
	d.targets["here"] = &target{name: "here", names: []string{"a"}, capacity: 10_000, ours: 4_000}
	d.targets["there"] = &target{name: "there", names: []string{"a"}, capacity: 10_000}
	m := d.demandOf(slots.User{Hub: "default", Activity: "a"}, nil)
	for _, step := range []struct {
		attempts int
		took     time.Duration
		want     string
	}{
		{0, 0, "there"},
		{1, time.Microsecond, "here"},
		{2, time.Minute, "here"}, // these may have waited for a processor
		{10, time.Minute, "there"},
		{10, time.Microsecond, "here"},
	} {
		for range step.attempts {
			d.durations.note("a", step.took)
		}
		if got := d.choose(&m).name; string(got) != step.want {
			t.Errorf("after %d attempts of %v the next one runs %s", step.attempts, step.took, got)
		}
	}
	if d.targets["here"].ours = 5_000; d.choose(&m).name != "there" {
		t.Error("a node that is half full keeps an attempt")
	}
}

package activities

import (
	"testing"
	"time"
)

func TestShortAttemptsStayHere(t *testing.T) {
	d := newDispatcher(Config{Self: "here"})
	d.targets["here"] = &target{name: "here", names: []string{"a"}, capacity: 10_000, ours: 4_000}
	d.targets["there"] = &target{name: "there", names: []string{"a"}, capacity: 10_000}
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
		if got := d.choose("default", "a", nil).name; string(got) != step.want {
			t.Errorf("after %d attempts of %v the next one runs %s", step.attempts, step.took, got)
		}
	}
	if d.targets["here"].ours = 5_000; d.choose("default", "a", nil).name != "there" {
		t.Error("a node that is half full keeps an attempt")
	}
}

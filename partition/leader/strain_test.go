package leader

import "testing"

func TestStrainOfRunnableInstances(t *testing.T) {
	limits := Limits{Runnable: 80}.withDefaults()
	for _, c := range []struct {
		name               string
		runnable, episodes int
		diskFull, want     bool
	}{
		{"busy", 10, 64, false, false},
		{"falls behind", 11, 64, false, true},
		{"starts no episode because the log is busy", 80, 0, false, true},
		{"stands still because the disk is full", 80, 0, true, false},
	} {
		l := Leader{loop: &loop{base: &base{cfg: Config{Limits: limits}, inputs: newInputQueue(limits)}}}
		if c.diskFull {
			l.loop.readers.cfg.Space = func() Space { return NoSpace }
		}
		l.loop.published = Stats{Runnable: c.runnable, Episodes: c.episodes}
		if got := l.Strained(); got != c.want {
			t.Errorf("%s: strained is %v", c.name, got)
		}
	}
}

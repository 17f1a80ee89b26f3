package leader

import "testing"

func TestStrainOfRunnableInstances(t *testing.T) {
	limits := Limits{Runnable: 80}.withDefaults()
	for _, c := range []struct {
		name               string
		runnable, episodes int
		want               bool
	}{
		{"busy", 10, 64, false},
		{"falls behind", 11, 64, true},
		{"stands still because the disk is full", 80, 0, false},
	} {
		l := Leader{&loop{base: &base{cfg: Config{Limits: limits}, inputs: newInputQueue(limits)}}}
		l.loop.published = Stats{Runnable: c.runnable, Episodes: c.episodes}
		if got := l.Strained(); got != c.want {
			t.Errorf("%s: strained is %v", c.name, got)
		}
	}
}

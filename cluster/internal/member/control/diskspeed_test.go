package control

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// TestDiskSpeed: a disk is slow only in comparison with others, and for a while after it was.
func TestDiskSpeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &DiskSpeed{log: slog.New(slog.DiscardHandler)}
		const ms = time.Millisecond
		fast := []time.Duration{2 * ms, 2 * ms}
		for i, step := range []struct {
			fsync  time.Duration // 0: there is none
			others []time.Duration
			rounds int
			slow   bool
		}{
			{5 * time.Millisecond, nil, 10, false},
			{3 * time.Second, []time.Duration{2 * time.Second, 4 * time.Second}, 10, false}, // all are slow
			{3 * time.Second, nil, 10, false},                                               // nothing to compare with
			{3 * time.Second, []time.Duration{time.Millisecond, 2 * time.Millisecond}, 10, true},
			{0, []time.Duration{time.Millisecond}, 100, true}, // idle: it may still be slow
			{5 * time.Millisecond, []time.Duration{time.Millisecond}, 5, true},
			{5 * time.Millisecond, []time.Duration{time.Millisecond}, 15, false},

			{20 * ms, []time.Duration{ms / 10}, 800, false},         // fast enough; the first time is forgotten
			{100 * ms, []time.Duration{2 * ms, 80 * ms}, 10, false}, // each majority has a slow disk
			{0, fast, 10, false},
			{100 * ms, fast, 1, false}, // a burst
			{0, fast, 10, false},
			{2 * ms, fast, 1, false},
			{100 * ms, fast, 2, false},
			{100 * ms, fast, 1, true},
			{20 * ms, fast, 15, false}, // as fast as it was before
			{100 * ms, fast, 5, true},  // a relapse
			{2 * ms, fast, 20, true},
			{2 * ms, fast, 7, false},
			{400 * ms, []time.Duration{40 * ms, 40 * ms}, 5, true},
			{400 * ms, nil, 100, true}, // the others are idle
			{40 * ms, nil, 55, false},
			{0, fast, 10, false},
			{800 * ms, fast, 1, false}, // a shared disk stalls, and the others notice it later
			{800 * ms, []time.Duration{800 * ms, 800 * ms}, 1, false},
			{800 * ms, fast, 2, true},
		} {
			for range step.rounds {
				if step.fsync > 0 {
					for range 4 {
						d.Observe(step.fsync)
					}
				}
				time.Sleep(fitnessPause)
				d.compare(func() []time.Duration { return step.others })
			}
			if slow := d.Problem() != ""; slow != step.slow {
				t.Errorf("after step %d, the disk is slow: %v, want %v", i, slow, step.slow)
			}
		}
	})
}

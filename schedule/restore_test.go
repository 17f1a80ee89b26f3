package schedule

import (
	"testing"
	"time"
)

// The backup is of 12:15, while a run is open. The new cluster begins to work at 12:40.
func TestTimesSinceABackup(t *testing.T) {
	const all = "12:10 12:20 12:30 12:40"
	for name, c := range map[string]struct {
		change         func(*board)
		began, skipped string
	}{
		"default":         {func(*board) {}, all, ""},
		"queue":           {func(b *board) { b.s.Spec.Overlap = Queue }, all, ""},
		"cancel":          {func(b *board) { b.s.Spec.Overlap = Cancel }, all, ""},
		"paused cluster":  {func(b *board) { b.env.Restored = noon.Add(16 * time.Minute) }, all, ""},
		"too late":        {func(b *board) { b.s.Spec.TooLate = Duration(15 * time.Minute) }, "12:10 12:30 12:40", "12:20"},
		"allow":           {func(b *board) { b.s.Spec.Overlap = Allow }, "12:10 12:40", "12:30x2"},
		"none":            {func(b *board) { b.s.Spec.Missed = RunNone }, "12:10", "12:30x2 12:40"},
		"earlier restore": {func(b *board) { b.env.Restored = noon.Add(5 * time.Minute) }, "12:10", "12:30x2 12:40"},
		"paused schedule": {func(b *board) { b.s.Paused = true; b.change(Command{Action: Resume}) }, "12:10", "12:30x2 12:40"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBoard(t, func(*Spec) {})
			b.until("12:15")
			b.env.Now = noon.Add(40 * time.Minute)
			b.env.Restored = b.env.Now
			c.change(b)
			b.until("12:41")
			for len(b.s.Running) > 0 {
				b.end(completed)
			}
			b.want(c.began, c.skipped)
		})
	}
}

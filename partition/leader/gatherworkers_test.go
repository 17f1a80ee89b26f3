package leader

import (
	"testing"
	"time"
)

func TestWorkerGathering(t *testing.T) {
	const ms, took, pause = time.Millisecond, time.Millisecond, workerPauseCommits * time.Millisecond
	step := func(w *workerGathering, now time.Duration) { // a result, and the episode that it causes
		w.activityEnded(ms, now)
		w.jobs++
		w.jobEnded(now)
	}
	for name, c := range map[string]struct {
		before     workerGathering
		activities int
		then       func(*workerGathering)
		want       time.Duration
	}{
		"workers have nothing":   {want: 0},
		"a job runs":             {before: workerGathering{jobs: 1}, want: pause},
		"activities run":         {activities: 2, want: pause},
		"activities are long":    {then: func(w *workerGathering) { w.activityEnded(time.Second, 0); w.begin(2, took, 0) }, want: 0},
		"no activity has ended":  {activities: 2, then: func(w *workerGathering) { w.giveUp(); w.begin(2, took, pause) }, want: 0},
		"one of two has ended":   {activities: 2, then: func(w *workerGathering) { step(w, 4*ms) }, want: 4*ms + pause},
		"both have ended":        {activities: 2, then: func(w *workerGathering) { step(w, ms); step(w, 2*ms) }, want: 0},
		"an answer is too late":  {activities: 2, then: func(w *workerGathering) { step(w, pause) }, want: pause},
		"Go code has had a turn": {activities: 2, then: func(w *workerGathering) { w.giveUp(); step(w, ms); w.jobs++ }, want: 0},
		"answers come for a long time": {activities: 100, want: longestWorkerGathering, then: func(w *workerGathering) {
			for i := range time.Duration(99) {
				step(w, i*ms)
			}
		}},
		"new work comes all the time": {before: workerGathering{jobs: 1}, want: ms + pause, then: func(w *workerGathering) {
			for i := range time.Duration(5) {
				w.jobs++
				w.jobEnded((1 + i) * ms)
			}
		}},
	} {
		w := c.before
		w.begin(c.activities, took, 0)
		if c.then != nil {
			c.then(&w)
		}
		if got := w.end(); got != c.want {
			t.Errorf("%s: the entry may leave after %v, want %v", name, got, c.want)
		}
	}
}

package leader

import "time"

// workerGathering holds the open entry while workers have work that should end soon. They answer one by one, so
// without it each entry would have few turns. See [gathering].
type workerGathering struct {
	jobs    int  // that workers have, without the slow ones
	results int  // of the last entry's activities, that the open one waits for
	slow    bool // the last result took long, or none has come since an entry waited for one

	// The entry leaves at until, unless an answer moves that to a pause after itself. Only the answers that were
	// due at the last commit do so: a steady flow of new work would hold each entry until latest.
	due           int
	pause         time.Duration
	until, latest time.Duration // by the loop's uptime
}

const (
	// An entry waits for the next answer for workerPauseCommits commit times, at most for longestWorkerPause.
	workerPauseCommits = 6
	longestWorkerPause = 25 * time.Millisecond
	// longestWorkerGathering bounds all of these pauses together.
	longestWorkerGathering = 50 * time.Millisecond
)

// begin begins the wait after a commit, which has released some activities of orchestrations on workers.
func (w *workerGathering) begin(activities int, took, now time.Duration) {
	w.pause = min(workerPauseCommits*took, longestWorkerPause)
	w.until, w.latest = now+w.pause, now+longestWorkerGathering
	if activities > 0 && !w.slow {
		w.results, w.slow = activities, true
	}
	w.due = w.jobs + 2*w.results // each result leads to a job
}

// activityEnded notes the result of an activity of an orchestration on a worker.
func (w *workerGathering) activityEnded(ran, now time.Duration) {
	w.results, w.slow = max(w.results-1, 0), ran >= longestWorkerPause
	w.answered(now)
}

// jobEnded notes the end of a job that was not slow.
func (w *workerGathering) jobEnded(now time.Duration) {
	w.jobs--
	w.answered(now)
}

func (w *workerGathering) answered(now time.Duration) {
	if w.due > 0 && now < w.until {
		w.due--
		w.until = min(now+w.pause, w.latest)
	}
}

// giveUp ends the wait.
func (w *workerGathering) giveUp() { w.results, w.until = 0, 0 }

// end returns the uptime at which the open entry stops waiting for workers.
func (w *workerGathering) end() time.Duration {
	if w.jobs == 0 && w.results == 0 {
		return 0
	}
	return w.until
}

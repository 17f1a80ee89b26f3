package flowview

import "github.com/reprise-run/reprise/history"

// The functions of this file warn about a change, or return "". They take the state from before or after it.

// StillPaused warns if the runs of a resumed key go on waiting.
func StillPaused(c history.QueueChange, q history.QueueState) string {
	if c.Key != nil && c.Paused != nil && !*c.Paused && q.Set.Paused {
		return "the whole queue is still paused, so the runs of the key go on waiting"
	}
	return ""
}

// StillClosed warns if the attempts of an opened key go on waiting.
func StillClosed(c history.LimiterChange, l history.LimiterState) string {
	if c.Key != nil && c.Open && l.Hold != nil {
		return "the whole limiter is still closed, so the attempts of the key go on waiting"
	}
	return ""
}

// LateRefusals warns about a limit on the waiting runs of a queue.
func LateRefusals(q history.QueueState) string {
	if q.Declared != nil && !q.Declared.MayRefuse() {
		return "the code does not expect refusals, so the first starts beyond a limit on waiting runs are acknowledged, and their instances then fail"
	}
	return ""
}

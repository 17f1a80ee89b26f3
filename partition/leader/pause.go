package leader

import "github.com/reprise-run/reprise/history"

// A leader can only begin paused. Then it has no attempt, timer or episode in memory, and only chores would
// load or start one. So a pause is a shorter list of chores, and the refusal of requests. The exception is a child
// that its parent's message rewinds: that schedules activities, which [activities.dispatch] holds back.
// Messages between instances still reach their inboxes.

// pauseIfAsked pauses a loop that has not taken a step yet.
func (l *loop) pauseIfAsked() {
	if l.paused = l.readers.paused(); l.paused {
		l.chooseChores()
	}
}

// stillPaused reports whether the loop is paused. If the cluster has been resumed, it resumes the loop.
func (l *loop) stillPaused() bool {
	if l.paused && !l.readers.paused() {
		l.paused = false
		l.chooseChores()
		l.thawAfterRestore()
	}
	return l.paused
}

// allowedWhilePaused reports whether a command only stops an instance, or changes a queue or a limiter. An operator
// may want that before all continue. A run that gets a place meanwhile has no turn, and nobody is given a permit.
func allowedWhilePaused(c command) bool {
	switch c.(type) {
	case *terminateCommand, *suspendCommand, *changeQueueCommand, *changeLimiterCommand:
		return true
	}
	return false
}

func (rd *readers) paused() bool { return rd.cfg.Paused != nil && rd.cfg.Paused() }

// pausedCluster is the cause of all that wait in a paused cluster.
var pausedCluster = history.Cause{Kind: history.WaitsForCapacity, State: history.ClusterPaused, Reason: "the cluster is paused"}

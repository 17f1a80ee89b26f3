package workers

import "github.com/reprise-run/reprise/history"

// An attempt whose time runs out in a worker's queue fails, and then acts all the same. So a worker with threads gets
// an attempt with a timeout only for a thread that is free, as far as the node knows.
//
// Only an item beyond that estimate can show that there are more threads. So the worker also gets a probe: an attempt
// that may have to wait, and whose timeout begins later; see timeouts.go. Probes double while they are answered
// without delay, and when the worker is silent. Call all of this with the pool's mutex held.

// threads estimates how many items a worker runs at a time; 0 unless its SDK is known to have a queue.
func (l *link) threads() int {
	if l.window.threads == 0 {
		return 0
	}
	return max(l.window.threads, l.backlog.width)
}

// activitiesInOrder yields the activities of a worker in the order in which it begins them.
func (l *link) activitiesInOrder(yield func(*lease) bool) {
	for _, le := range l.backlog.activities {
		if !yield(le) {
			return
		}
	}
	for _, le := range l.queue {
		if le.activity != nil && !le.sent && !yield(le) {
			return
		}
	}
}

// hasFreeThread reports whether another activity would begin at once.
func (l *link) hasFreeThread() bool {
	return l.threads() == 0 || len(l.places[history.ActivityWork])+len(l.places[history.EntityWork]) < l.threads()
}

// takesTimed reports whether a worker may get another attempt with a timeout. Activities without one do not count as
// probes, or a backlog of them would keep it out for ever.
func (l *link) takesTimed() bool {
	if l.hasFreeThread() {
		return true
	}
	place, probes := len(l.places[history.EntityWork]), 0
	for le := range l.activitiesInOrder {
		if place++; place > l.threads() && le.activity.Timeout > 0 {
			probes++
		}
	}
	return probes < l.probeLimit()
}

// probeLimit returns how many probes a worker gets. Uneven durations look like delays, but they also show the width.
// So a worker may always have twice that, as in [link.activityLimit].
func (l *link) probeLimit() int { return max(l.window.probes, 2*l.backlog.width-l.threads()) }

// resizeProbes learns from the answer to an activity.
func (l *link) resizeProbes(le *lease, prompt bool) {
	switch w := &l.window; {
	case le.activity.Timeout == 0 || le.depth+len(l.places[history.EntityWork]) <= l.threads():
	case prompt:
		w.probes = min(w.probes+1, l.activityLimit())
	default:
		w.probes = max(w.probes/2, 1)
	}
}

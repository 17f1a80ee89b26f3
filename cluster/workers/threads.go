package workers

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// An attempt whose time runs out in a worker's queue fails, and then acts all the same. So a worker with threads gets
// an attempt with a timeout only for a thread that is free, as far as the node knows.
//
// Only an item beyond that estimate can show that there are more threads. So the worker also gets a probe: an attempt
// whose timeout begins when a thread is free for it, or when it is seen to run. Probes double while they are answered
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
	return l.threads() == 0 || len(l.places[history.ActivityWork]) < l.threads()
}

// takesTimed reports whether a worker may get another attempt with a timeout. Activities without one do not count as
// probes, or a backlog of them would keep it out for ever.
func (l *link) takesTimed() bool {
	if l.hasFreeThread() {
		return true
	}
	place, probes := 0, 0
	for le := range l.activitiesInOrder {
		if place++; place > l.threads() && le.activity.Timeout > 0 {
			probes++
		}
	}
	return probes < l.window.probes
}

// startTimeout lets the timeout of an attempt count from now, unless it has none or that has begun.
func (p *Pool) startTimeout(le *lease) {
	if le.activity.Timeout > 0 && le.withdrawal == nil {
		le.withdrawal = time.AfterFunc(le.activity.Timeout, func() { p.withdraw(le) })
	}
}

// startProbes starts the timeouts of the probes that wait no more. Attempts that have timed out count as gone, so that
// a probe in a frozen worker times out, too.
func (p *Pool) startProbes(l *link) {
	if !l.window.probing {
		return
	}
	l.window.probing = false
	ahead := 0
	for le := range l.activitiesInOrder {
		if ahead < l.threads() || le.sent && le.number <= l.backlog.newestAnswered {
			p.startTimeout(le)
		}
		if le.activity.Timeout > 0 && le.withdrawal == nil {
			l.window.probing = true
		}
		if le.done != nil {
			ahead++
		}
	}
}

// resizeProbes learns from the answer to an activity that has taken so long.
func (l *link) resizeProbes(le *lease, took time.Duration) {
	switch w := &l.window; {
	case le.activity.Timeout == 0 || le.depth <= l.threads():
	case took <= w.shortest+w.shortest/8:
		w.probes = min(w.probes+1, l.activityLimit())
	default:
		w.probes = max(w.probes/2, 1)
	}
}

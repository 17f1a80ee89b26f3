package leader

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Whatever makes the leader slow, the [pace] turns it into instances that wait in their lines. So the lines
// alone decide whether a client may add work. Activities and parked instances wait elsewhere, and do not count.

const (
	// shortWait is a wait that says nothing about the speed of a line.
	shortWait = 250 * time.Millisecond
	// leastServed is how many instances a line is assumed to have served while its first one waited. Otherwise
	// a few instances behind one slow commit would look like a backlog without end.
	leastServed = 16
	// generations is how many levels of children count as the work of an orchestrator.
	generations = 4
)

// refuseIfBehind refuses a request for a new instance if too much work with its name waits.
func (l *loop) refuseIfBehind(q *request, name string) (refused bool) {
	err := l.instances.runnable.refusal(q.instance.Hub, name)
	if err != nil {
		q.done <- outcome{err: err}
	}
	return err != nil
}

// refusal returns an [api.OverloadError] if a client must not start more instances with a name, because too
// much of their work waits.
func (tq *turnQueues) refusal(hub history.TaskHub, name string) error {
	q := tq.queues[queueName{hub, name}]
	for n := 0; q != nil && !q.hub.urgent && n <= generations; n, q = n+1, q.children {
		for _, line := range q.lines() {
			wait := tq.expectedWait(line)
			if wait > tq.cfg.Limits.Backlog || line.overflow.exists || len(line.waiting) > 0 && tq.room(line) <= 0 {
				// The caller comes back before the line is empty.
				return overloaded(fmt.Sprintf("%d instances of %q wait for their turn", q.backlog(), q.queueName.name), wait/2)
			}
		}
	}
	return nil
}

// expectedWait returns how long an instance would wait that joins a line now, if the line moves as it did
// while its first instance waited. That wait alone would tell too late: by then a flood has left many seconds
// of work behind it.
func (tq *turnQueues) expectedWait(line *turnLine) time.Duration {
	waited := tq.waited(line)
	if waited < shortWait {
		return 0
	}
	served := max(line.served-line.waiting[0].served, leastServed, tq.pace.allowance)
	return waited / time.Duration(served) * time.Duration(len(line.waiting))
}

// waited returns how long the first instance of a line has waited.
func (tq *turnQueues) waited(line *turnLine) time.Duration {
	if len(line.waiting) == 0 {
		return 0
	}
	return tq.uptime - line.waiting[0].since
}

// backlog returns about how many instances wait in a queue.
func (q *turnQueue) backlog() int {
	return q.length() + q.turns.overflow.count + q.starts.overflow.count + q.firsts.overflow.count
}

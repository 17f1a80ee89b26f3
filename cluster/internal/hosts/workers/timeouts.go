package workers

import (
	"fmt"
	"math"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// On a worker with threads, the timeout of an attempt counts from when [link.hasBegun] says so. A worker that hangs
// shows nothing, so it also counts from when a thread should be free. For that, the node waits only so long for items
// whose answer nobody wants. The patience of the lease bounds the wait for all others.
const (
	// earlierItemsTime is how long after its beginning a stream may share the threads with an earlier one.
	earlierItemsTime = lastWorkerGrace
	// hungAfter is how long withdrawn attempts hold the threads of a worker that answers nothing.
	hungAfter = 5 * time.Minute
)

// startTimeouts starts the timeouts of the attempts that wait no more. Call with mu held.
func (p *Pool) startTimeouts(l *link) {
	if !l.window.deferred {
		return
	}
	l.window.deferred = false
	settled, silent := time.Since(l.Connected) >= earlierItemsTime, time.Since(l.backlog.moved) >= hungAfter
	ahead, hung := 0, false
	for le := range l.activitiesInOrder {
		if le.done == nil {
			if hung = hung || silent && time.Since(le.withdrawn) >= hungAfter; hung {
				continue
			}
		} else if le.activity.Timeout > 0 && le.withdrawal == nil {
			if l.hasBegun(le) || settled && ahead+l.operationsAhead(le) < l.threads() {
				p.startTimeout(le)
			} else {
				l.window.deferred = true
			}
		}
		ahead++
	}
}

// operationsAhead counts the runs of operations that may get a thread before an attempt.
func (l *link) operationsAhead(le *lease) int {
	if !le.sent {
		return len(l.places[history.EntityWork])
	}
	return sentBefore(le, l.backlog.operations)
}

// startTimeout lets the timeout of an attempt count from now, unless it has none or that has begun. Call with mu held.
func (p *Pool) startTimeout(le *lease) {
	if le.activity.Timeout <= 0 || le.withdrawal != nil {
		return
	}
	le.deadline = time.Now().Add(le.activity.Timeout)
	le.withdrawal = time.AfterFunc(le.activity.Timeout, func() {
		p.mu.Lock()
		p.unlockAndWithdraw(le, timeoutOf(le.activity))
	})
}

func timeoutOf(task *contract.ActivityTask) *history.Failure {
	return &history.Failure{Type: history.FailureTimeout, Code: reprise.ErrTimeout.ErrorCode(),
		Message: fmt.Sprintf("attempt %d of activity %q took longer than %v", task.Number, task.Name, task.Timeout)}
}

// TimeLeft returns in how long the attempts of the workers time out; the longest duration while no timeout runs.
func (p *Pool) TimeLeft() map[contract.AttemptID]time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	left := map[contract.AttemptID]time.Duration{}
	for _, l := range p.allLinks() {
		for le := range l.activitiesInOrder {
			left[le.activity.Attempt] = math.MaxInt64
			if le.withdrawal != nil {
				left[le.activity.Attempt] = time.Until(le.deadline)
			}
		}
	}
	return left
}

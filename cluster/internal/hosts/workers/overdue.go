package workers

import (
	"fmt"
	"math"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// The time of an item counts from when the worker may have begun it. An activity or a run of operations is given up
// when its time is over. A step is overdue then, but its answer counts as long as its [search] goes on.
const (
	// After repeatAfter times its limit, the worker gets the item once more, because it may have lost it.
	repeatAfter = 2
	// After giveUpAfter times its limit, the item frees its place, and the instance is parked.
	giveUpAfter = 10
)

// limitOf returns the time for a step or a run of operations. A worker answers only after the last operation.
func (c *Config) limitOf(it *item) time.Duration {
	if it.Work.Kind == history.EntityWork {
		return times(max(it.Operations, 1), c.OperationTimeout)
	}
	return c.StepTimeout
}

// times multiplies without overflow: a setting may mean "for ever".
func times(n int, d time.Duration) time.Duration {
	return time.Duration(n) * min(d, math.MaxInt64/time.Duration(n))
}

// mayAct reports whether an item may have effects. A replay has none, so several workers may have it.
func (it *item) mayAct() bool { return it.Work.Kind != history.OrchestratorWork }

// watch ends a worker's overdue leases. It returns when the worker has disconnected.
func (p *Pool) watch(l *link) {
	// A lease may end late, by a tenth of its limit or by a second, whichever is less.
	interval := min(p.cfg.StepTimeout/10, p.cfg.ActivityTimeout/10, p.cfg.OperationTimeout/10, time.Second)
	tick := time.Tick(max(interval, time.Millisecond))
	for {
		select {
		case <-tick:
			p.endOverdue(l)
		case <-l.ctx.Done():
			return
		}
	}
}

// endOverdue withdraws the leases that nobody wants, and handles those that a worker has not answered in time.
func (p *Pool) endOverdue(l *link) {
	for _, le := range p.leasesOf(l) {
		if le.ctx.Err() != nil {
			p.withdraw(le)
		}
	}
	now := time.Now()
	p.mu.Lock()
	for _, le := range l.backlog.activities {
		p.noteIfBegun(le)
	}
	p.startTimeouts(l)
	overdue, working := l.overdueLeases(now)
	if len(l.places[history.ActivityWork]) == 0 && now.Sub(l.backlog.moved) > stallTime {
		l.rest()
	}
	changed := p.judgeSilence(l, overdue, now)
	p.mu.Unlock()
	if changed {
		p.publish()
	}
	for _, le := range overdue {
		p.handleOverdue(le, now, working)
	}
}

// overdueLeases advances the clocks of the leases, and returns those whose time is over. working says whether an
// activity or operation is within its time. Call with the pool's mutex held.
func (l *link) overdueLeases(now time.Time) (overdue []*lease, working bool) {
	b := &l.backlog
	for le := range l.leases {
		if !le.begun && b.moved.After(le.since) {
			le.since = b.moved
		}
		le.begun = le.begun || b.overtaken(le)
		if l.mayHaveLost(le, now) {
			le.repeated, l.queue = true, append(l.queue, le)
			chans.Signal(l.wake)
		}
		switch {
		case now.Sub(le.since) < le.patience:
			working = working || le.activity != nil || le.mayAct() && le.sent
		case le.activity != nil || !b.mayWait(le):
			overdue = append(overdue, le)
		}
	}
	return overdue, working
}

// mayHaveLost reports whether a worker should get a step once more. Call with the pool's mutex held.
func (l *link) mayHaveLost(le *lease, now time.Time) bool {
	return !le.mayAct() && l.sendsTokens && le.sent && !le.repeated && le.wanted() && now.Sub(le.since)/le.patience >= repeatAfter
}

// handleOverdue handles a lease whose time is over. A worker that has never sent a token either answers nothing at
// all, or its late answer could be taken for that of the next item. So the lease lasts until that worker is
// disconnected, which happens as soon as it has no activity or operation that is within its time.
func (p *Pool) handleOverdue(le *lease, now time.Time, working bool) {
	l := le.link
	p.mu.Lock()
	if _, lasts := l.leases[le]; !lasts {
		p.mu.Unlock()
		return
	}
	if !le.overdue {
		p.noteUnseen(le)
		le.overdue, l.timedOut = true, now
		defer p.cfg.Log.Warn("worker did not answer in time", "worker", l.Name, "taskhub", string(l.Hub),
			"instance", string(le.Position.Instance), "name", le.Work.Name, "limit", le.patience)
	}
	switch over := le.mayAct() || now.Sub(le.since)/le.patience >= giveUpAfter; {
	case !l.sendsTokens && !working:
		l.disconnect(fmt.Errorf("%w within %v for %v of instance %q", ErrSilent, le.patience, le.Work, le.Position.Instance))
		p.release(le)
	case !l.sendsTokens && le.sent && over:
		le.begun, l.lost = true, le
		l.backlog.remove(le)
	case over, l.sendsTokens && le.done == nil:
		p.release(le)
	default:
		p.mu.Unlock()
		return
	}
	l.timedOut = now
	r := l.refusal(fmt.Sprintf("did not answer within %v", le.patience))
	if le.activity != nil && l.threads() > 0 {
		l.backlog.width = 0                     // a lost answer has looked like another thread
		if le.sent && le.activity.Timeout > 0 { // or it could go from one hung worker to the next for ever
			r = reply{failure: timeoutOf(le.activity)}
		}
	}
	p.unlockAndReply(le, r)
}

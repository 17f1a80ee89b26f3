package activities

import (
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition/leader"
)

// The pause before a request to end is repeated doubles within these bounds.
const minAskPause, maxAskPause = 250 * time.Millisecond, 4 * time.Second

// AskToEnd is for [leader.Config].AskToEnd. It repeats the request until the attempt has ended: a message may be lost,
// and a Go worker may be between two connections.
func (d *Dispatcher) AskToEnd(id contract.AttemptID, reason string) {
	request := cancellation{Attempt: id, Reason: reason, Awaited: true}
	if d.cancel(request) {
		d.tellLeaders([]contract.AttemptID{id}, (*leader.Leader).AttemptsRefused)
		return
	}
	d.cfg.Tasks.Go(func() {
		for pause := minAskPause; d.awaitsResult(id); pause = min(2*pause, maxAskPause) {
			select {
			case <-time.After(pause):
				d.cancel(request)
			case <-d.cfg.Ctx.Done():
				return
			}
		}
	})
}

func (d *Dispatcher) awaitsResult(id contract.AttemptID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.attempts[id]
	return a != nil && (a.canceled == nil || a.canceled.Awaited)
}

// takeCancellation acts on a cancellation of either kind.
func (w *Runner) takeCancellation(c cancellation) {
	if !c.Awaited {
		w.cancelAttempt(c.Attempt, c.Reason)
		return
	}
	w.mu.Lock()
	a := w.attempts[c.Attempt]
	// The Durable Task protocol has no such request. Its workers hear of it at their next heartbeat.
	if a != nil && !a.task.ForWorker && a.result == nil && a.giveUp == nil {
		a.giveUp = contract.AskToEnd(w.ctx, a.cancel, &reprise.CanceledError{Reason: c.Reason})
	}
	w.mu.Unlock()
	if a != nil && a.lease != nil {
		a.lease.AskToEnd(c.Reason)
	}
}

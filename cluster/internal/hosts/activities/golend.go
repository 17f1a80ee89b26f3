package activities

import (
	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// lendInGo passes an attempt on to a Go worker. Call with mu held.
func (w *Runner) lendInGo(from peer.NodeID, p *workPartition, task contract.ActivityTask) verdict {
	if w.refusesAll() || w.cfg.Gateway == nil || w.lent.full() {
		return verdictNoWorker // the dispatcher tries again by itself
	}
	if refusal := w.crowds(from, &task); refusal != 0 {
		return refusal
	}
	limits, refusal := w.admit(w.goScopeOf(&task), &task, from)
	if refusal != 0 {
		return refusal
	}
	a, activity := &attempt{task: task, limits: limits}, task.Name
	lease, why := w.cfg.Gateway.Take(&a.task, w.goHooks(a), from, func() { w.tellRoom(from, activity) })
	if lease != nil {
		w.beginInGo(p, a, lease)
		return verdictTaken
	}
	for _, g := range limits {
		g.count(&task, -1)
		g.inCluster.Tokens++
	}
	switch why {
	case gateway.Limited:
		return verdictLimited
	case gateway.Crowded:
		return verdictNoSlot
	}
	return verdictNoWorker
}

// beginInGo adds an attempt that a Go worker has, and that counts in its limits already. Call with mu held.
func (w *Runner) beginInGo(p *workPartition, a *attempt, lease *gateway.Lease) {
	a.lease = lease
	w.lent.running++
	w.lent.byUser[userOf(&a.task)]++
	w.begin(p, a)
}

// goHooks returns the hooks for an attempt. They wait for mu, and so for beginInGo.
func (w *Runner) goHooks(a *attempt) gateway.Hooks {
	return gateway.Hooks{
		Beat: func(progress history.Payload) { w.beat(a, progress) },
		Ended: func(result contract.ActivityResult, returned <-chan struct{}) {
			w.mu.Lock()
			if result.Lost && result.Progress == nil {
				result.Progress = a.heart.progress
			}
			w.mu.Unlock()
			if returned == nil {
				w.finish(a, result, nil)
			} else {
				go w.finish(a, result, returned) // it blocks until the function returns; begin has counted it in Tasks
			}
		},
	}
}

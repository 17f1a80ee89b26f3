package engine

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// retry is a timer or an attempt with which the code tries a step again.
type retry struct {
	promise *Promise
	about   history.CodeRetry
}

// Retrying says that a decision serves to try a failed step again. Episodes report that while the decision has no
// outcome. It does not change the history.
func (h *Handle) Retrying(p *Promise, about history.CodeRetry) {
	if x := h.x; x.pending[p.id] == p {
		about.Decision = p.id
		x.retries = append(x.retries, retry{p, about})
	}
}

// OnRetry sets the function that hears of [Handle.NoteRetry], except on replay. Package reprisetest uses it.
func (h *Handle) OnRetry(fn func(history.InstanceID, *history.RetryPolicy, int, error)) {
	h.x.onRetry = fn
}

// NoteRetry says that the code repeats a failed attempt by a policy.
func (h *Handle) NoteRetry(policy *history.RetryPolicy, attempt int, err error) {
	if h.x.onRetry != nil && !h.Quiet() {
		h.x.onRetry(h.x.identity.Instance, policy, attempt, err)
	}
}

// CreateBackOff is [Handle.CreateTimer] for the wait after a try has failed. try is the ID of its decision.
func (h *Handle) CreateBackOff(try int32, fireAt time.Time, settled func(*Promise)) *Promise {
	if x := h.x; !x.keys.steps.ids.IsZero() {
		x.notes.sinceTry = x.nextID - try
		defer func() { x.notes.sinceTry = 0 }()
	}
	return h.CreateTimer(fireAt, settled)
}

// AllowJitter lets the timer that was just created fire up to so much later. It does not change the history.
func (h *Handle) AllowJitter(timer *Promise, most time.Duration) {
	if x, n := h.x, len(h.x.decided); most > 0 && n > 0 && x.decided[n-1].ID == timer.id && x.pending[timer.id] == timer {
		x.jitter = append(x.jitter, history.TimerJitter{TimerID: timer.id, Most: most})
	}
}

// pendingRetries returns the oldest retries that have no outcome. It forgets the others that it meets.
func (x *Execution) pendingRetries() (oldest []history.CodeRetry) {
	var kept []retry
	read := 0
	for ; read < len(x.retries) && len(kept) < history.MaxCodeRetries; read++ {
		if r := x.retries[read]; x.pending[r.promise.id] == r.promise {
			kept, oldest = append(kept, r), append(oldest, r.about)
		}
	}
	clear(x.retries[:read])
	x.retries = x.retries[read-len(kept):]
	copy(x.retries, kept)
	return oldest
}

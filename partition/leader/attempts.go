package leader

import (
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// runningAttempts tells readers which activities run. Only the loop changes it.
type runningAttempts struct {
	mu sync.RWMutex
	by map[contract.AttemptID]runningAttempt // the keys have no fence
}

type runningAttempt struct {
	fence history.Fence
	began time.Time // zero: an earlier leader dispatched it
	// lastSign is when this leader last heard of it: at its start, a heartbeat or a write to a stream.
	lastSign      time.Time
	interruptions int // see [partition.Activity]
}

func (r *runningAttempts) set(id contract.AttemptID, run runningAttempt) {
	run.fence, id.Fence = id.Fence, history.Fence{}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.by[id] = run
}

// noteSign notes a sign of life, if it is that of a running attempt.
func (r *runningAttempts) noteSign(id contract.AttemptID, now time.Time) {
	fence := id.Fence
	id.Fence = history.Fence{}
	r.mu.Lock()
	defer r.mu.Unlock()
	if run, ok := r.by[id]; ok && run.fence == fence {
		run.lastSign = now
		r.by[id] = run
	}
}

func (r *runningAttempts) remove(id contract.AttemptID) {
	id.Fence = history.Fence{}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.by, id)
}

// find looks up an activity by an ID without a fence.
func (r *runningAttempts) find(id contract.AttemptID) (runningAttempt, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	run, ok := r.by[id]
	return run, ok
}

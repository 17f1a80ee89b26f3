package leader

import (
	"sync"
	"time"

	"github.com/reprise-run/reprise/history"
)

// runningAttempts tells readers which activities run. Only the loop changes it.
type runningAttempts struct {
	mu sync.RWMutex
	by map[AttemptID]runningAttempt // the keys have no fence
}

type runningAttempt struct {
	fence history.Fence
	began time.Time // zero: an earlier leader dispatched it
}

func (r *runningAttempts) set(id AttemptID, began time.Time) {
	run := runningAttempt{fence: id.Fence, began: began}
	id.Fence = history.Fence{}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.by[id] = run
}

func (r *runningAttempts) remove(id AttemptID) {
	id.Fence = history.Fence{}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.by, id)
}

// find looks up an activity by an ID without a fence.
func (r *runningAttempts) find(id AttemptID) (runningAttempt, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	run, ok := r.by[id]
	return run, ok
}

package executor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/fairclock"
)

var errClosed = errors.New("the node is stopping")

// turn is running user code: an episode, a query, operations of an entity, or deferred
// functions of an execution that is unloaded.
type turn struct {
	key       contract.ExecutionKey
	name      string
	since     time.Time
	label     string // of its goroutines
	unloading bool
	mark      uint64 // of the execution afterwards

	local    atomic.Pointer[localCall] // the one that it waits for
	reserves atomic.Bool               // it waits for memory

	// Guarded by watch.mu.
	reported  bool      // it was logged as stuck
	waited    time.Time // when it was last seen waiting for memory
	stopwatch fairclock.Stopwatch

	// Guarded by the executor's mutex.
	abandoned bool          // its outcome is discarded
	asks      bool          // it is an abandoned query
	done      chan struct{} // closed when the code has yielded; nil if nothing waits for that
}

// ended returns a channel that is closed when the turn ends. Call with the executor's mutex
// held.
func (t *turn) ended() <-chan struct{} {
	if t.done == nil {
		t.done = make(chan struct{})
	}
	return t.done
}

// ending is the end of a turn, for [waitForAll].
type ending struct {
	instance history.InstanceID
	ended    <-chan struct{}
}

// ending returns the end of the turn. Call with the executor's mutex held.
func (t *turn) ending() ending { return ending{t.key.Instance, t.ended()} }

// end ends the turn and wakes those who wait for it. Call with the executor's mutex held.
func (t *turn) end() {
	if t.done != nil {
		close(t.done)
	}
}

// awaitTurn waits until no code of the owner (an execution or an entity) runs, or ctx is
// done. Call with mu held; it is released during the wait.
func awaitTurn[Owner comparable](ctx context.Context, mu *sync.Mutex, busy map[Owner]*turn, owner Owner) {
	for busy[owner] != nil && ctx.Err() == nil {
		ended := busy[owner].ended()
		mu.Unlock()
		select {
		case <-ended:
		case <-ctx.Done():
		}
		mu.Lock()
	}
}

// waitForAll waits until all turns have ended, or ctx is done.
func waitForAll(ctx context.Context, all []ending) error {
	for _, t := range all {
		select {
		case <-t.ended:
		case <-ctx.Done():
			return fmt.Errorf("close the executor: instance %q: %w", t.instance, ctx.Err())
		}
	}
	return nil
}

package stall

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

// Watch takes a long gap between two looks for a stall. So its owner must look several times within the limit. Whoever
// is about to begin work looks, too, because it may wake up before the owner's timer. It is safe for concurrent use.
// A nil Watch never sees a stall.
type Watch struct {
	limit time.Duration

	mu     sync.Mutex // guards the fields below
	looked time.Time
	woke   time.Time
}

// NewWatch returns a watch for stalls that are longer than limit.
func NewWatch(limit time.Duration) *Watch { return &Watch{limit: limit, looked: time.Now()} }

// Look returns when the last stall has ended; zero if there was none.
func (w *Watch) Look() (woke time.Time) {
	if w == nil {
		return time.Time{}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.looked) > w.limit {
		w.woke = now
	}
	w.looked = now
	return w.woke
}

const (
	// NodeLimit is shorter than the time after which a node that does not answer loses its attempts.
	NodeLimit = 3 * time.Second
	// catchUp is how long a node has after a stall to read what waits, and to learn which leaderships it has lost.
	catchUp = 2 * time.Second
	// lookPause is the time between two looks of [Watch.Run].
	lookPause = 500 * time.Millisecond
)

// CatchingUp reports whether a stall has just ended. A node then begins no work.
func (w *Watch) CatchingUp() bool {
	woke := w.Look()
	return !woke.IsZero() && time.Since(woke) < catchUp
}

// Await waits until [Watch.CatchingUp] is false.
func (w *Watch) Await(ctx context.Context) error {
	for w.CatchingUp() {
		if !chans.Sleep(ctx, lookPause) {
			return ctx.Err()
		}
	}
	return nil
}

// Run looks until ctx is done. It calls caughtUp when work may begin again after a stall.
func (w *Watch) Run(ctx context.Context, caughtUp func()) {
	var told time.Time
	for chans.Sleep(ctx, lookPause) {
		if woke := w.Look(); woke.After(told) && w.Await(ctx) == nil {
			told = w.Look()
			caughtUp()
		}
	}
}

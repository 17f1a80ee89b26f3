package remotecode

import (
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
)

// largeRequestBytes is the size from which on a request of another node needs memory from the pool.
const largeRequestBytes = 1 << 20

// requestCopies is how often the payloads of a request are in memory besides the request itself: in the decoded
// message, in its events, and in the variables of the code.
const requestCopies = 3

// overdraftAfter is how long requests may be refused before one exceeds the pool.
const overdraftAfter = 5 * time.Second

// take takes the memory for a request of another node, and returns a function that gives it back. It does not wait:
// the other node holds memory meanwhile, for which a request of this node may wait.
func (e *Executor) take(request []byte) (give func(), err error) {
	if len(request) < largeRequestBytes {
		return func() {}, nil
	}
	bytes := min(requestCopies*int64(len(request)), e.Replays.Size())
	if e.Replays.TryTake(bytes) {
		return func() { e.Replays.Give(bytes) }, nil
	}
	if !e.overdraft.begin(time.Now()) {
		return nil, fmt.Errorf("%w: the memory of node %s for replays is in use", api.ErrOverloaded, e.self)
	}
	e.Replays.Add(bytes)
	return func() {
		e.Replays.Give(bytes)
		e.overdraft.end()
	}, nil
}

// overdraft lets one request at a time exceed the pool if requests keep being refused. They have no place in the
// pool's queue, so the node's own jobs could keep them out for ever. It is safe for concurrent use.
type overdraft struct {
	mu          sync.Mutex // guards the fields below
	first, last time.Time  // of a series of refusals
	inUse       bool
}

// begin is called for a request that has no room, and reports whether it may run anyway.
func (o *overdraft) begin(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.last) > overdraftAfter {
		o.first = now
	}
	o.last = now
	if o.inUse || now.Sub(o.first) < overdraftAfter {
		return false
	}
	o.inUse = true
	return true
}

func (o *overdraft) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.inUse = false
}

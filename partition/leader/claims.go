package leader

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/memory"
)

const (
	// freeBytes is the memory that a job may use without asking. The places of jobs bound the sum.
	freeBytes = 64 << 10
	// lightBytes is the most that a job takes from the pool for light ones. So it never waits behind large replays.
	lightBytes = 2 << 20
)

// need is memory from one of the node's pools. The zero value needs nothing.
type need struct {
	pool  *memory.Pool
	bytes int64
}

// needOf returns where a job or a read gets so many bytes. One that needs more than its pool takes all of it.
func needOf(b *memory.Budget, bytes int64) need {
	pool := b.Replays
	if bytes <= lightBytes {
		pool = b.LightReplays
	}
	if bytes <= freeBytes || pool == nil {
		return need{}
	}
	return need{pool, min(bytes, pool.Size())}
}

// covers allows for a few more messages. Otherwise an instance that keeps getting some would never have enough.
func (n need) covers(other need) bool {
	return n.bytes+n.bytes/4 >= other.bytes
}

func (n need) give() { n.pool.Give(n.bytes) }

// errMemoryBusy ends a job that would have to wait for memory. It runs again when it has that.
var errMemoryBusy = errors.New("the node's memory for replays is in use")

// claim is the memory of a job. The leader does not know whether the executor must replay the history. So a claim
// covers the messages at first, and grows when the executor asks for the history. It is safe for concurrent use.
type claim struct {
	mu      sync.Mutex // guards the fields below
	held    need
	lacking need // what it could not get
	// A replay for a query may go on after its job has ended. The last of them gives the memory back.
	readers int
	ended   bool
	// expiry gives the memory back if the code hangs. Nobody can free what that holds, but others must not wait for it.
	expiry *time.Timer
}

// grow makes the claim as large as n, or notes that it lacks that. It expires unless it is called again within patience.
func (c *claim) grow(n need, patience time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.held.covers(n) {
		c.giveLocked()
		if !n.pool.TryTake(n.bytes) {
			c.lacking = n
			return false
		}
		c.held = n
	}
	c.extendLocked(patience)
	return true
}

// await makes the claim as large as n while its code runs. If there is no room, it waits for at least large, so that
// a few such jobs finish instead of all growing side by side. That expires soon, because the code may hang.
func (c *claim) await(ctx context.Context, n, large need, patience time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.held.covers(n):
		return
	case c.held.pool == n.pool && c.held.bytes >= large.bytes:
		n.pool.Add(n.bytes - c.held.bytes)
		c.held = n
		c.extendLocked(slowEpisode)
		return
	}
	if c.giveLocked(); !n.pool.TryTake(n.bytes) { // a job that waits holds nothing, so none waits for another
		n, patience = need{large.pool, max(n.bytes, large.bytes)}, slowEpisode
		c.mu.Unlock()
		err := n.pool.Take(ctx, n.bytes)
		if c.mu.Lock(); err != nil {
			return // the leadership has ended
		}
	}
	c.held = n
	c.extendLocked(patience)
}

// extend lets a claim last for patience from now on.
func (c *claim) extend(patience time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.extendLocked(patience)
}

func (c *claim) extendLocked(patience time.Duration) {
	switch {
	case c.held.pool == nil:
	case c.expiry == nil:
		c.expiry = time.AfterFunc(patience, c.give)
	default:
		c.expiry.Reset(patience)
	}
}

// lacks returns what the claim could not get.
func (c *claim) lacks() (_ need, lacks bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lacking, c.lacking.pool != nil
}

// addReaders notes that a read of the history begins (1) or has ended (-1).
func (c *claim) addReaders(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.readers += n; c.ended && c.readers == 0 {
		c.giveLocked()
	}
}

// end is called when the job has ended.
func (c *claim) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended = true; c.readers == 0 {
		c.giveLocked()
	}
}

func (c *claim) give() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.giveLocked()
}

func (c *claim) giveLocked() {
	if c.expiry != nil {
		c.expiry.Stop()
	}
	c.held.give()
	c.held = need{}
}

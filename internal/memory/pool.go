package memory

import (
	"container/list"
	"context"
	"sync"

	"github.com/reprise-run/reprise/internal/chans"
)

// smallBytes is the size up to which a request is small.
const smallBytes = 64 << 10

// Pool counts the bytes that the parts of a node hold for one purpose. It is safe for concurrent use.
// A nil Pool has no limit and counts nothing.
//
// A request gets its bytes if they fit and nobody waits for room. Two exceptions keep requests of all sizes moving:
//
//   - Small requests, of up to 64 KiB, may always hold an eighth of the size together. So large requests never
//     stop them, whether they wait or have filled the pool.
//   - A large request gets its bytes whenever at most a quarter of the pool is used. So even one that is larger
//     than the pool has its turn. A caller that cannot afford such a request must refuse it itself.
//
// Give bytes back in the portions in which they were taken. Otherwise [Pool.Used] is still exact, but the
// eighth for small requests is not.
type Pool struct {
	size int64

	mu        sync.Mutex // guards the fields below
	used      int64
	usedSmall int64 // the part of used that small requests hold
	// The claims that wait, oldest first.
	small, large list.List
	notified     map[chan<- struct{}]struct{} // see [Pool.TakeOrNotify]
}

// claim is a request that waits.
type claim struct {
	bytes   int64
	granted func()
	queued  bool
}

// NewPool returns a pool of the given size in bytes.
func NewPool(size int64) *Pool { return &Pool{size: size} }

// TryTake takes n bytes if it can do so without waiting, and reports whether it did.
func (p *Pool) TryTake(n int64) bool { return p.TakeOrNotify(n, nil) }

// TakeOrNotify is [Pool.TryTake] for a loop that must not block. If it fails, c gets one value when bytes are
// next given back, unless c is full. The loop then tries again. It has no place in the queue meanwhile:
// use [Pool.TakeLater] if a large request must not be overtaken for ever.
func (p *Pool) TakeOrNotify(n int64, c chan<- struct{}) bool {
	if p == nil {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.take(n) {
		return true
	}
	if c != nil {
		if p.notified == nil {
			p.notified = make(map[chan<- struct{}]struct{})
		}
		p.notified[c] = struct{}{}
	}
	return false
}

// Take waits until it has taken n bytes. If it returns an error, which is that of ctx, it has taken nothing.
func (p *Pool) Take(ctx context.Context, n int64) error {
	if p.TryTake(n) {
		return nil
	}
	granted := make(chan struct{})
	cancel := p.TakeLater(n, func() { close(granted) })
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
		if !cancel() {
			p.Give(n)
		}
		return ctx.Err()
	}
}

// TakeLater queues a request for n bytes, and calls granted when they are taken. That may happen before it returns,
// or on the goroutine of any caller of [Pool.Give]: granted must not block, nor take a mutex that such a caller holds.
//
// cancel withdraws the request. If it returns false, that was too late: the bytes are taken, and granted is or was called.
func (p *Pool) TakeLater(n int64, granted func()) (cancel func() bool) {
	if p == nil {
		granted()
		return func() bool { return false }
	}
	c := &claim{bytes: n, granted: granted, queued: true}
	p.mu.Lock()
	place := p.queueOf(n).PushBack(c)
	p.grantAndUnlock()
	return func() bool {
		p.mu.Lock()
		withdrawn := c.queued
		if withdrawn {
			c.queued = false
			p.queueOf(n).Remove(place)
			p.notify()
		}
		p.grantAndUnlock()
		return withdrawn
	}
}

// Add counts n bytes without asking for room, because they are in memory already. With a negative n, it is [Pool.Give].
func (p *Pool) Add(n int64) {
	if p == nil || n == 0 {
		return
	}
	p.mu.Lock()
	p.count(n)
	if n > 0 {
		p.mu.Unlock()
		return
	}
	p.notify()
	p.grantAndUnlock()
}

// Give gives n bytes back.
func (p *Pool) Give(n int64) { p.Add(-n) }

// Used returns how many bytes are taken. That may be more than the size.
func (p *Pool) Used() int64 {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// Size returns the size in bytes, which is [Unlimited] for a nil Pool.
func (p *Pool) Size() int64 {
	if p == nil {
		return Unlimited
	}
	return p.size
}

// Full reports whether all of the size is taken.
func (p *Pool) Full() bool { return p.Used() >= p.Size() }

func (p *Pool) queueOf(n int64) *list.List {
	if n <= smallBytes {
		return &p.small
	}
	return &p.large
}

// take takes n bytes for a request that is not queued, if it may have them.
func (p *Pool) take(n int64) bool {
	if n > 0 && (p.queueOf(n).Len() > 0 || !p.fits(n)) {
		return false
	}
	p.count(n)
	return true
}

// fits reports whether the first request in the queue for its size may have n bytes.
func (p *Pool) fits(n int64) bool {
	if n > smallBytes {
		return p.used+n <= p.size || p.used <= p.size/4
	}
	return p.used+n <= p.size && p.large.Len() == 0 || p.usedSmall+n <= p.size/8 || p.used <= 0
}

func (p *Pool) count(n int64) {
	p.used += n
	if -smallBytes <= n && n <= smallBytes {
		p.usedSmall += n
	}
	p.usedSmall = max(0, min(p.usedSmall, p.used))
}

func (p *Pool) notify() {
	if len(p.notified) == 0 {
		return
	}
	for c := range p.notified {
		chans.Signal(c)
	}
	clear(p.notified)
}

// grantAndUnlock takes the bytes for the claims that fit, unlocks the mutex, and tells their owners.
func (p *Pool) grantAndUnlock() {
	var granted []*claim
	for _, queue := range [...]*list.List{&p.large, &p.small} {
		for first := queue.Front(); first != nil && p.fits(first.Value.(*claim).bytes); first = queue.Front() {
			c := queue.Remove(first).(*claim)
			c.queued = false
			p.count(c.bytes)
			granted = append(granted, c)
		}
	}
	p.mu.Unlock()
	for _, c := range granted {
		c.granted()
	}
}

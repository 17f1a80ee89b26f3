package batch

import (
	"context"
	"sync"
)

// maxIdle bounds the goroutines that a [Pool] keeps without work.
const maxIdle = 64

// Pool runs each function on a goroutine of its own, and reuses goroutines whose stacks have grown. It suits
// functions that wait for something. It is safe for concurrent use.
type Pool struct {
	mu     sync.Mutex    // guards the fields below
	idle   []chan func() // the last one has the best chance to be in the processor's cache
	closed bool
}

// NewPool returns a pool that keeps goroutines until ctx is done.
func NewPool(ctx context.Context) *Pool {
	p := &Pool{}
	context.AfterFunc(ctx, p.close)
	return p
}

// Go runs f on a goroutine that runs nothing else meanwhile. The caller bounds the number of functions.
func (p *Pool) Go(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		go p.run(f)
		return
	}
	last := len(p.idle) - 1
	p.idle[last] <- f
	p.idle = p.idle[:last]
}

func (p *Pool) run(f func()) {
	GrowStack()
	next := make(chan func(), 1)
	for ; f != nil; f = <-next {
		f()
		if !p.keep(next) {
			return
		}
	}
}

// keep adds a goroutine to the idle ones, unless it should end.
func (p *Pool) keep(next chan func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle) == maxIdle {
		return false
	}
	p.idle = append(p.idle, next)
	return true
}

func (p *Pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, next := range p.idle {
		close(next)
	}
	p.idle, p.closed = nil, true
}

package cluster

import "sync"

// broadcast wakes all goroutines that wait for a change. The zero value is ready.
type broadcast struct {
	mu    sync.Mutex
	ch    chan struct{}
	fired uint64
}

// wait returns a channel that is closed by the next fire. Ask for it before
// looking at what may change.
func (b *broadcast) wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

func (b *broadcast) fire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fired++
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// count returns how often fire was called.
func (b *broadcast) count() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fired
}

package local

import "sync"

// Broadcast wakes all goroutines that wait for a change. The zero value is ready.
type Broadcast struct {
	mu    sync.Mutex
	ch    chan struct{}
	fired uint64
}

// Wait returns a channel that is closed by the next Fire. Ask for it before
// looking at what may change.
func (b *Broadcast) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Fire wakes all that wait.
func (b *Broadcast) Fire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fired++
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}

// Count returns how often Fire was called.
func (b *Broadcast) Count() uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fired
}

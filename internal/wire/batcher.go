package wire

import (
	"runtime"
	"sync"
)

// maxBatch is how many calls or answers share a message.
const maxBatch = 64

// Batcher puts the calls or answers that are ready at the same time into one message. It is safe for
// concurrent use.
type Batcher[T any] struct {
	queue chan T
	ended chan struct{} // closed when Run returns

	mu   sync.Mutex // serializes the calls of send
	send func([]T)
}

// NewBatcher returns a batcher that sends messages with the function.
func NewBatcher[T any](send func([]T)) *Batcher[T] {
	// A client never fills this: each open call, its cancellation, and that of the call before it.
	return &Batcher[T]{queue: make(chan T, 3*MaxStreamedCalls), ended: make(chan struct{}), send: send}
}

// Run sends what is queued, until stop is closed and the queue is empty.
func (b *Batcher[T]) Run(stop <-chan struct{}) {
	defer close(b.ended)
	for {
		select {
		case first := <-b.queue:
			runtime.Gosched() // one commit wakes many callers; let them join
			batch := make([]T, min(1+len(b.queue), maxBatch))
			batch[0] = first
			for i := 1; i < len(batch); i++ {
				batch[i] = <-b.queue
			}
			b.Send(batch...)
		case <-stop:
			if len(b.queue) == 0 {
				return
			}
		}
	}
}

// Queue leaves an item to Run. It waits while the queue is full. After Run, items are dropped.
func (b *Batcher[T]) Queue(item T) {
	select {
	case b.queue <- item:
	case <-b.ended:
	}
}

// Send sends a message from the caller's goroutine. It may overtake queued items.
func (b *Batcher[T]) Send(items ...T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.send(items)
}

package streambuf

import (
	"context"
	"sync"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
)

const (
	// tableBytes bounds the unconfirmed items of a process, and [history.MaxWrittenBytes] those of one attempt.
	tableBytes = 16 << 20
	// reservedBytes is what an attempt may have even in a full table, so that a partition without a leader does not
	// stop the streams of others. The number of slots bounds the sum.
	reservedBytes = 4 << 10
	// heldBytes bounds a buffer of [NewHeld].
	heldBytes = 4 << 20
	// messageBytes is the size from which a message takes no further batch.
	messageBytes = 1 << 20

	// sendEvery is the shortest time between two rounds of messages. Most of the cost of a stream is for each batch
	// and not for each item, and an item waits half of this time on average.
	sendEvery = 50 * time.Millisecond
	// resendPause is how long a batch waits after no leader took it.
	resendPause = 100 * time.Millisecond
	// checkpointEvery is the shortest time between two checkpoints of an attempt that a leader gets.
	checkpointEvery = time.Second
)

// Table has the buffers of a process. It is safe for concurrent use.
type Table struct {
	holds bool          // it sends nothing
	wake  chan struct{} // capacity 1: unsent has a buffer
	hurry chan struct{} // capacity 1: unsent has one that is being flushed

	mu     sync.Mutex // guards the fields below, and the buffers
	bytes  int
	unsent map[*Buffer]struct{} // those that have something to send, and no batch on its way
	room   chan struct{}        // closed when there may be more room; nil: nobody waits
}

// New returns a table.
func New() *Table {
	return &Table{wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), unsent: make(map[*Buffer]struct{})}
}

// Open returns the buffer for an attempt. End it with [Buffer.End].
func (t *Table) Open(attempt contract.AttemptID) *Buffer { return &Buffer{table: t, attempt: attempt} }

// NewHeld returns a buffer that holds all items until [Buffer.End], as for a local activity.
func NewHeld() *Buffer {
	t := New()
	t.holds = true
	return t.Open(contract.AttemptID{})
}

type tableKey struct{}

// NewContext returns a context whose attempts use t.
func NewContext(ctx context.Context, t *Table) context.Context {
	return context.WithValue(ctx, tableKey{}, t)
}

// FromContext returns the table of [NewContext], or nil.
func FromContext(ctx context.Context) *Table {
	t, _ := ctx.Value(tableKey{}).(*Table)
	return t
}

// Run passes batches to send until ctx is done. Each call has batches of one partition, for one message. send must
// not block, and must see to it that each batch is settled.
func (t *Table) Run(ctx context.Context, send func([]Batch)) {
	pause := time.NewTimer(sendEvery)
	defer pause.Stop()
	for {
		select {
		case <-t.wake:
		case <-ctx.Done():
			return
		}
		pause.Reset(sendEvery)
		sendAll(t.due(time.Now(), false), send)
		for paused := true; paused; {
			select {
			case <-pause.C:
				paused = false
			case <-t.hurry:
				sendAll(t.due(time.Now(), true), send)
			case <-ctx.Done():
				return
			}
		}
	}
}

func sendAll(due map[uint32][]Batch, send func([]Batch)) {
	for _, all := range due {
		for len(all) > 0 {
			n := 0
			for bytes := 0; n < len(all) && bytes < messageBytes; n++ {
				bytes += all[n].Written.Bytes() + len(all[n].Attempt.Instance) + batchOverhead
			}
			send(all[:n:n])
			all = all[n:]
		}
	}
}

// batchOverhead is about what a batch takes in a message besides its items and the ID of its instance.
const batchOverhead = 256

// due takes the batches that are due, by partition.
func (t *Table) due(now time.Time, onlyFlushed bool) map[uint32][]Batch {
	due := make(map[uint32][]Batch)
	t.mu.Lock()
	defer t.mu.Unlock()
	for b := range t.unsent {
		if onlyFlushed && b.flushes == 0 {
			continue
		}
		if batch, ok := b.take(now); ok {
			due[b.attempt.Partition] = append(due[b.attempt.Partition], batch)
			delete(t.unsent, b)
		} else {
			chans.Signal(t.wake) // a hurry would spin until it is due
		}
	}
	return due
}

// mark makes Run look at a buffer, if that has something to send. Call with mu held.
func (t *Table) mark(b *Buffer) {
	if b.sending || b.refusal != nil || b.bytes == 0 && b.progress == nil {
		return
	}
	t.unsent[b] = struct{}{}
	chans.Signal(t.wake)
	if b.flushes > 0 {
		chans.Signal(t.hurry)
	}
}

// awaitRoom returns when there may be more room. Call with mu held; it is released during the wait.
func (t *Table) awaitRoom(ctx context.Context) error {
	if t.room == nil {
		t.room = make(chan struct{})
	}
	room := t.room
	t.mu.Unlock()
	defer t.mu.Lock()
	select {
	case <-room:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// tellRoom wakes the writes that wait. Call with mu held.
func (t *Table) tellRoom() {
	if t.room != nil {
		close(t.room)
		t.room = nil
	}
}

package peer

import (
	"sync"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/memory"
)

// fairness is how many pieces may overtake a waiting piece of a lower class. Then that piece is
// sent, so that load cannot block snapshots for ever.
const fairness = 16

// outbox holds the messages that wait to be sent on a connection. It is safe for concurrent use, but
// only one goroutine may call next.
type outbox struct {
	mu      sync.Mutex
	queues  [Bulk + 1]outQueue
	ahead   [Bulk + 1]int // how many pieces have overtaken this class since it last sent one
	waiting chan struct{} // capacity 1: has a value after put
}

type outQueue struct {
	messages []*message
	bytes    int
	offset   int          // how much of the first message was sent
	counted  *memory.Pool // counts the messages that are longer than a piece; may be nil
}

func newOutbox() *outbox { return &outbox{waiting: make(chan struct{}, 1)} }

// countIn makes the long messages count in a pool, and no longer in the one before. It may be nil.
func (o *outbox) countIn(p *memory.Pool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for class := range o.queues {
		q := &o.queues[class]
		for _, m := range q.messages {
			q.counted.Give(countedBytes(m))
			p.Add(countedBytes(m))
		}
		q.counted = p
	}
}

func countedBytes(m *message) int64 {
	if len(m.body) <= pieceBytes {
		return 0
	}
	return int64(len(m.body))
}

// put queues a message. It returns false if the queue of its class is full.
func (o *outbox) put(m *message) bool {
	o.mu.Lock()
	q := &o.queues[m.class]
	if n := len(q.messages); n > 0 && (n >= maxQueuedMessages || q.bytes+len(m.body) > maxQueuedBytes) {
		o.mu.Unlock()
		return false
	}
	q.messages = append(q.messages, m)
	q.bytes += len(m.body)
	q.counted.Add(countedBytes(m))
	o.mu.Unlock()
	chans.Signal(o.waiting)
	return true
}

// next appends the frame of the next piece to dst. It returns false if no message waits.
func (o *outbox) next(dst []byte) ([]byte, bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	chosen := -1
	for class := range o.queues {
		o.queues[class].dropAbandoned()
		if len(o.queues[class].messages) == 0 {
			continue
		}
		if chosen < 0 {
			chosen = class
		} else if o.ahead[class]++; o.ahead[class] >= fairness {
			chosen = class
		}
	}
	if chosen < 0 {
		return dst, false
	}
	o.ahead[chosen] = 0
	q := &o.queues[chosen]
	m := q.messages[0]
	dst, next, done := appendPiece(dst, m, q.offset)
	q.offset = next
	if done {
		q.removeFirst()
	}
	return dst, true
}

// dropAbandoned removes requests whose callers have given up, up to the first other message. A
// request whose first piece was sent must be sent whole.
func (q *outQueue) dropAbandoned() {
	for q.offset == 0 && len(q.messages) > 0 && q.messages[0].abandoned() {
		q.removeFirst()
	}
}

func (q *outQueue) removeFirst() {
	q.offset = 0
	q.bytes -= len(q.messages[0].body)
	q.counted.Give(countedBytes(q.messages[0]))
	q.messages[0] = nil
	if len(q.messages) == 1 {
		q.messages = q.messages[:0] // the next message needs no allocation
		return
	}
	q.messages = q.messages[1:]
}

package leader

import (
	"context"
	"time"
)

const (
	// largeRequestBytes is the payload above which a request waits for memory before the loop gets it.
	largeRequestBytes = 2 << 20
	// writtenCopies is how many copies of a payload exist while it is written: as an event, in rows, and in entries.
	writtenCopies = 3
	// requestRoomTimeout is how long such a request waits before it is refused.
	requestRoomTimeout = 5 * time.Second
)

// awaitRoom takes the memory for writing the payload of a request, and returns how much that is. It comes from the
// share of replays: the turns that follow need as much, so a small node does one or the other.
func (l *Leader) awaitRoom(ctx context.Context, q *request) (taken int64, err error) {
	bytes := payloadBytesOf(q)
	if q.orStart != nil {
		bytes += len(q.orStart.start.Input)
	}
	if bytes <= largeRequestBytes {
		return 0, nil
	}
	return l.takeRoom(ctx, bytes)
}

// takeRoom takes the memory for writing so many bytes.
func (l *Leader) takeRoom(ctx context.Context, bytes int) (taken int64, err error) {
	pool := l.loop.cfg.Memory.Replays
	taken = min(writtenCopies*int64(bytes), pool.Size())
	limited, cancel := context.WithTimeout(ctx, requestRoomTimeout)
	defer cancel()
	if err := pool.Take(limited, taken); err == nil {
		return taken, nil
	} else if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	return 0, overloaded("the leader's node has no memory for more large requests", time.Second)
}

func payloadBytesOf(q *request) int {
	switch r := q.command.(type) {
	case *startCommand:
		return len(r.Input)
	case *raiseCommand:
		return len(r.Data)
	case *signalCommand:
		return len(r.Input)
	case *updateCommand:
		return len(r.Input)
	case *callCommand:
		return len(r.Input)
	}
	return 0
}

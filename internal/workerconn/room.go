package workerconn

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/memory"
)

const (
	// ownBytes is what each connection may always have on its way, so that small work never waits for other workers.
	ownBytes = 32 << 10
	// A call asks for room every roomPoll, for roomTimeout. Its leader has reserved the memory for its body.
	roomPoll, roomTimeout = 5 * time.Millisecond, 2 * time.Second
	// A connection is slow for patientIntervals after one message has taken a whole interval. It ends if one takes
	// that much longer than on the slowest link.
	patientIntervals = 40
)

var errNotReading = fmt.Errorf("%w: it does not read what it is sent", ErrSilent)

// Room is the memory that the connections of a node share. It is safe for concurrent use.
//
// A connection gets half of what the others leave of Sending. Those that are slow, or have a backlog, leave half of
// all to the rest. One frame at a time may exceed it, so that any size can be sent.
type Room struct {
	// Sending counts frames until they have left the node. Receiving counts large messages until they are handled.
	Sending, Receiving *memory.Pool

	mu     sync.Mutex           // guards beyond, and makes a decision one with its count
	beyond *reprisev1.WorkFrame // the one that exceeds Sending; nil: none
}

// share is what a connection has of a [Room]. The connection's mu guards it.
type share struct {
	room    *Room // nil: only maxQueuedBytes applies
	onRoom  func()
	refused bool // since the last call of onRoom
	// leaving is the size of the message that is being sent, and ticks how many intervals have ended since it began.
	leaving, ticks int
	slowFor        int // intervals

	boundsReading bool // only the receiver uses it
	hearing       context.Context
	deafen        context.CancelFunc // ends hearing
	deafSince     time.Time
}

// Share makes the connection one of a node: it uses a room, and outlasts a stall, because it brings no work.
// onRoom is called when work may fit that did not. Call it before [Conn.Run].
func (c *Conn) Share(r *Room, onRoom func()) { c.room, c.onRoom, c.ownStalls = r, onRoom, nil }

// HasRoom reports whether [Conn.Work] would take so many bytes now. It reports false while the other side may be frozen.
func (c *Conn) HasRoom(bytes int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.room == nil {
		return true
	}
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	fits, _ := c.fits(frameBytes + bytes)
	return fits && !c.silence.inDoubt()
}

// Work is [Conn.Note] for what can wait elsewhere, or go to another worker. So it gets [ErrBusy] much sooner.
func (c *Conn) Work(method Method, body []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.offerWork(&reprisev1.WorkFrame{Method: string(method), Body: body})
}

// offerWork queues a frame if the room has a place for it. Call with mu held.
func (c *Conn) offerWork(f *reprisev1.WorkFrame) error {
	r := c.room
	if r == nil || len(f.GetBody()) > MaxBodyBytes || c.ctx.Err() != nil {
		return c.offer(f)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	fits, exceeds := c.fits(sizeOf(f))
	if !fits || c.queuedBytes+sizeOf(f) > maxQueuedBytes {
		c.refused = true
		return ErrBusy
	}
	if c.push(f); exceeds && slices.Contains(c.queue, f) { // it is not if the connection has just ended
		r.beyond = f
	}
	return nil
}

// fits reports whether work may be queued, and whether it exceeds the room. Call with both mutexes held.
func (c *Conn) fits(bytes int) (fits, exceeds bool) {
	r, held := c.room, c.queuedBytes+c.leaving
	free := r.Sending.Size() - r.Sending.Used()
	if r.beyond != nil {
		free += int64(sizeOf(r.beyond))
	}
	if held > ownBytes || c.slowFor > 0 {
		free -= r.Sending.Size() / 2
	}
	if held+bytes <= ownBytes || 2*int64(bytes)+int64(held) <= free {
		return true, false
	}
	exceeds = r.beyond == nil && held <= ownBytes
	c.refused = c.refused || !exceeds
	return exceeds, exceeds
}

// overdrawn reports whether even a note is too much. Call with mu held.
func (c *Conn) overdrawn() bool {
	r := c.room
	return r != nil && c.queuedBytes > ownBytes && r.Sending.Used()-r.Sending.Size() > 2*maxQueuedBytes
}

// give gives the memory of frames back, and reports whether one of them has exceeded the room.
func (r *Room) give(frames ...*reprisev1.WorkFrame) (exceeded bool) {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	bytes := 0
	for _, f := range frames {
		if bytes += sizeOf(f); f == r.beyond {
			r.beyond, exceeded = nil, true
		}
	}
	r.Sending.Give(int64(bytes))
	return exceeded
}

// left is called when a message has left, or never will.
func (c *Conn) left(frames []*reprisev1.WorkFrame) {
	exceeded := c.room.give(frames...)
	c.mu.Lock()
	tell := c.refused || exceeded
	c.leaving, c.ticks, c.refused = 0, 0, false
	c.mu.Unlock()
	if tell {
		c.onRoom()
	}
}

// stalls counts an interval, and reports whether the other side has stopped reading. Call with mu held.
func (c *Conn) stalls() bool {
	if c.slowFor = max(c.slowFor-1, 0); c.room == nil || c.leaving == 0 {
		return false
	}
	if c.ticks++; c.ticks > 1 {
		c.slowFor = patientIntervals
	}
	return c.ticks > patientIntervals+c.leaving/bytesPerInterval
}

// BoundReading makes later large messages wait for room. The first ones of a worker must not: its attempts are given up
// unless it claims them soon. Call it before [Conn.Run], or from the handler of a note.
func (c *Conn) BoundReading() { c.boundsReading = true }

// Hearing returns a context that ends when this side stops reading for lack of room, and for how long it has stopped.
// Meanwhile the silence of the other side means nothing.
func (c *Conn) Hearing() (_ context.Context, deafFor time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hearing.Err() != nil {
		deafFor = time.Since(c.deafSince)
	}
	return c.hearing, deafFor
}

// awaitMessage waits for the memory of a message that was announced, and returns how much it has taken. Meanwhile
// nothing is read, so the message stays with its sender.
func (c *Conn) awaitMessage() (int64, error) {
	bytes := c.silence.announced
	if c.silence.announced = 0; !c.boundsReading || bytes == 0 {
		return 0, nil
	}
	if c.room.Receiving.TryTake(bytes) {
		return bytes, nil
	}
	c.mu.Lock()
	c.deafen()
	c.deafSince = time.Now()
	c.mu.Unlock()
	if err := c.room.Receiving.Take(c.ctx, bytes); err != nil {
		return 0, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hearing, c.deafen = context.WithCancel(context.Background())
	return bytes, nil
}

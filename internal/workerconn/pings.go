package workerconn

import (
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// The pings of gRPC would not do: a proxy answers them itself, and still ends a stream that is idle.
const (
	// notePing says that its sender is alive. A body announces a large message, with its size as a varint.
	notePing = Method("ping")
	// pingInterval is the time between two pings of one side.
	pingInterval = 1500 * time.Millisecond
	// silentIntervals is how many whole intervals without a message end the connection.
	silentIntervals = 3
	// bytesPerInterval is the speed of the slowest link. A message counts only when all of it is there, so a large
	// one gets more intervals.
	bytesPerInterval = messageBytes
)

// ErrSilent ends a connection whose other side is frozen or cut off.
var ErrSilent = errors.New("the other side has been silent for some seconds")

// ErrStalled ends a connection of a worker that was frozen itself.
var ErrStalled = errors.New("this process has stood still for some seconds, so the node may have given up the work that it had sent")

// stallLimit is the shortest silence after which a node gives a connection up.
const stallLimit = silentIntervals * pingInterval

// Check returns why no work of the connection may begin, or nil. It ends the connection of a worker that has stood
// still for so long that its node may have done the same: the news of that would come only behind the work.
func (c *Conn) Check() error {
	if !c.ownStalls.Look().IsZero() && !c.silence.allowed.Load() {
		c.end(ErrStalled)
	}
	return c.Reason()
}

// silence counts the intervals in which nothing has arrived. It reads no clock, so that a process which was frozen
// itself does not blame the other side.
type silence struct {
	intervals atomic.Int64 // begins at minus extra
	extra     atomic.Int64 // the intervals for a large message
	allowed   atomic.Bool
	announced int64 // the size of the next message, if it is large; only the receiver uses it
}

// AllowSilence keeps the connection however long the other side is silent: it may stand at a breakpoint.
func (c *Conn) AllowSilence() { c.silence.allowed.Store(true) }

// heard notes that a message has arrived, and reports whether that ends a doubt.
func (s *silence) heard() bool { return s.extra.Swap(0)+s.intervals.Swap(0) > silentIntervals }

// inDoubt reports whether only a large message excuses the silence. The other side may be slow, or frozen.
func (s *silence) inDoubt() bool {
	return s.extra.Load()+s.intervals.Load() > silentIntervals && !s.allowed.Load()
}

// pinged allows for the message that a ping announces.
func (s *silence) pinged(body []byte) {
	bytes, _ := binary.Uvarint(body) // 0 if there is none
	s.announced = int64(min(bytes, MaxBodyBytes))
	s.intervals.Store(-s.announced / bytesPerInterval)
	s.extra.Store(s.announced / bytesPerInterval)
}

// ping sends pings until the connection ends, and ends it if the other side is silent.
func (c *Conn) ping() {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-ticker.C:
		}
		if c.Check() != nil {
			return
		}
		if hearing, _ := c.Hearing(); hearing.Err() == nil && c.silence.intervals.Add(1) > silentIntervals && !c.silence.allowed.Load() {
			c.end(ErrSilent)
			return
		}
		c.mu.Lock()
		if c.stalls() && !c.silence.allowed.Load() {
			c.end(errNotReading)
		}
		if len(c.queue) == 0 { // any other frame does as well
			c.push(&reprisev1.WorkFrame{Method: string(notePing)})
		}
		c.mu.Unlock()
	}
}

// sendMessage sends frames, and announces them first if they are large.
func (c *Conn) sendMessage(frames []*reprisev1.WorkFrame) error {
	if size := len(frames[0].GetBody()); size > bytesPerInterval { // such a frame is alone
		if err := c.sendPing(binary.AppendUvarint(nil, uint64(size))); err != nil {
			return err
		}
	}
	err := c.stream.Send(&reprisev1.WorkFrames{Frames: frames})
	if err != nil || c.room == nil || c.leaving <= ownBytes { // only this goroutine changes leaving
		return err
	}
	// gRPC takes a message of any size at once, but the next one only when less than 64 KiB are left to send.
	return c.sendPing(nil)
}

func (c *Conn) sendPing(body []byte) error {
	return c.stream.Send(&reprisev1.WorkFrames{Frames: []*reprisev1.WorkFrame{{Method: string(notePing), Body: body}}})
}

package workerconn

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/batch"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/stall"
)

// Stream is one end of the stream. Send and Recv return when it ends.
type Stream interface {
	Send(*reprisev1.WorkFrames) error
	Recv() (*reprisev1.WorkFrames, error)
}

// Method names a call or a note. Workers and nodes of different releases meet, so a name never changes.
type Method string

// Handlers are what one side does for the other.
type Handlers struct {
	// Calls get a context that ends when the caller gives up, or the stream ends. Only the text of an error is sent.
	Calls map[Method]func(ctx context.Context, body []byte) ([]byte, error)
	// Notes must not block. An error ends the connection, and so does a note without a handler.
	Notes map[Method]func(body []byte) error
}

const (
	// MaxBodyBytes leaves room for the frame in a message of gRPC, and for the envelope in one between nodes.
	MaxBodyBytes = 63 << 20
	// maxQueuedBytes bounds the calls and notes that wait to be sent.
	maxQueuedBytes = MaxBodyBytes + 1<<20
	// messageBytes is the size up to which frames share a message, and frameBytes what one counts besides its body.
	// That includes the spare room in the buffer of a short body.
	messageBytes = 256 << 10
	frameBytes   = 512
)

// The errors of calls and notes. Only after ErrLost may the other side have got it.
var (
	ErrLost    = errors.New("the connection between worker and node has ended")
	ErrBusy    = errors.New("too much waits to be sent between worker and node")
	ErrTooLong = errors.New("the message is too long for the connection between worker and node")
)

// Conn is one side of a connection. It is safe for concurrent use.
type Conn struct {
	stream Stream
	ctx    context.Context // its cause says why the connection has ended
	end    context.CancelCauseFunc
	wake   chan struct{} // capacity 1: the queue has a frame

	silence   silence
	ownStalls *stall.Watch // nil in a node

	mu          sync.Mutex // guards the fields below
	queue       []*reprisev1.WorkFrame
	queuedBytes int
	lastCall    uint64
	waiting     map[uint64]chan<- *reprisev1.WorkFrame // calls of this side
	serving     map[uint64]context.CancelFunc          // calls of the other side
	share
}

// New returns a connection that lasts until ctx is done, at most. It sends and receives only during [Conn.Run].
func New(ctx context.Context, stream Stream) *Conn {
	c := &Conn{
		stream: stream, wake: make(chan struct{}, 1), ownStalls: stall.NewWatch(stallLimit),
		waiting: make(map[uint64]chan<- *reprisev1.WorkFrame), serving: make(map[uint64]context.CancelFunc),
	}
	c.ctx, c.end = context.WithCancelCause(ctx)
	c.hearing, c.deafen = context.WithCancel(context.Background())
	return c
}

// Run serves the connection until it ends, and returns the reason. No note is handled after that. The caller must
// then end the stream, which frees the goroutines that wait for it.
func (c *Conn) Run(h Handlers) error {
	var handling sync.Mutex
	go func() { c.end(c.send()) }()
	go func() { c.end(c.receive(h, &handling)) }()
	c.ping()
	c.withdraw(func(*reprisev1.WorkFrame) bool { return c.room != nil })
	handling.Lock()
	defer handling.Unlock()
	return context.Cause(c.ctx)
}

// Close ends the connection for a reason. What waits to be sent is dropped.
func (c *Conn) Close(reason error) { c.end(reason) }

// Note sends a note. It does not block. Do not change body afterwards.
func (c *Conn) Note(method Method, body []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.offer(&reprisev1.WorkFrame{Method: string(method), Body: body})
}

// Call calls the other side and waits for the answer. Do not change body afterwards.
func (c *Conn) Call(ctx context.Context, method Method, body []byte) ([]byte, error) {
	answered := make(chan *reprisev1.WorkFrame, 1)
	call := &reprisev1.WorkFrame{Kind: reprisev1.WorkFrame_CALL, Method: string(method), Body: body}
	err := c.offerCall(call, answered)
	for n := roomTimeout / roomPoll; n > 0 && errors.Is(err, ErrBusy) && ctx.Err() == nil; n-- {
		time.Sleep(roomPoll) // until a write has made room
		if err = c.offerCall(call, answered); errors.Is(err, ErrLost) {
			return nil, ErrBusy // the other side has not got it
		}
	}
	if err != nil {
		return nil, err
	}
	select {
	case f := <-answered:
		if f.GetKind() == reprisev1.WorkFrame_FAILURE {
			return nil, errors.New(string(f.GetBody()))
		}
		return f.GetBody(), nil
	case <-c.ctx.Done():
		return nil, ErrLost
	case <-ctx.Done():
		unsent := c.withdraw(func(f *reprisev1.WorkFrame) bool { return f == call })
		c.mu.Lock()
		defer c.mu.Unlock()
		if delete(c.waiting, call.GetCall()); !unsent {
			c.push(&reprisev1.WorkFrame{Kind: reprisev1.WorkFrame_CANCEL, Call: call.GetCall()})
		}
		return nil, ctx.Err()
	}
}

// offerCall numbers and queues a call. A tiny one is no work: it may be the question whether the worker is alive.
func (c *Conn) offerCall(f *reprisev1.WorkFrame, answered chan<- *reprisev1.WorkFrame) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastCall++
	if f.Call = c.lastCall; len(f.GetBody()) <= frameBytes {
		err = c.offer(f)
	} else {
		err = c.offerWork(f)
	}
	if err == nil {
		c.waiting[f.GetCall()] = answered
	}
	return err
}

// withdraw takes frames out of the queue, and reports whether there were any.
func (c *Conn) withdraw(match func(*reprisev1.WorkFrame) bool) (found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = slices.DeleteFunc(c.queue, func(f *reprisev1.WorkFrame) bool {
		if !match(f) {
			return false
		}
		c.queuedBytes, found = c.queuedBytes-sizeOf(f), true
		c.room.give(f)
		return true
	})
	return found
}

// offer queues a call or a note if there is room. Call with mu held.
func (c *Conn) offer(f *reprisev1.WorkFrame) error {
	switch {
	case len(f.GetBody()) > MaxBodyBytes:
		return tooLong(f.GetBody())
	case c.ctx.Err() != nil:
		return ErrLost
	case c.queuedBytes+sizeOf(f) > maxQueuedBytes || c.overdrawn():
		return ErrBusy
	}
	c.push(f)
	return nil
}

func tooLong(body []byte) error {
	return fmt.Errorf("%w: %d bytes; at most %d are allowed", ErrTooLong, len(body), MaxBodyBytes)
}

// push queues a frame. Answers and cancellations need no room, because each call has at most one. Call with mu held.
func (c *Conn) push(f *reprisev1.WorkFrame) {
	if c.room != nil {
		if c.ctx.Err() != nil { // nothing would give its memory back
			return
		}
		c.room.Sending.Add(int64(sizeOf(f)))
	}
	c.queue, c.queuedBytes = append(c.queue, f), c.queuedBytes+sizeOf(f)
	chans.Signal(c.wake)
}

func sizeOf(f *reprisev1.WorkFrame) int { return frameBytes + len(f.GetBody()) }

// send returns nil if the stream has ended, after Recv has said why.
func (c *Conn) send() error {
	for {
		frames := c.nextMessage()
		if len(frames) > 0 {
			err := c.sendMessage(frames)
			if c.left(frames); err == nil {
				continue
			}
			<-c.ctx.Done() // gRPC ends a stream that cannot send, and tells the reason only to Recv
		}
		select {
		case <-c.wake:
			runtime.Gosched() // goroutines that are about to send can then share the message
		case <-c.ctx.Done():
			return nil
		}
	}
}

// nextMessage takes the frames for one message from the queue.
func (c *Conn) nextMessage() []*reprisev1.WorkFrame {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, bytes := 0, 0
	for ; n < len(c.queue) && (n == 0 || bytes+sizeOf(c.queue[n]) <= messageBytes); n++ {
		bytes += sizeOf(c.queue[n])
	}
	frames := append([]*reprisev1.WorkFrame(nil), c.queue[:n]...)
	clear(c.queue[:n]) // or their bodies would stay in memory
	c.queue, c.queuedBytes, c.leaving = c.queue[n:], c.queuedBytes-bytes, bytes
	return frames
}

func (c *Conn) receive(h Handlers, handling *sync.Mutex) error {
	handlers := batch.NewPool(c.ctx)
	for {
		taken, err := c.awaitMessage()
		if err != nil {
			return err
		}
		m, err := c.stream.Recv()
		if c.silence.heard() && err == nil && c.room != nil {
			c.onRoom()
		}
		handling.Lock()
		for _, f := range m.GetFrames() {
			if err == nil && c.Check() == nil {
				err = c.handle(h, handlers, f)
			}
		}
		handling.Unlock()
		if taken > 0 {
			c.room.Receiving.Give(taken)
		}
		if err != nil || c.ctx.Err() != nil {
			return err
		}
	}
}

func (c *Conn) handle(h Handlers, handlers *batch.Pool, f *reprisev1.WorkFrame) error {
	switch f.GetKind() {
	case reprisev1.WorkFrame_NOTE:
		if Method(f.GetMethod()) == notePing {
			c.silence.pinged(f.GetBody())
			return nil
		}
		if note := h.Notes[Method(f.GetMethod())]; note != nil {
			return note(f.GetBody())
		}
		return fmt.Errorf("the other side has sent the unknown note %.64q", f.GetMethod())
	case reprisev1.WorkFrame_CALL:
		if h.Calls == nil {
			return fmt.Errorf("the other side has called %.64q, but this one takes no calls", f.GetMethod())
		}
		ctx, cancel := context.WithCancel(c.ctx)
		c.mu.Lock()
		c.serving[f.GetCall()] = cancel
		c.mu.Unlock()
		handlers.Go(func() {
			defer cancel()
			c.serve(ctx, h, f)
		})
	case reprisev1.WorkFrame_ANSWER, reprisev1.WorkFrame_FAILURE:
		c.mu.Lock()
		defer c.mu.Unlock()
		if answered := c.waiting[f.GetCall()]; answered != nil {
			delete(c.waiting, f.GetCall())
			answered <- f
		}
	case reprisev1.WorkFrame_CANCEL:
		c.mu.Lock()
		defer c.mu.Unlock()
		if cancel := c.serving[f.GetCall()]; cancel != nil {
			cancel()
		}
	default:
		return fmt.Errorf("the other side has sent a frame of the unknown kind %d", f.GetKind())
	}
	return nil
}

func (c *Conn) serve(ctx context.Context, h Handlers, call *reprisev1.WorkFrame) {
	answer := &reprisev1.WorkFrame{Kind: reprisev1.WorkFrame_ANSWER, Call: call.GetCall()}
	var err error
	if handle := h.Calls[Method(call.GetMethod())]; handle == nil {
		err = fmt.Errorf("the worker does not know the call %.64q", call.GetMethod())
	} else if answer.Body, err = handle(ctx, call.GetBody()); len(answer.GetBody()) > MaxBodyBytes {
		err = tooLong(answer.GetBody())
	}
	if err != nil {
		answer.Kind, answer.Body = reprisev1.WorkFrame_FAILURE, []byte(err.Error())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.serving, call.GetCall())
	if ctx.Err() == nil {
		c.push(answer)
	}
}

//go:build long

package sim

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// cable is the network of one worker. It is safe for concurrent use.
type cable struct {
	mu      sync.Mutex // guards the fields below
	conns   []net.Conn
	removed bool
	silent  time.Time     // until when nothing passes
	changed chan struct{} // closed and replaced when one of the fields changes
}

func newCable() *cable { return &cable{changed: make(chan struct{})} }

var errNoCable = errors.New("sim: the worker's network is down")

func (c *cable) connect(dial func() (net.Conn, error)) (net.Conn, error) {
	conn, err := dial()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.removed || time.Now().Before(c.silent) {
		return nil, errors.Join(errNoCable, conn.Close())
	}
	ctx, cancel := context.WithCancel(context.Background())
	conn = &cabledConn{conn, c, ctx, cancel}
	c.conns = append(c.conns, conn)
	return conn, nil
}

// reset breaks all connections, and both ends notice that at once.
func (c *cable) reset() {
	c.mu.Lock()
	conns := c.conns
	c.conns = nil
	c.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close() // a connection in memory cannot fail to close
	}
}

// remove is a reset after which nothing connects again.
func (c *cable) remove() {
	c.mu.Lock()
	c.removed = true
	c.mu.Unlock()
	c.reset()
}

// silence holds all bytes back for a while. Neither end is told.
func (c *cable) silence(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silent = time.Now().Add(d)
	close(c.changed)
	c.changed = make(chan struct{})
}

// pass waits until the silence is over, or ctx is done.
func (c *cable) pass(ctx context.Context) {
	for ctx.Err() == nil {
		c.mu.Lock()
		left, changed := time.Until(c.silent), c.changed
		c.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// cabledConn is the worker's end of a connection.
type cabledConn struct {
	net.Conn
	cable *cable
	open  context.Context
	close context.CancelFunc
}

func (c *cabledConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.cable.pass(c.open); c.open.Err() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *cabledConn) Write(b []byte) (int, error) {
	if c.cable.pass(c.open); c.open.Err() != nil {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *cabledConn) Close() error {
	c.close()
	return c.Conn.Close()
}

package storeretry

import (
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// maxSilence is how long a request may go without a byte in either direction.
const maxSilence = time.Minute

// EndSilence makes the connections of a transport fail when they are silent, so that their requests are made again.
// A limit for a whole request would end a large one on a slow link. The transport must have a DialContext.
func EndSilence(t *http.Transport) {
	dial := t.DialContext
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return &watchedConn{Conn: c}, nil
	}
}

// watchedConn moves both deadlines at each read and write, because the read of an answer begins before the upload.
type watchedConn struct {
	net.Conn
	heard atomic.Bool // the other side has sent something, so the address is right
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.watch(c.Conn.Read, p)
	if n > 0 {
		c.heard.Store(true)
	}
	return n, err
}

func (c *watchedConn) Write(p []byte) (int, error) { return c.watch(c.Conn.Write, p) }

func (c *watchedConn) watch(move func([]byte) (int, error), p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(maxSilence)) // it fails only on a closed connection, and then move says more
	n, err := move(p)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = transientError{errSilent, c.heard.Load()}
	}
	return n, err
}

var errSilent = errors.New("the connection was silent for a minute")

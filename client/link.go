package client

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"

	"github.com/reprise-run/reprise/internal/certs"
)

// link is the way to one address: a connection, and those that replace it. It is safe for concurrent use.
type link struct {
	address string
	// cluster is the ID that each connection must prove before it carries a call. It is empty for an
	// address from the caller.
	cluster string
	conn    *grpc.ClientConn
	created time.Time

	handshakes atomic.Int64 // that succeeded
	moved      atomic.Int64 // when bytes were last sent or received, as a duration since created
	transfers  atomic.Int64 // large requests and answers that are on their way
	// suspect is set from an attempt without an answer until the next answer or connection.
	suspect atomic.Bool
}

// learned reports whether the address comes from the cluster, not from the caller.
func (l *link) learned() bool { return l.cluster != "" }

// ready reports whether a call can be sent at once. If nothing tries to connect, it begins that in the
// background.
func (l *link) ready() bool {
	state := l.conn.GetState()
	if state == connectivity.Idle {
		l.conn.Connect()
	}
	return state == connectivity.Ready
}

// answered notes that a node has answered.
func (l *link) answered() {
	if l.suspect.Load() { // most calls only read the shared word
		l.suspect.Store(false)
	}
}

// quiet returns for how long no byte was sent or received.
func (l *link) quiet() time.Duration { return time.Since(l.created) - time.Duration(l.moved.Load()) }

// linkTransport makes the handshakes of a link's connections.
type linkTransport struct {
	credentials.TransportCredentials
	link *link
	// reconnected is called for each connection after the first.
	reconnected func()
}

// ClientHandshake implements [credentials.TransportCredentials]. gRPC closes raw when ctx ends.
func (t linkTransport) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := t.TransportCredentials.ClientHandshake(ctx, authority, meteredConn{raw, t.link})
	if err != nil {
		return nil, nil, err
	}
	if t.link.learned() {
		if err := certs.DemandProof(conn, t.link.cluster); err != nil {
			_ = conn.Close() // it has carried nothing
			return nil, nil, err
		}
	}
	t.link.suspect.Store(false) // the new connection gets calls only if the other side answers
	if t.link.handshakes.Add(1) > 1 {
		t.reconnected()
	}
	return conn, info, nil
}

// Clone implements [credentials.TransportCredentials].
func (t linkTransport) Clone() credentials.TransportCredentials {
	return linkTransport{t.TransportCredentials.Clone(), t.link, t.reconnected}
}

// meteredConn tells its link when bytes move.
type meteredConn struct {
	net.Conn
	link *link
}

// Read implements [net.Conn].
func (c meteredConn) Read(b []byte) (int, error) { return c.note(c.Conn.Read(b)) }

// Write implements [net.Conn].
func (c meteredConn) Write(b []byte) (int, error) { return c.note(c.Conn.Write(b)) }

func (c meteredConn) note(n int, err error) (int, error) {
	if n > 0 {
		c.link.moved.Store(int64(time.Since(c.link.created)))
	}
	return n, err
}

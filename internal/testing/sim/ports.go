//go:build long

package sim

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/test/bufconn"

	"github.com/reprise-run/reprise/cluster/server"
)

// port is the gRPC server of a process, in memory.
type port struct {
	server   *server.Server
	listener *bufconn.Listener
}

// dial connects to the port of a node. The first connection opens the port. Any goroutine may call it.
func (w *World) dial(ctx context.Context, n *node) (net.Conn, error) {
	w.mu.Lock()
	if n.process != nil && n.port == nil {
		p := &port{server.New(n.process.Node, server.Config{Logger: w.logger}), bufconn.Listen(64 << 10)}
		n.port = p
		w.ended.Go(func() {
			if err := p.server.Serve(numberingListener{p.listener, &w.connections}); err != nil {
				w.died(n, err)
			}
		})
	}
	p := n.port
	w.mu.Unlock()
	if p == nil {
		return nil, fmt.Errorf("connect to %s: it is down", n.name)
	}
	return p.listener.DialContext(ctx)
}

// closePort breaks all connections to a node.
func (w *World) closePort(n *node) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := n.port; p != nil {
		n.port = nil
		now, cancel := context.WithCancel(context.Background())
		cancel()
		w.ended.Go(func() { p.server.Stop(now) })
	}
}

// numberingListener gives each connection its own address. Nodes tell workers without tokens apart by it.
type numberingListener struct {
	net.Listener
	last *atomic.Int64
}

func (l numberingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return numberedConn{conn, int(l.last.Add(1))}, nil
}

type numberedConn struct {
	net.Conn
	number int
}

func (c numberedConn) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv6loopback, Port: c.number}
}

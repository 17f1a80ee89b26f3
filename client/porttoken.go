package client

import (
	"context"
	"net"
	"sync"

	"google.golang.org/grpc/peer"

	"github.com/reprise-run/reprise/internal/porttoken"
)

// maxConnections bounds what [portTokens] remembers.
const maxConnections = 64

// portTokens shows each embedded node of the same user the token of its port, if the client has no token of its own.
// It is safe for concurrent use, and implements credentials.PerRPCCredentials.
type portTokens struct {
	mu sync.Mutex // guards shown
	// shown has the metadata of each connection, by the pointer to its own address. A node that restarts has
	// written its new token before it answers a new connection.
	shown map[*net.TCPAddr]map[string]string
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (t *portTokens) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	to, ok := peer.FromContext(ctx)
	if !ok {
		return nil, nil
	}
	connection, ok := to.LocalAddr.(*net.TCPAddr)
	if !ok {
		return nil, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	md, known := t.shown[connection]
	if known {
		return md, nil
	}
	if t.shown == nil || len(t.shown) == maxConnections {
		t.shown = make(map[*net.TCPAddr]map[string]string)
	}
	if token := porttoken.Find(to.Addr); token != "" {
		md, _ = bearer(token, nil)
	}
	t.shown[connection] = md
	return md, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. The token stays on loopback.
func (*portTokens) RequireTransportSecurity() bool { return false }

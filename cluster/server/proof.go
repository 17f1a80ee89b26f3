package server

import (
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-run/reprise/internal/certs"
)

// provingTransport lets a client demand a proof of the cluster at the start of a connection.
type provingTransport struct {
	credentials.TransportCredentials
	backend Backend
}

// transportOf returns the handshakes of a server's connections. t is nil without TLS.
func transportOf(b Backend, t *tls.Config) credentials.TransportCredentials {
	transport := insecure.NewCredentials()
	if t != nil {
		transport = credentials.NewTLS(t)
	}
	return provingTransport{transport, b}
}

// ServerHandshake implements [credentials.TransportCredentials]. gRPC limits it to [handshakeTimeout].
func (t provingTransport) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	secured, info, err := t.TransportCredentials.ServerHandshake(raw)
	if err != nil {
		return nil, nil, err
	}
	conn, err := certs.OfferProof(secured, t.backend.ClusterID)
	return conn, info, err // after an error, gRPC closes raw
}

// Clone implements [credentials.TransportCredentials].
func (t provingTransport) Clone() credentials.TransportCredentials {
	return provingTransport{t.TransportCredentials.Clone(), t.backend}
}

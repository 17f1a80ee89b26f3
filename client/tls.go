package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/reprise-run/reprise/internal/certs"
)

// probeTimeout limits the attempt to find out whether a node uses TLS.
const probeTimeout = 2 * time.Second

// WithTLS makes the client use TLS.
func WithTLS(t *tls.Config) Option { return func(c *config) { c.tls, c.tlsFiles = t, nil } }

// WithTLSFiles makes the client use TLS with PEM files: its certificate with the key, and the
// authorities that sign the certificates of nodes. cert and key may be empty; then the client shows no
// certificate. The client reads the files for each new connection, so it needs no restart when they are
// renewed.
func WithTLSFiles(cert, key, ca string) Option {
	return func(c *config) { c.tls, c.tlsFiles = nil, &certs.Config{Cert: cert, Key: key, CA: ca} }
}

// tlsDiffers says that the node at an address uses TLS and the client does not, or the other way
// round. It returns "" if the connection failed with err for another reason.
func (c *Client) tlsDiffers(ctx context.Context, address string, err error) string {
	switch {
	case strings.Contains(err.Error(), "first record does not look like a TLS handshake"):
		return address + " does not use TLS, but this client does"
	case c.config.tls != nil || c.config.tlsFiles != nil || !strings.Contains(err.Error(), "preface"):
		return ""
	}
	// The node closed the connection without an answer. A node with TLS does that, but also one that
	// stops. So try whether it accepts TLS. The connection carries no call, and so no token.
	probe, err := grpc.NewClient("passthrough:///"+address, append(slices.Clip(c.nodes.dial),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{InsecureSkipVerify: true})))...)
	if err != nil {
		return ""
	}
	defer probe.Close()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	probe.Connect()
	for s := probe.GetState(); s != connectivity.Ready; s = probe.GetState() {
		if s == connectivity.TransientFailure || !probe.WaitForStateChange(ctx, s) {
			return ""
		}
	}
	return address + " uses TLS, but this client does not"
}

// security says how connections are secured. At most one field is set.
type security struct {
	tls     *tls.Config
	renewed *renewedTLS
}

// forGiven returns the transport for an address from the caller. The certificate there must name its host.
func (s security) forGiven() credentials.TransportCredentials {
	switch {
	case s.renewed != nil:
		return s.renewed
	case s.tls != nil:
		return credentials.NewTLS(s.tls)
	}
	return insecure.NewCredentials()
}

// forLearned returns the transport for a learned address. The certificate there must stand for a node, or
// name one of the hosts.
func (s security) forLearned(hosts []string) credentials.TransportCredentials {
	switch {
	case s.renewed != nil:
		files := s.renewed.files
		return &renewedTLS{s.renewed.TransportCredentials, files, func() *tls.Config { return certs.AnyNode(files.Client(), hosts...) }}
	case s.tls != nil:
		return credentials.NewTLS(certs.AnyNode(s.tls, append(hosts, s.tls.ServerName)...))
	}
	return insecure.NewCredentials()
}

// renewedTLS begins each connection with the present TLS files.
type renewedTLS struct {
	credentials.TransportCredentials
	files  *certs.Credentials
	config func() *tls.Config // for one connection
}

func newRenewedTLS(files certs.Config) (*renewedTLS, error) {
	c, err := certs.Load(files)
	if err != nil {
		return nil, err
	}
	return &renewedTLS{credentials.NewTLS(c.Client()), c, c.Client}, nil
}

// ClientHandshake implements [credentials.TransportCredentials].
func (t *renewedTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	_, stale := t.files.Refresh() // with an error, the old contents may still do
	secured, info, err := credentials.NewTLS(t.config()).ClientHandshake(ctx, authority, conn)
	if err != nil && stale != nil {
		err = fmt.Errorf("%w; the changed files cannot be used: %w", err, stale)
	}
	return secured, info, err
}

// Clone implements [credentials.TransportCredentials].
func (t *renewedTLS) Clone() credentials.TransportCredentials {
	return &renewedTLS{t.TransportCredentials.Clone(), t.files, t.config}
}

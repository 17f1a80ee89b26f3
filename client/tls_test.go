package client

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// If only one side uses TLS, the first round of attempts says so. The test would take an hour if the
// client repeated the call.
func TestOnlyOneSideUsesTLS(t *testing.T) {
	authority := certtest.New(t)
	node, err := certs.Load(authority.Node("n1"))
	if err != nil {
		t.Fatal(err)
	}
	// serve returns the address of a node.
	serve := func(options ...grpc.ServerOption) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s := grpc.NewServer(options...)
		go func() { _ = s.Serve(l) }() // ends with Stop
		t.Cleanup(s.Stop)
		return l.Addr().String()
	}
	secured := func() string {
		return serve(grpc.Creds(credentials.NewTLS(node.Server(tls.VerifyClientCertIfGiven, "h2"))))
	}
	files := authority.Client("alice")
	for _, c := range []struct {
		addresses []string
		options   []Option
		want      string
	}{
		{[]string{secured(), secured()}, nil, " uses TLS, but this client does not"},
		{[]string{serve(), serve()}, []Option{WithTLSFiles(files.Cert, files.Key, files.CA)}, " does not use TLS, but this client does"},
	} {
		client, err := Dial(c.addresses, append(c.options, WithPatience(time.Hour))...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		_, err = client.Cluster(t.Context())
		if !errors.Is(err, ErrTLS) || !errors.Is(err, ErrUnavailable) || !strings.HasSuffix(err.Error(), c.want) {
			t.Errorf("%v, want %q", err, c.want)
		}
	}
	// While the nodes change to TLS, a client without it uses those that still accept it.
	client, err := Dial([]string{secured(), serve()}, WithPatience(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 2 { // one of the two calls begins at each node
		if _, err := client.Cluster(t.Context()); !errors.Is(err, ErrNotSupported) || !strings.Contains(err.Error(), "has an older release") {
			t.Errorf("%v, want the answer of the second node", err)
		}
	}
}

// Each new connection shows the certificate that is in the files at that time.
func TestRenewedTLS(t *testing.T) {
	authority := certtest.New(t)
	node, err := certs.Load(authority.Node("n1"))
	if err != nil {
		t.Fatal(err)
	}
	files := authority.Client("alice")
	renewed, err := newRenewedTLS(files)
	if err != nil {
		t.Fatal(err)
	}
	// shown returns the serial number of the certificate that a node sees.
	shown := func() int64 {
		t.Helper()
		here, there := net.Pipe()
		defer here.Close()
		server := tls.Server(there, node.Server(tls.RequireAndVerifyClientCert, "h2"))
		accepted := make(chan error, 1)
		go func() { accepted <- server.HandshakeContext(t.Context()) }()
		if _, _, err := renewed.Clone().ClientHandshake(t.Context(), "127.0.0.1:4001", here); err != nil {
			t.Fatal(err)
		}
		if err := <-accepted; err != nil {
			t.Fatal(err)
		}
		return server.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
	}
	first := shown()
	authority.Client("alice")
	second := shown()
	if second == first {
		t.Error("it still shows the old certificate")
	}
	if err := os.WriteFile(files.Cert, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if shown() != second {
		t.Error("it shows another certificate than the last good one")
	}
}

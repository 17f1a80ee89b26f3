//go:build long

package main

import (
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/testing/certtest"
)

// If only one side uses TLS, the command names the flags that repair it.
func TestOnlyOneSideUsesTLS(t *testing.T) {
	authority := certtest.New(t)
	serve(t)
	got := try(t, "", "cluster", "--tls-ca", authority.CA())
	if got.code != cli.ExitUsage || !strings.Contains(got.stderr, "does not use TLS, but this client does; leave out --tls-ca") {
		t.Errorf("a node without TLS: %+v", got)
	}

	node, err := certs.Load(authority.Node("n1"))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := server.NewFor(new(backend), server.Config{Logger: slog.New(slog.DiscardHandler), TLS: node.Server(tls.VerifyClientCertIfGiven, "h2")})
	go func() { _ = s.Serve(l) }() // ends with Stop
	defer s.Stop(t.Context())
	got = try(t, "", "cluster", "--address", l.Addr().String())
	if got.code != cli.ExitUsage || !strings.Contains(got.stderr, "uses TLS, but this client does not; set --tls-ca") || strings.Contains(got.stderr, "Is a node running") {
		t.Errorf("a node with TLS: %+v", got)
	}
}

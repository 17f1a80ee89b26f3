package embedded

import (
	"context"
	"net"
	"net/netip"

	"github.com/reprise-run/reprise/client"
)

// ownAddress returns the address at which a node's own client connects to the node. configured is the
// API address from the configuration, and listening the one that resulted from it.
func ownAddress(configured, listening string) string {
	wanted, _, _ := net.SplitHostPort(configured)
	_, port, _ := net.SplitHostPort(listening)
	if loopback := loopbackFor(wanted); loopback != "" {
		return net.JoinHostPort(loopback, port)
	}
	return listening
}

// direct returns the option for a client that connects as nodes do: never through the proxy of HTTPS_PROXY.
func direct() client.Option {
	return client.WithDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})
}

// onlyHere returns the option for a client that shows a token that only this node knows.
// The client learns the addresses of the other nodes, so the dialer leads them here, too.
func onlyHere(node string) client.Option {
	return client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", node)
	})
}

// loopbackFor returns the loopback address of the same family if host stands for all
// interfaces, and "" otherwise.
func loopbackFor(host string) string {
	ip, err := netip.ParseAddr(host)
	switch {
	case host == "" || err == nil && ip.Unmap() == netip.IPv4Unspecified():
		return "127.0.0.1"
	case err == nil && ip.IsUnspecified():
		return "::1"
	}
	return ""
}

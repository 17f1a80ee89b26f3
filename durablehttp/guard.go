package durablehttp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"syscall"
)

// guard decides which connections are allowed. It checks the host in the URL, and the IP
// address when the node connects.
type guard struct {
	hosts, private []pattern
	resolver       *net.Resolver
	proxied        bool
}

func newGuard(cfg Config) (*guard, error) {
	g := &guard{resolver: recoveringResolver(cfg.Resolver)}
	if len(cfg.AllowedHosts) == 0 {
		return nil, errors.New(`AllowedHosts is empty: name the allowed hosts, or "*" for all hosts with public addresses`)
	}
	var err error
	if g.hosts, err = parsePatterns(cfg.AllowedHosts); err != nil {
		return nil, fmt.Errorf("AllowedHosts: %w", err)
	}
	if g.private, err = parsePatterns(cfg.AllowPrivate); err != nil {
		return nil, fmt.Errorf("AllowPrivate: %w", err)
	}
	for i, p := range g.private {
		if p.any || p.suffix != "" {
			return nil, fmt.Errorf("AllowPrivate: %q: want an address, a range or a single host", cfg.AllowPrivate[i])
		}
	}
	if cfg.Proxy != nil {
		if (cfg.Proxy.Scheme != "http" && cfg.Proxy.Scheme != "https") || cfg.Proxy.Hostname() == "" {
			return nil, fmt.Errorf("proxy %q: want an http or https URL with a host", cfg.Proxy.Redacted())
		}
		g.proxied = true
	}
	return g, nil
}

// checkURL checks the URL of a request or a redirect.
func (g *guard) checkURL(u *url.URL) error {
	if _, err := parseURL(u.String()); err != nil {
		return &RefusedError{u.Host, err.Error()}
	}
	host, port := destination(u)
	if !matches(g.hosts, host, port) {
		return &RefusedError{u.Host, "the host is not allowed; add it to Config.AllowedHosts (reprise server --http-allow)"}
	}
	if ip, err := netip.ParseAddr(host); err == nil && g.proxied {
		return g.checkAddress(host, port, ip) // the proxy connects, so dial cannot check it
	}
	return nil
}

// checkAddress checks an IP address of a host.
func (g *guard) checkAddress(host, port string, ip netip.Addr) error {
	kind := special(ip)
	if kind == "" || matches(g.private, host, port) || matches(g.private, plain(ip).String(), port) {
		return nil
	}
	return &RefusedError{net.JoinHostPort(host, port), fmt.Sprintf(
		"its address %s is %s; to allow it, add it to Config.AllowPrivate (reprise server --http-allow-private)", ip, kind)}
}

// dial connects to host:port. It checks the IP address at the moment of the connection, so
// that DNS cannot return another address after the check.
func (g *guard) dial(ctx context.Context, network, address string) (net.Conn, error) {
	d := net.Dialer{Timeout: connectPatience, Resolver: g.resolver}
	if !g.proxied {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		host = canonicalHost(host)
		d.Control = func(_, resolved string, _ syscall.RawConn) error {
			at, err := netip.ParseAddrPort(resolved)
			if err != nil {
				return &RefusedError{address, fmt.Sprintf("%q is not an IP address", resolved)}
			}
			return g.checkAddress(host, port, at.Addr())
		}
	}
	return d.DialContext(ctx, network, address)
}

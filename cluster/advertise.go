package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
)

// hostName also allows underscores, as Docker's names have them. The last label has more than digits.
var hostName = regexp.MustCompile(`^([\w-]{1,63}\.)*[\w-]*[A-Za-z_][\w-]*\.?$`)

// splitAdvertised splits "host", "host:port" or ":port". A part that is missing is empty.
func splitAdvertised(addr string) (host, port string, err error) {
	host = addr
	if inner, ok := strings.CutPrefix(addr, "["); ok && strings.HasSuffix(inner, "]") {
		host = strings.TrimSuffix(inner, "]")
	} else if h, p, err := net.SplitHostPort(addr); err == nil {
		n, err := strconv.ParseUint(p, 10, 16)
		if err != nil || n == 0 {
			return "", "", errors.New("want a host, host:port or :port, with a port of 1 to 65535")
		}
		host, port = h, strconv.FormatUint(n, 10)
	}
	switch ip := net.ParseIP(host); {
	case ip.IsUnspecified():
		return "", "", errors.New("that is an address to listen on; give one at which others reach this node")
	case ip != nil:
		host = ip.String()
	case addr != "" && host+port == "", host != "" && !hostName.MatchString(host):
		return "", "", errors.New("want a host name or an IP address")
	}
	return host, port, nil
}

// checkAdvertised says what is wrong with the addresses to advertise. Those to listen on are valid.
func (c Config) checkAdvertised() error {
	for _, a := range []struct{ setting, addr string }{
		{"advertise", c.Advertise},
		{"advertise-api-addr", c.AdvertiseAPIAddr},
		{"advertise-peer-addr", c.AdvertisePeerAddr},
		{"advertise-gossip-addr", c.AdvertiseGossipAddr},
		{"advertise-http-addr", c.AdvertiseHTTPAddr},
	} {
		if _, _, err := splitAdvertised(a.addr); err != nil {
			return fmt.Errorf("%s %q: %w", a.setting, a.addr, err)
		}
	}
	host, port, _ := splitAdvertised(c.Advertise)
	switch {
	case port != "":
		return fmt.Errorf("advertise %q: want a host without a port; give ports with advertise-api-addr, advertise-peer-addr, advertise-gossip-addr and advertise-http-addr", c.Advertise)
	case c.AdvertiseHTTPAddr != "" && c.HTTPAddr == "":
		return errors.New("advertise-http-addr is set, but the node has no HTTP address to listen on")
	case net.ParseIP(host) != nil && !isLoopback(host) && c.GossipAddr != "" && isLocal(c.GossipAddr):
		return fmt.Errorf("advertise is %s, but the gossip address %s is loopback, which no other machine reaches; listen on [::] or on an address of this machine", host, c.GossipAddr)
	}
	return nil
}

// advertised returns where others reach a listener. own is its setting, and anyHost the host for a listener on
// all addresses that has none configured. Without a listener, the result is empty.
func (c Config) advertised(listening, own, anyHost string) string {
	if listening == "" {
		return ""
	}
	// All are valid.
	boundHost, boundPort, _ := net.SplitHostPort(listening)
	host, port, _ := splitAdvertised(own)
	common, _, _ := splitAdvertised(c.Advertise)
	switch {
	case isLoopback(boundHost) && !isLocal(c.GossipAddr):
		common = "" // this listener is meant for this machine alone
	case isWildcard(boundHost):
		boundHost = cmp.Or(anyHost, boundHost)
	}
	return net.JoinHostPort(cmp.Or(host, common, boundHost), cmp.Or(port, boundPort))
}

func isWildcard(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// advertisedGossip returns the gossip address to advertise; empty: the one to listen on. It calls machine
// only if it must choose.
func (c Config) advertisedGossip(machine func() ([]local.HostIP, error)) (string, error) {
	addr := c.advertised(c.GossipAddr, c.AdvertiseGossipAddr, "")
	host, port, _ := net.SplitHostPort(addr) // it is valid
	switch {
	case isWildcard(host):
	case c.Advertise == "" && c.AdvertiseGossipAddr == "":
		return "", nil
	default:
		return addr, nil
	}
	var near []netip.Addr
	for _, a := range append([]string{c.PeerAddr, c.AdvertisePeerAddr}, c.Join...) {
		host, _, _ := splitAdvertised(a) // only IP addresses count
		if ip, err := netip.ParseAddr(host); err == nil {
			near = append(near, ip)
		}
	}
	all, err := machine()
	var ip netip.Addr
	if err == nil {
		ip, err = local.ChooseIP(all, near, host == "0.0.0.0")
	}
	if err != nil {
		return "", fmt.Errorf("%w: gossip address %s: choose an address to advertise: %w; set --advertise (Config.Advertise) to the name or IP address at which other nodes reach this one", ErrConfig, c.GossipAddr, err)
	}
	return net.JoinHostPort(ip.String(), port), nil
}

// dialPeer returns how the node connects to others; nil: as usual.
func (c Config) dialPeer() func(context.Context, string) (net.Conn, error) {
	if c.LookupHost == nil {
		return nil
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		if host, port, err := net.SplitHostPort(addr); err == nil && net.ParseIP(host) == nil {
			ips, err := c.LookupHost(ctx, host)
			if len(ips) == 0 {
				return nil, cmp.Or(err, fmt.Errorf("%s has no address", host))
			}
			addr = net.JoinHostPort(ips[0], port)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
}

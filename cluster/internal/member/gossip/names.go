package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/chans"
)

// memberlist knows only IP addresses. So a node resolves its own name, and tells the name in its metadata.

const (
	lookupTimeout   = 5 * time.Second
	ownNamePause    = 2 * time.Second        // between two lookups of the advertised name
	unresolvedPause = 300 * time.Millisecond // the same, until the node gossips
	answersToMove   = 3                      // in a row
)

// peerHost stands in the metadata for the host of the peer address, to save space.
const peerHost = "="

// gossipName returns the name in a member's gossip address, for the metadata; empty if it has an IP address.
func gossipName(m Member) string {
	host, _, err := net.SplitHostPort(m.GossipAddr)
	switch {
	case err != nil || net.ParseIP(host) != nil:
		return ""
	case strings.HasPrefix(m.PeerAddr, host+":"):
		return peerHost
	}
	return host
}

// gossipHost is the reverse of gossipName. ip is what memberlist knows.
func (x meta) gossipHost(ip string) string {
	switch x.GossipName {
	case "":
		return ip
	case peerHost:
		host, _, _ := strings.Cut(x.PeerAddr, ":")
		return host
	}
	return x.GossipName
}

// ErrTooLong says that what a node tells of itself does not fit into its metadata.
var ErrTooLong = errors.New("too long for gossip")

// checkSize returns an error if the metadata of a member can outgrow its limit.
func checkSize(m Member) error {
	const clusterIDBytes, spareBytes = 32, 16 // spare: for fields that are left out while they are empty
	m.Cluster, m.Layout, m.Functions = strings.Repeat("0", clusterIDBytes), math.MaxUint64, math.MaxUint64
	b, err := encodeMember(m)
	if over := len(b) + spareBytes - maxMetaBytes; over > 0 {
		what := fmt.Sprintf("the advertised addresses %s, %s and %s", m.APIAddr, m.PeerAddr, m.GossipAddr)
		if m.Zone != "" {
			what += ", with the zone " + m.Zone + ","
		}
		return fmt.Errorf("%s are %d bytes %w; use shorter names, or IP addresses for peers and gossip", what, over, ErrTooLong)
	}
	return err
}

// lookup returns the IP addresses of a host: at least one, or an error.
func (g *Gossip) lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	answers, err := g.cfg.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	var ips []netip.Addr
	for _, a := range answers {
		if ip, err := netip.ParseAddr(a); err == nil {
			ips = append(ips, ip.Unmap())
		}
	}
	if len(ips) == 0 {
		return nil, errors.New("it has no IP address")
	}
	return ips, nil
}

// noteLookup remembers whether a name of the configuration resolves, and logs a change.
func (g *Gossip) noteLookup(purpose, name string, err error) {
	if g.ctx.Err() != nil {
		return
	}
	key := configuredName{purpose, name}
	g.mu.Lock()
	_, failed := g.unresolved[key]
	if delete(g.unresolved, key); err != nil {
		g.unresolved[key] = err
	}
	g.mu.Unlock()
	switch {
	case err != nil && !failed:
		g.log.Warn("a name to "+purpose+" does not resolve; this node keeps trying", "name", name, "error", err)
	case err == nil && failed:
		g.log.Info("resolved a name to "+purpose, "name", name)
	}
}

// configuredName is a host name to join or to advertise.
type configuredName struct{ purpose, name string }

const toJoin, toAdvertise = "join", "advertise"

// Unresolved says which names to join or to advertise do not resolve, and why.
// g may be nil.
func (g *Gossip) Unresolved() []string {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	var lines []string
	for k, err := range g.unresolved {
		lines = append(lines, fmt.Sprintf("the name to %s %s does not resolve: %v", k.purpose, k.name, err))
	}
	slices.Sort(lines)
	return lines
}

// retryUnresolved looks up the names to join that have failed. Their nodes may have come by themselves,
// and then nothing else would.
func (g *Gossip) retryUnresolved() {
	g.mu.Lock()
	names := slices.Collect(maps.Keys(g.unresolved))
	g.mu.Unlock()
	for _, k := range names {
		if k.purpose == toJoin {
			_, err := g.lookup(g.ctx, k.name)
			g.noteLookup(toJoin, k.name, err)
		}
	}
}

// resolve returns an address once for each IP address of its host. As in memberlist, the address
// may begin with "NODE/", and may lack the port.
func (g *Gossip) resolve(address string) ([]string, error) {
	at := strings.Index(address, "/") + 1
	node, rest := address[:at], address[at:]
	host, port, err := net.SplitHostPort(rest)
	if err != nil {
		host, port = strings.Trim(rest, "[]"), fmt.Sprint(g.bound.Port())
	}
	ips, err := g.lookup(g.ctx, host)
	if slices.Contains(g.seeds, address) {
		g.noteLookup(toJoin, host, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: the name does not resolve: %w", address, err)
	}
	var all []string
	for _, ip := range ips {
		all = append(all, node+net.JoinHostPort(ip.String(), port))
	}
	return all, nil
}

// ownIP chooses among the IP addresses of the advertised name: the one that the node listens on, the present
// one, or else the lowest, if possible of the present family. IPv4 addresses sort first.
func ownIP(ips []netip.Addr, present, bound netip.Addr) netip.Addr {
	for _, ip := range []netip.Addr{bound, present} {
		if slices.Contains(ips, ip) {
			return ip
		}
	}
	if same := slices.DeleteFunc(slices.Clone(ips), func(ip netip.Addr) bool { return ip.BitLen() != present.BitLen() }); len(same) > 0 {
		ips = same
	}
	return slices.MinFunc(ips, netip.Addr.Compare)
}

// shallMove counts an answer of DNS, and reports whether the node leaves its address for the one in that answer.
// The others take a move for a death, so one answer is not enough. Nor is an answer with only the other family: the
// resolver reports no error if just one of its two queries fails. Call with moving held.
func (g *Gossip) shallMove(to netip.Addr) bool {
	if to == g.ip || to.Is4() != g.ip.Is4() && to != g.bound.Addr() {
		g.doubts = 0
		return false
	}
	g.doubts = (g.doubts + 1) % answersToMove
	return g.doubts == 0
}

// followOwnName makes the node gossip at the IP address of its advertised name. A new pod's name resolves
// late, or to the address of the previous pod at first. While it does not resolve, everything stays as it is.
func (g *Gossip) followOwnName(host string) {
	for {
		pause := ownNamePause
		if g.current() == nil {
			pause = unresolvedPause
		}
		if !chans.Sleep(g.ctx, pause) {
			return
		}
		moved, err := g.gossipAt(g.ctx, host)
		switch {
		case err != nil:
			g.log.Error("could not gossip at the address of the advertised name", "name", host, "error", err)
		case moved:
			_ = g.join() // contact has logged it
		}
	}
}

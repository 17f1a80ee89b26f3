package nodes

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
)

// The further ports of a host, counted from the one for clients.
const (
	peerOffset = iota + 1
	gossipOffset
	httpOffset
)

// ClusterPlan is the checked command line of "reprise init".
type ClusterPlan struct {
	Dir       string // absolute
	hosts     []plannedHost
	balancers []string
	local     bool // all hosts are loopback
	newKeys   bool // a renewal replaces the keys
}

type plannedHost struct {
	name, host, zone string
	port             int
}

func (h plannedHost) address(offset int) string {
	return net.JoinHostPort(h.host, strconv.Itoa(h.port+offset))
}

func (h plannedHost) isLocal() bool { return !cli.BeyondLoopback(h.address(0)) }

// newClusterPlan returns a plan without hosts.
func newClusterPlan(dir string, balancers []string) (plan ClusterPlan, err error) {
	if dir == "" {
		return plan, errors.New("--dir is empty")
	}
	for _, typed := range balancers {
		host, err := certifiableHost(typed)
		if err != nil {
			return plan, fmt.Errorf("--load-balancer %q: %w, without a port", typed, err)
		}
		plan.balancers = append(plan.balancers, host)
	}
	plan.Dir, err = filepath.Abs(dir)
	return plan, err
}

// addTyped adds the hosts of the command line.
func (plan *ClusterPlan) addTyped(args, zones []string) error {
	if len(zones) > 0 && len(zones) != len(args) {
		return fmt.Errorf("--zones has %d zones for %d hosts; give one for each host", len(zones), len(args))
	}
	for i, arg := range args {
		h, err := parsePlannedHost(arg, plan.nextName())
		if len(zones) > 0 {
			h.zone = zones[i]
		}
		if err == nil {
			err = plan.add(h)
		}
		if err != nil {
			return fmt.Errorf("%q: %w", arg, err)
		}
	}
	return nil
}

// nextName returns a name such as n4. It fills no gap, because the cluster may still know a node of that name.
func (plan ClusterPlan) nextName() string {
	last := len(plan.hosts)
	for _, h := range plan.hosts {
		if number, err := strconv.Atoi(strings.TrimPrefix(h.name, "n")); err == nil && h.name[0] == 'n' {
			last = max(last, number)
		}
	}
	return fmt.Sprintf("n%d", last+1)
}

// add adds a host, unless a node would refuse its settings, or it does not fit the others.
func (plan *ClusterPlan) add(h plannedHost) error {
	const anywhere = "127.0.0.1:0"
	if err := (cluster.Config{Name: h.name, Zone: h.zone, DataDir: plan.Dir, PeerAddr: anywhere, GossipAddr: anywhere}).Validate(); err != nil {
		return err
	}
	// Some file systems do not tell upper case from lower case.
	if name := strings.ToLower(h.name); name == adminDir || name == authorityDir || name[0] == '.' {
		return fmt.Errorf("the directory of a node cannot be called %s; choose another name", h.name)
	}
	for _, other := range plan.hosts {
		switch {
		case strings.EqualFold(h.name, other.name):
			return fmt.Errorf("two nodes are called %s", h.name)
		case (h.zone == "") != (other.zone == ""):
			return fmt.Errorf("only one of %s and %s has a zone; give all nodes one with --zones, or none", other.name, h.name)
		case h.isLocal() != other.isLocal():
			return fmt.Errorf("only one of %s and %s is loopback, which no other machine reaches", other.host, h.host)
		case h.listenHost() == other.listenHost() && (h.isLocal() || h.host == other.host) && max(h.port-other.port, other.port-h.port) <= httpOffset:
			return fmt.Errorf("its four ports overlap with those of %s; give another host, or a port such as %s", other.name, other.address(10))
		}
	}
	plan.hosts, plan.local = append(plan.hosts, h), h.isLocal()
	return nil
}

// listenHost returns where the node listens. Beyond loopback, that is everywhere: behind NAT, the machine does not
// have the address at which others reach it.
func (h plannedHost) listenHost() string {
	switch {
	case h.host == "localhost":
		return "127.0.0.1"
	case h.isLocal():
		return h.host
	case strings.Contains(h.host, ":"):
		return "::"
	}
	return "0.0.0.0"
}

// parsePlannedHost reads [NAME=]HOST[:PORT].
func parsePlannedHost(arg, defaultName string) (h plannedHost, err error) {
	h = plannedHost{name: defaultName, host: arg, port: defaultPort}
	if name, host, named := strings.Cut(arg, "="); named {
		h.name, h.host = name, host
	}
	if strings.Contains(h.host, ",") {
		return h, errors.New("put spaces between hosts, not commas")
	}
	if host, port, err := net.SplitHostPort(h.host); err == nil && !strings.Contains(port, "/") {
		h.host = host
		if h.port, err = strconv.Atoi(port); err != nil || h.port < 1 || h.port+httpOffset > 65535 {
			return h, fmt.Errorf("want a port from 1 to %d", 65535-httpOffset)
		}
	}
	h.host, err = certifiableHost(h.host)
	return h, err
}

// dnsName matches a name in lower case. Its last label has more than digits, unlike a mistyped IP address.
var dnsName = regexp.MustCompile(`^(\w[\w-]{0,62}\.)*(\d[\d-]*)?[a-z_][\w-]*$`)

// certifiableHost returns a name or an IP address as a certificate has it.
func certifiableHost(typed string) (string, error) {
	ip, name := net.ParseIP(strings.Trim(typed, "[]")), strings.TrimSuffix(strings.ToLower(typed), ".")
	switch {
	case ip.IsUnspecified():
		return "", errors.New("want an address at which others reach the host")
	case ip != nil:
		return ip.String(), nil
	case !dnsName.MatchString(name):
		return "", errors.New("want a host name or an IP address")
	}
	return name, nil
}

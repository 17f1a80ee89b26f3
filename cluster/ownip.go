package cluster

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// hostIP is an address of this machine.
type hostIP struct {
	device       string
	prefix       netip.Prefix // the address, with the length of its network
	defaultRoute bool         // the default route uses the device
}

// containerDevices begin the names of devices that lead only to containers and virtual machines on the same host.
var containerDevices = []string{"docker", "br-", "veth", "virbr", "podman", "cni", "lxcbr", "lxdbr", "flannel", "cali", "cilium", "kube-"}

// sharedSpace is private, too: carriers and overlay networks use it (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// chooseIP returns the address that a node advertises if it listens on all addresses. near are addresses of
// nodes of its cluster. docs/reference/networking.md has the rules.
func chooseIP(all []hostIP, near []netip.Addr, onlyIPv4 bool) (netip.Addr, error) {
	isNear := func(h hostIP) bool { return slices.ContainsFunc(near, h.prefix.Contains) }
	left := slices.DeleteFunc(slices.Clone(all), func(h hostIP) bool {
		forContainers := slices.ContainsFunc(containerDevices, func(p string) bool { return strings.HasPrefix(h.device, p) })
		ip := h.prefix.Addr()
		return !ip.IsGlobalUnicast() || onlyIPv4 && !ip.Is4() || forContainers && !h.defaultRoute && !isNear(h)
	})
	if len(left) == 0 {
		return netip.Addr{}, errors.New("this machine has no address that other machines can reach")
	}
	for _, preferred := range []func(hostIP) bool{
		func(h hostIP) bool { return slices.Contains(near, h.prefix.Addr()) },
		isNear,
		func(h hostIP) bool { return h.prefix.Addr().Is4() },
		func(h hostIP) bool { return h.prefix.Addr().IsPrivate() || sharedSpace.Contains(h.prefix.Addr()) },
		func(h hostIP) bool { return h.defaultRoute },
	} {
		if slices.ContainsFunc(left, preferred) {
			left = slices.DeleteFunc(left, func(h hostIP) bool { return !preferred(h) })
		}
	}
	if !slices.ContainsFunc(left, func(h hostIP) bool { return h.device != left[0].device }) {
		return left[0].prefix.Addr(), nil
	}
	var choices []string
	for _, h := range left {
		choices = append(choices, fmt.Sprintf("%s (%s)", h.prefix.Addr(), h.device))
	}
	return netip.Addr{}, fmt.Errorf("this machine has several: %s", strings.Join(choices, ", "))
}

// hostIPs returns the addresses of the devices that are up.
func hostIPs() ([]hostIP, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	routes, _ := os.ReadFile("/proc/net/route") // only Linux has it; elsewhere no device is preferred
	routed := defaultDevice(string(routes))
	var all []hostIP
	for _, d := range devices {
		if d.Flags&net.FlagUp == 0 || d.Flags&net.FlagLoopback != 0 {
			continue
		}
		addrs, err := d.Addrs()
		if err != nil {
			return nil, fmt.Errorf("addresses of %s: %w", d.Name, err)
		}
		for _, a := range addrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil { // or it is no IP address
				all = append(all, hostIP{d.Name, prefix, d.Name == routed})
			}
		}
	}
	return all, nil
}

// defaultDevice returns the device of the first default route in Linux's table, which is sorted by metric.
func defaultDevice(routes string) string {
	const device, destination, mask = 0, 1, 7 // columns
	for line := range strings.Lines(routes) {
		if f := strings.Fields(line); len(f) > mask && f[destination] == "00000000" && f[mask] == "00000000" {
			return f[device]
		}
	}
	return ""
}

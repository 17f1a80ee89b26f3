package local

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// HostIP is an address of this machine.
type HostIP struct {
	Device       string
	Prefix       netip.Prefix // the address, with the length of its network
	DefaultRoute bool         // the default route uses the device
}

// containerDevices begin the names of devices that lead only to containers and virtual machines on the same host.
var containerDevices = []string{"docker", "br-", "veth", "virbr", "podman", "cni", "lxcbr", "lxdbr", "flannel", "cali", "cilium", "kube-"}

// sharedSpace is private, too: carriers and overlay networks use it (RFC 6598).
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// ChooseIP returns the address that a node advertises if it listens on all addresses. near are addresses of
// nodes of its cluster. It fails if the preferences below leave several devices.
func ChooseIP(all []HostIP, near []netip.Addr, onlyIPv4 bool) (netip.Addr, error) {
	isNear := func(h HostIP) bool { return slices.ContainsFunc(near, h.Prefix.Contains) }
	left := slices.DeleteFunc(slices.Clone(all), func(h HostIP) bool {
		forContainers := slices.ContainsFunc(containerDevices, func(p string) bool { return strings.HasPrefix(h.Device, p) })
		ip := h.Prefix.Addr()
		return !ip.IsGlobalUnicast() || onlyIPv4 && !ip.Is4() || forContainers && !h.DefaultRoute && !isNear(h)
	})
	if len(left) == 0 {
		return netip.Addr{}, errors.New("this machine has no address that other machines can reach")
	}
	for _, preferred := range []func(HostIP) bool{
		func(h HostIP) bool { return slices.Contains(near, h.Prefix.Addr()) },
		isNear,
		func(h HostIP) bool { return h.Prefix.Addr().Is4() },
		func(h HostIP) bool { return h.Prefix.Addr().IsPrivate() || sharedSpace.Contains(h.Prefix.Addr()) },
		func(h HostIP) bool { return h.DefaultRoute },
	} {
		if slices.ContainsFunc(left, preferred) {
			left = slices.DeleteFunc(left, func(h HostIP) bool { return !preferred(h) })
		}
	}
	if !slices.ContainsFunc(left, func(h HostIP) bool { return h.Device != left[0].Device }) {
		return left[0].Prefix.Addr(), nil
	}
	var choices []string
	for _, h := range left {
		choices = append(choices, fmt.Sprintf("%s (%s)", h.Prefix.Addr(), h.Device))
	}
	return netip.Addr{}, fmt.Errorf("this machine has several: %s", strings.Join(choices, ", "))
}

// HostIPs returns the addresses of the devices that are up.
func HostIPs() ([]HostIP, error) {
	devices, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	routes, _ := os.ReadFile("/proc/net/route") // only Linux has it; elsewhere no device is preferred
	routed := defaultDevice(string(routes))
	var all []HostIP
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
				all = append(all, HostIP{d.Name, prefix, d.Name == routed})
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

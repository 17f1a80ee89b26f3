package cluster

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
)

// machineWith returns the addresses in a text such as "eth0*=10.0.0.5/24 eth1=…". A star marks the default route.
func machineWith(text string) func() ([]local.HostIP, error) {
	return func() (all []local.HostIP, _ error) {
		for _, item := range strings.Fields(text) {
			device, prefix, _ := strings.Cut(item, "=")
			device, routed := strings.CutSuffix(device, "*")
			all = append(all, local.HostIP{Device: device, Prefix: netip.MustParsePrefix(prefix), DefaultRoute: routed})
		}
		return all, nil
	}
}

func TestChooseAddress(t *testing.T) {
	const docker = " docker0=172.17.0.1/16 br-1f2e=172.18.0.1/16 veth1=fe80::1/64"
	for _, c := range []struct{ name, listen, join, machine, want, refusal string }{
		{"private", "0.0.0.0:3", "", "eth0=10.0.0.5/24", "10.0.0.5:3", ""},
		{"no host", ":3", "", "eth0=10.0.0.5/24", "10.0.0.5:3", ""},
		{"public", "0.0.0.0:3", "", "eth0=203.0.113.5/24", "203.0.113.5:3", ""},
		{"public with Docker", "[::]:3", "", "eth0=203.0.113.5/24" + docker, "203.0.113.5:3", ""},
		{"joins a container", "[::]:3", "172.18.0.2:3", "eth0*=203.0.113.5/24" + docker, "172.18.0.1:3", ""},
		{"default route on a bridge", "[::]:3", "", "br-lan*=10.0.0.5/24" + docker, "10.0.0.5:3", ""},
		{"public and private", "[::]:3", "n2:3", "eth0*=203.0.113.5/24 eth1=10.0.0.5/24", "10.0.0.5:3", ""},
		{"joins in the public network", "[::]:3", "203.0.113.6:3", "eth0=203.0.113.5/24 eth1=10.0.0.5/24", "203.0.113.5:3", ""},
		{"joins itself", "[::]:3", "10.0.0.6:3", "eth0=10.0.0.5/24 eth0=10.0.0.6/24", "10.0.0.6:3", ""},
		{"two private", "[::]:3", "", "eth0=10.0.0.5/24 eth1*=10.1.0.5/24", "10.1.0.5:3", ""},
		{"two on one device", "[::]:3", "", "eth0=10.0.0.5/24 eth0=10.0.0.4/24", "10.0.0.5:3", ""},
		{"both families", "[::]:3", "", "eth0=fd00::5/64 eth0=203.0.113.5/24", "203.0.113.5:3", ""},
		{"joins by IPv6", "[::]:3", "[fd00::6]:3", "eth0=fd00::5/64 eth0=10.0.0.5/24", "[fd00::5]:3", ""},
		{"only IPv6", "[::]:3", "", "eth0=fe80::5/64 eth0=2001:db8::5/64" + docker, "[2001:db8::5]:3", ""},
		{"one address to listen on", "10.0.0.5:3", "", "", "", ""},
		{"only IPv6, listens on IPv4", "0.0.0.0:3", "", "eth0=2001:db8::5/64", "", "no address"},
		{"only Docker", "[::]:3", "", docker, "", "no address"},
		{"undecided", "[::]:3", "", "eth0=10.0.0.5/24 eth1=10.1.0.5/24", "", "10.0.0.5 (eth0), 10.1.0.5 (eth1)"},
	} {
		got, err := Config{GossipAddr: c.listen, Join: strings.Fields(c.join)}.advertisedGossip(machineWith(c.machine))
		if got != c.want || (err != nil) != (c.refusal != "") {
			t.Errorf("%s: %q, %v; want %q", c.name, got, err, c.want+c.refusal)
		} else if err != nil && !(errors.Is(err, ErrConfig) && strings.Contains(err.Error(), c.refusal) && strings.Contains(err.Error(), "set --advertise")) {
			t.Errorf("%s: %v; want %q, and what to set", c.name, err, c.refusal)
		}
	}
}

func TestAdvertised(t *testing.T) {
	for _, c := range []struct{ listening, common, own, want string }{
		{"10.0.0.5:1", "", "", "10.0.0.5:1"},
		{"[::]:1", "", "", "10.0.0.9:1"},
		{"[::]:1", "n1.example", "", "n1.example:1"},
		{"[::]:1", "n1.example", ":81", "n1.example:81"},
		{"[::]:1", "", ":81", "10.0.0.9:81"},
		{"[::]:1", "n1.example", "api.example", "api.example:1"},
		{"[::]:1", "fd00::5", "", "[fd00::5]:1"},
		{"[::]:1", "", "[fd00::5]", "[fd00::5]:1"},
		{"10.0.0.5:1", "", "[fd00::5]:81", "[fd00::5]:81"},
		{"127.0.0.1:1", "n1.example", "", "127.0.0.1:1"},
		{"127.0.0.1:1", "n1.example", "proxy.example:81", "proxy.example:81"},
		{"", "n1.example", "", ""},
	} {
		if got := (Config{Advertise: c.common, GossipAddr: "[::]:3"}).advertised(c.listening, c.own, "10.0.0.9"); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestBadAddressToAdvertise(t *testing.T) {
	for _, c := range []struct {
		config Config
		want   string
	}{
		{Config{Advertise: "n1:4001"}, "without a port"},
		{Config{Advertise: "0.0.0.0"}, "an address to listen on"},
		{Config{Advertise: "10.0.0.5"}, "is loopback"},
		{Config{Advertise: "10.0.0.256"}, "want a host name"},
		{Config{Advertise: "$(POD_NAME).reprise"}, "want a host name"},
		{Config{Advertise: ".reprise"}, "want a host name"},
		{Config{AdvertisePeerAddr: "4002"}, `advertise-peer-addr "4002"`},
		{Config{AdvertisePeerAddr: "[::]:4002"}, "an address to listen on"},
		{Config{AdvertiseGossipAddr: "n1:0"}, "1 to 65535"},
		{Config{AdvertiseAPIAddr: "https://n1"}, "host:port"},
		{Config{AdvertiseHTTPAddr: "n1"}, "no HTTP address"},
	} {
		config := c.config
		config.Name, config.DataDir, config.PeerAddr, config.GossipAddr = "n1", "data", "127.0.0.1:2", "127.0.0.1:3"
		if err := config.Validate(); !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v; want %q", err, c.want)
		}
	}
}

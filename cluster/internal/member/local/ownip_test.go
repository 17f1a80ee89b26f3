package local

import (
	"testing"
)

func TestDefaultDevice(t *testing.T) {
	const routes = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\n" +
		"tun0\t00000000\t0100080A\t0003\t0\t0\t0\t00000080\t0\n" +
		"eth1\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\n"
	if got := defaultDevice(routes); got != "eth1" || defaultDevice("") != "" {
		t.Errorf("the default route uses %q", got)
	}
}

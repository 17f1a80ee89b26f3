//go:build long

package console

import (
	"maps"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/client"
)

func TestNoLinkToLoopbackThroughTunnel(t *testing.T) {
	nodes := []client.Node{
		{Name: "n1", ConsoleURL: "http://127.0.0.1:4004/console/"}, {Name: "n2", ConsoleURL: "http://127.0.0.1:4014/console/"},
		{Name: "n3", ConsoleURL: "https://n3.test:4024/console/"}, {Name: "n4"},
	}
	for host, want := range map[string][]string{
		"127.0.0.1:4004": {"n1", "n2", "n3"}, "localhost:4014": {"n1", "n2", "n3"},
		"127.0.0.1:14004": {"n3"}, "n3.test:4024": {"n3"}, "proxy.test": {"n3"},
	} {
		if got := slices.Sorted(maps.Keys(consolesFor(host, nodes))); !slices.Equal(got, want) {
			t.Errorf("at %s: links to %v, want %v", host, got, want)
		}
	}
}

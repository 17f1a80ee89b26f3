package console

import (
	"maps"
	"net/url"
	"slices"

	"github.com/reprise-run/reprise/client"
)

// consolesFor returns the URLs of the consoles by node, for a browser that has asked for host (host:port).
// If no console has that port, the browser came through a tunnel or a proxy. Then a URL on loopback is left
// out: on the browser's machine, it may lead to another cluster.
func consolesFor(host string, nodes []client.Node) map[string]string {
	parsed := map[string]*url.URL{}
	for _, node := range nodes {
		if u, err := url.Parse(node.ConsoleURL); err == nil && node.ConsoleURL != "" {
			parsed[node.Name] = u
		}
	}
	asked := &url.URL{Host: host}
	sameMachine := isLoopback(asked.Hostname()) &&
		slices.ContainsFunc(slices.Collect(maps.Values(parsed)), func(u *url.URL) bool { return u.Port() == asked.Port() })
	consoles := map[string]string{}
	for name, u := range parsed {
		if sameMachine || !isLoopback(u.Hostname()) {
			consoles[name] = u.String()
		}
	}
	return consoles
}

package cluster

import (
	"fmt"
	"net"
	"net/http"

	"github.com/reprise-run/reprise/cluster/gossip"
)

// consolePath is where the HTTP port has the console, without the final slash.
const consolePath = "/console"

// openConsole makes the console, if the node has one. That happens before the HTTP port opens: a page
// that reconnects to a node must never be told that there is no console.
func (n *Node) openConsole() error {
	if n.cfg.Console == nil {
		return nil
	}
	pages, err := n.cfg.Console(n)
	if err != nil {
		return fmt.Errorf("make the console: %w", err)
	}
	n.console = n.Web().Visit(pages)
	return nil
}

// Console returns the console of the node, in which each visitor has the roles from the access file. It is
// nil without [Config].Console. Mount it with [http.StripPrefix]. If there is an access file, also give the
// paths /sign-in and /sign-out to [Node.HTTPHandler].
func (n *Node) Console() http.Handler { return n.console }

// ConsoleURL returns the address of the node's console, with a final slash. It is empty if the node serves
// none, or would refuse visitors there because it has no access file.
func (n *Node) ConsoleURL() string {
	if n.console == nil || n.addrs.http == "" || !isLocal(n.cfg.HTTPAddr) && !n.access.HasFile() {
		return ""
	}
	// All three addresses are valid. The configured host may be the name that is in the certificate.
	host, _, _ := net.SplitHostPort(n.cfg.HTTPAddr)
	_, port, _ := net.SplitHostPort(n.addrs.http)
	ip, _, _ := net.SplitHostPort(n.addrs.gossip)
	scheme := "http://"
	if n.servesHTTPS() {
		scheme = "https://"
	}
	return scheme + gossip.Reachable(net.JoinHostPort(host, port), ip) + consolePath + "/"
}

// withConsole adds the console to the other pages of the HTTP port. It is no part of [Node.HTTPHandler]:
// a service that mounts probes and metrics must not get a console without asking for it.
func (n *Node) withConsole(others http.Handler) http.Handler {
	if n.console == nil {
		return others
	}
	lead := func(w http.ResponseWriter, _ *http.Request) {
		// http.Redirect would make the path absolute, which is wrong behind a proxy with a path.
		w.Header().Set("Location", "."+consolePath+"/")
		w.WriteHeader(http.StatusFound)
	}
	mux := http.NewServeMux()
	mux.Handle("/", others)
	mux.HandleFunc("GET /{$}", lead)
	mux.HandleFunc("GET "+consolePath, lead)
	mux.Handle(consolePath+"/", http.StripPrefix(consolePath, n.console))
	return mux
}

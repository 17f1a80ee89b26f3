package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/profiles"
	"github.com/reprise-run/reprise/internal/parse"
)

// healthPatience bounds how long an answer about the health of a node may take.
const healthPatience = 5 * time.Second

// HTTPHandler serves /metrics, /healthz, /readyz and /safe-to-stop, and with [Config].Pprof
// /debug/pprof. People sign in at /sign-in. The node serves it at [Config].HTTPAddr. A program with
// its own HTTP server can add it there, at the root.
func (n *Node) HTTPHandler() http.Handler { return n.httpHandler(n.Web()) }

func (n *Node) httpHandler(web access.Web) http.Handler {
	reader := api.Need{Role: api.RoleRead, Where: api.Somewhere}
	admin := api.Need{Role: api.RoleAdminister, Where: api.Everywhere}
	mux := http.NewServeMux()
	web.SignIn(mux)
	// Probes have no identity.
	mux.HandleFunc("GET /healthz", health(func(context.Context) error { return n.Alive() }))
	mux.HandleFunc("GET /readyz", n.serveReady)
	mux.Handle("GET /metrics", web.Guard(api.Need{Role: api.RoleMetrics, Where: api.Somewhere}, n.MetricsHandler()))
	mux.Handle("GET /safe-to-stop", web.Guard(reader, http.HandlerFunc(n.serveSafeToStop)))
	if n.cfg.Pprof {
		mux.Handle(profiles.Path, web.Guard(admin, http.HandlerFunc(profiles.Serve)))
	}
	return mux
}

// serveReady says whether the node serves, why it gives leaderships away, and what people should
// repair soon. That is no reason to send it no requests.
func (n *Node) serveReady(w http.ResponseWriter, r *http.Request) {
	health(n.Serving)(w, r)
	for _, problem := range n.control.Fitness.Problems() {
		_, _ = fmt.Fprintln(w, "this node gives leaderships away:", problem) // or the client is gone
	}
	_, _ = io.WriteString(w, n.warnings()) // likewise
}

// serveSafeToStop says whether this node can stop now, or those of ?node or ?zone. With ?ignore-code, code that only they
// have is no reason against it. With ?ignore-at-most-once, running activities that a stop could fail are none.
func (n *Node) serveSafeToStop(w http.ResponseWriter, r *http.Request) {
	health(func(ctx context.Context) error {
		cost, err := stopCostOf(ctx, n.rooms.Admin, n.cfg.Name, r.URL.Query())
		if err != nil {
			return err
		}
		if switchedOn(r, "ignore-code") {
			cost.Code = nil
		}
		reasons := cost.Reasons()
		if !switchedOn(r, "ignore-at-most-once") {
			reasons = append(reasons, cost.AtMostOnce...)
		}
		if len(reasons) > 0 {
			return errors.New(strings.Join(reasons, "\n"))
		}
		return nil
	})(w, r)
}

// stopCostOf judges the nodes that the parameters name, or else this node.
func stopCostOf(ctx context.Context, admin *Admin, self string, query url.Values) (api.StopCost, error) {
	switch nodes, zones := query["node"], query["zone"]; {
	case len(zones) > 1 || len(zones) > 0 && len(nodes) > 0:
		return api.StopCost{}, errors.New("name either nodes or one zone")
	case len(zones) > 0:
		return admin.SafeToStopZone(ctx, zones[0])
	case len(nodes) > 0:
		return admin.SafeToStopNodes(ctx, strings.Split(strings.Join(nodes, ","), ",")...)
	}
	return admin.SafeToStop(ctx, self)
}

// switchedOn reports whether a request has a parameter, unless its value is false, no or the like.
func switchedOn(r *http.Request, name string) bool {
	on, err := parse.Bool(r.URL.Query().Get(name))
	return on || err != nil && r.URL.Query().Has(name)
}

// health answers 200 where ask returns nil, and 503 with its text otherwise.
func health(ask func(context.Context) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), healthPatience)
		defer cancel()
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		if err := ask(ctx); err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = fmt.Fprintln(w, err) // the client is gone
			return
		}
		_, _ = fmt.Fprintln(w, "ok") // likewise
	}
}

// serveHTTP serves HTTPHandler and the console at the configured address, if there is one, until shutdown
// closes it.
func (n *Node) serveHTTP() error {
	if n.cfg.HTTPAddr == "" {
		return nil
	}
	l, err := net.Listen("tcp", n.cfg.HTTPAddr)
	if err != nil {
		return listenError("HTTP address", n.cfg.HTTPAddr, err)
	}
	web := n.Web()
	if n.console != nil {
		web.Home = consolePath + "/"
	}
	handler := withConsole(n.console, n.httpHandler(web))
	if n.cfg.WrapHTTP != nil {
		handler = n.cfg.WrapHTTP(n, handler)
	}
	n.http = &http.Server{
		Handler: handler, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelDebug), // of connections: anyone can cause these errors
	}
	n.addrs.http = l.Addr().String()
	serve := n.http.Serve
	if n.servesHTTPS() {
		n.http.TLSConfig = n.access.Screen(n.secrets.TLS.Server(tls.VerifyClientCertIfGiven, "h2", "http/1.1"))
		serve = func(l net.Listener) error { return n.http.ServeTLS(l, "", "") }
	}
	n.tasks.Go(func() { _ = serve(n.access.Limit(l)) }) // ends with Close
	return nil
}

func (n *Node) servesHTTPS() bool { return n.secrets.TLS != nil && !isLocal(n.cfg.HTTPAddr) }

// HTTPAddr returns where the node serves HTTP; empty: nowhere.
func (n *Node) HTTPAddr() string { return n.addrs.http }

// consolePath is where the HTTP port has the console, without the final slash.
const consolePath = "/console"

// openConsole makes the console, if the node has one. That happens before the HTTP port opens: a page
// that reconnects to a node must never be told that there is no console.
func (n *Node) openConsole() error {
	methodSignOut.Handle(n.rpc, n.handleSignOut) // a program's own pages can have sessions, too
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
	anyHost, _, _ := net.SplitHostPort(n.addrs.gossip)
	scheme := "http://"
	if n.servesHTTPS() {
		scheme = "https://"
	}
	return scheme + n.cfg.advertised(net.JoinHostPort(host, port), n.cfg.AdvertiseHTTPAddr, cmp.Or(anyHost, "127.0.0.1")) + consolePath + "/"
}

// withConsole adds the console to the other pages of the HTTP port. It is no part of [Node.HTTPHandler]:
// a service that mounts probes and metrics must not get a console without asking for it.
func withConsole(console, others http.Handler) http.Handler {
	if console == nil {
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
	mux.Handle(consolePath+"/", http.StripPrefix(consolePath, console))
	return mux
}

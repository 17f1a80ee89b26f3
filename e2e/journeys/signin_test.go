//go:build long

package journeys

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/e2e/javascript"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// People sign in at a real provider, on another site. A load balancer gives each request to the next node.
func TestSignInWithAProvider(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes, a provider and a browser")
	findBrowser(t)
	front, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skipf("a second site needs a second loopback address: %v", err)
	}
	defer front.Close()
	site, dir := "http://"+front.Addr().String(), t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("of-the-console\n"), 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "access.yaml"), fmt.Appendf(nil, `issuers:
  - {name: corp, url: %q, client-id: console, client-secret-file: secret, scopes: offline_access, consent: true, grants: {claims: {groups: shop}, roles: {default: operate}}}
`, startProvider(t, site+"/sign-in").URL), 0o600))
	nodes := startGuardedNodes(t, dir)
	var requests, sessions atomic.Int64
	var insecure atomic.Bool // as without HTTPS beyond loopback, where browsers do not say where a request comes from
	balancer := &http.Server{Handler: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(&url.URL{Scheme: "http", Host: nodes[requests.Add(1)%3].HTTPAddr()})
			if insecure.Load() {
				r.Out.Host = r.In.Host
				r.Out.Header.Del("Sec-Fetch-Site")
				r.Out.Header.Del("Sec-Fetch-Dest")
			}
		},
		ModifyResponse: func(r *http.Response) error {
			if strings.HasPrefix(r.Request.URL.Path, "/console/") && len(r.Cookies()) > 0 {
				sessions.Add(1)
			}
			return nil
		},
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo),
	}}
	go func() { _ = balancer.Serve(front) }() // ends with Close
	defer balancer.Close()

	b := browse(t, site+"/console/instances")
	second := b.another(site + "/console/instances?name=echo")
	for _, b := range []*tab{b, second} {
		b.sees("button[name=issuer]", "Sign in with corp")
		b.click("button[name=issuer]")
		b.sees("h1", "Sign-in")
	}
	for _, b := range []*tab{b, second} {
		eval[bool](b, "document.forms[0].login.value = document.forms[0].password.value = 'shop', true")
		b.click("button[type=submit]")
		b.sees("h1", "Authorize")
		b.click("button[type=submit]")
		b.sees("#start", "Start")
		if query := eval[string](b, "location.search"); strings.Contains(query, "echo") != (b == second) {
			t.Errorf("a tab has the page of the other one: %q", query)
		}
	}
	followForeignLinks(second, site)
	insecure.Store(true)
	followForeignLinks(second, site)
	insecure.Store(false)
	stayed, before := b.stays(), sessions.Load()
	eval[bool](b, "window.said = '', new MutationObserver(() => said += notice.textContent).observe(notice, {childList: true, subtree: true}), true")
	eventually(t, "the live page has refreshed the session", func() (bool, any) { return sessions.Load() > before, nil })
	if stayed(); eval[bool](b, "/session|connection/.test(said)") {
		t.Errorf("the person has seen the refresh: %s", eval[string](b, "said"))
	}
	b.click("#start")
	b.sees("h1", "Start")
	b.press("echo\techo-1\t1")
	b.click("#confirm")
	b.sees("main", "echo-1", "Completed")
	audit, err := os.ReadFile(filepath.Join(dir, "audit.log"))
	if !regexp.MustCompile(`"caller":"corp:shop".*"instance":"echo-1"`).Match(audit) {
		t.Errorf("the audit log does not name the person: %s%v", audit, err)
	}
	b.open(site + "/sign-in")
	b.sees("p", "signed in as corp:shop")
	b.click("form[action='/sign-out'] button")
	if b.sees("button[name=issuer]", "Sign in with corp"); b.count("[role=alert]") > 0 {
		t.Error(eval[string](b, "document.body.innerText"))
	}
}

// followForeignLinks shows that another site can lead a signed-in person to a screen, and to nothing else.
func followForeignLinks(b *tab, site string) {
	ticket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><base href=%q><a id=screen href="/console/instances"></a><a id=metrics href="/metrics"></a>
			<a id=dialog rel=noreferrer href="/console/act?action=start"></a><a id=export href="/console/export?id=a"></a>
			<form method=post><button id=post formaction="/console/act?action=start"></button><button id=out formaction="/sign-out"></button></form>`, site)
	}))
	defer ticket.Close()
	for _, link := range []struct{ id, shows string }{
		{"#dialog", "another site"}, {"#export", "another site"}, {"#post", "cross-origin"}, {"#out", "cross-origin"}, {"#metrics", "Go on to /metrics"}, {"#screen", "Start"},
	} {
		b.open(ticket.URL)
		b.click(link.id)
		b.sees("body", link.shows)
	}
	b.click("#start")
	b.sees("h1", "Start")
	b.open(ticket.URL) // this page refreshes no session
}

// startProvider starts oidc-provider, whose ID tokens last three seconds.
func startProvider(t *testing.T, redirect string) javascript.Provider {
	return javascript.StartProvider(t, "../..", fmt.Sprintf(`{
		"clients": [{"client_id": "console", "client_secret": "of-the-console", "redirect_uris": [%q], "grant_types": ["authorization_code", "refresh_token"]}],
		"claims": {"openid": ["sub", "groups"]}, "ttl": {"IdToken": 3}, "features": {"revocation": {"enabled": true}}}`, redirect))
}

// startGuardedNodes starts a cluster with the access file in dir, and one audit log there.
func startGuardedNodes(t *testing.T, dir string) (nodes []*embedded.Node) {
	registry := reprise.NewRegistry()
	reprise.Bind(registry, reprise.NewOrchestrator[int, int]("echo"), func(_ *reprise.Orchestration, n int) (int, error) { return n, nil })
	var gossip []string
	for range 3 {
		address, err := freeaddr.Loopback()
		must(t, err)
		gossip = append(gossip, address)
	}
	for i, address := range gossip {
		node, err := embedded.Start(t.Context(), cluster.Config{
			Name: fmt.Sprint("n", i+1), DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", PeerAddr: "127.0.0.1:0",
			GossipAddr: address, GossipKey: []byte("0123456789abcdef"), Join: gossip, BootstrapExpect: 3, Partitions: 1,
			AccessFile: filepath.Join(dir, "access.yaml"), AuditFile: filepath.Join(dir, "audit.log"), Logger: slog.New(slog.DiscardHandler),
		}, registry)
		must(t, err)
		t.Cleanup(func() { must(t, node.Stop(context.Background())) })
		nodes = append(nodes, node)
	}
	for _, node := range nodes {
		must(t, node.Ready(t.Context()))
	}
	return nodes
}

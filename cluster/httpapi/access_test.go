//go:build long

package httpapi_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/httpapi"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// testStrangers needs a node without an access file.
func testStrangers(a apiClient) {
	for header, status := range map[string]int{
		"Origin: http://evil.example": 403, "Sec-Fetch-Site: same-site": 403, "Host: evil.example": 403, "X-Forwarded-For: 10.0.0.7": 401,
	} {
		a.want("POST /orchestrators/gate/forged?code=any", status, "…", header)
	}
	a.want("GET /instances", 403, "…", "Host: evil.example")
	a.want("GET /instances", 403, "…", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: script")
	a.want("GET /instances/forged", 404, "…", "Host: localhost")
	a.handler = a.node.HTTPAPI() // requests come from another machine
	a.want("GET /instances", 401, "…")
}

func TestRolesAndAudit(t *testing.T) {
	dose.FullOnly(t, "waits for real timers")
	t.Parallel()
	token, hash := access.NewToken()
	cfg, log := config(t, "n1"), must(os.Create(filepath.Join(t.TempDir(), "log")))
	defer log.Close()
	cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	grant := func(role string) {
		if err := os.WriteFile(cfg.AccessFile, fmt.Appendf(nil, `callers:
- {name: alice, token: %q, roles: {default: %s, orders: read}}
- {name: carol, certificate: carol, roles: {orders: operate}}`, hash, role), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	grant("operate")
	a, bearer := start(t, cfg, registry(new(sync.Map))), "Authorization: Bearer "+token

	a.want("GET /openapi.json", 200, `…"openapi":"3.0.3"…`)
	a.want("GET /instances?code="+token+"x", 401, "…")
	a.want("GET /instances", 401, "…", "Cookie: reprise-token="+token)
	a.want("POST /orchestrators/gate/one?CODE="+token, 202, "…/one?code="+token+"&…")
	if got := a.want("POST /orchestrators/gate/two", 202, "…", bearer, "Host: reprise.example"); strings.Contains(got.body, token) {
		t.Error("the URLs have the token from the header")
	}
	a.want("GET /instances?taskHub=orders", 200, "[]", bearer)
	a.want("GET /instances?taskHub=other", 403, "…role read…", bearer)
	a.want("POST /instances/one/terminate?taskHub=orders", 403, "…role operate…", bearer)
	a.want("DELETE /instances/one?code="+token, 403, "…role administer…")

	long := strings.Repeat("x", 2000)
	a.want("POST /instances/none/rewind?ignore="+long, 404, "…", bearer)

	carol := a // with a certificate, in a server of the program
	carol.handler = http.StripPrefix("/own", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.TLS.VerifiedChains = [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: "carol"}}}}
		a.node.HTTPAPI().ServeHTTP(w, r)
	}))
	const own = "https://shop.example/own" + httpapi.Path
	carol.want("POST "+own+"/orchestrators/gate/three?taskHub=orders", 403, "…another site…", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Dest: document")
	carol.want("POST "+own+"/orchestrators/gate/three?taskHub=orders", 202, "…"+own+"/instances/three?…")

	var wait sync.WaitGroup
	wait.Go(func() { a.want("POST /orchestrators/gate/four?timeout=120", 403, `…"revoked"}`, bearer) })
	a.poll("GET /instances/four?code="+token, 202, "…")
	grant("read")
	wait.Wait()

	audit := string(must(os.ReadFile(filepath.Join(cfg.DataDir, "audit.log"))))
	if strings.Contains(audit+string(must(os.ReadFile(log.Name()))), token) {
		t.Error("a log has the token")
	}
	var got []string
	for line := range strings.Lines(audit) {
		var r access.Record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		if r.Caller != "" {
			got = append(got, fmt.Sprintf("%s %s/%s %s", r.Caller, r.TaskHub, r.Instance, strings.TrimSpace(r.Result+" "+r.Change)))
		}
	}
	if want := []string{
		"alice default/one ok", "alice default/two ok", "alice other/ denied", "alice orders/one denied", "alice default/one denied",
		`alice default/none not-found ignore="` + long + `"`,
		"carol orders/three ok", "alice default/four began", "alice default/four revoked",
	}; !slices.Equal(got, want) {
		t.Errorf("the audit log has\n%q, want\n%q", got, want)
	}
}

func TestNodeWithoutConsole(t *testing.T) {
	t.Parallel()
	cfg := config(t, "n1")
	cfg.APIAddr, cfg.PeerAddr, cfg.GossipAddr = "", "127.0.0.1:0", "127.0.0.1:0"
	cfg.WrapHTTP = func(n *cluster.Node, pages http.Handler) http.Handler {
		return httpapi.New(n, cfg.Logger).Before(pages)
	}
	node := must(cluster.Start(t.Context(), cfg, registry(new(sync.Map))))
	a := apiClient{t: t, node: &embedded.Node{Node: node}}
	a.want(`POST /orchestrators/shout?timeout=60 "a"`, 200, `"A"`)
	a.want("GET http://"+node.HTTPAddr()+"/healthz", 200, "ok")
	if err := node.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}

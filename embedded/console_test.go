//go:build long

package embedded_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/internal/testing/certtest"
	"github.com/reprise-run/reprise/schedule"
)

// visitor is the address of a visitor on another machine.
const visitor = "10.0.0.7:5000"

func consoleConfig(t *testing.T) cluster.Config {
	return cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 1, Logger: slog.New(slog.DiscardHandler),
	}
}

// visit makes a request as the visitor, who shows something.
func visit(h http.Handler, method, url, form string, show func(*http.Request)) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, url, strings.NewReader(form))
	r.RemoteAddr = visitor
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	show(r)
	h.ServeHTTP(w, r)
	return w
}

func TestConsoleCallsAsTheVisitor(t *testing.T) {
	t.Run("plain", func(t *testing.T) { testVisitors(t, consoleConfig(t)) })
	t.Run("TLS", func(t *testing.T) { // the connection of the console has the certificate of the node
		cfg, files := consoleConfig(t), certtest.New(t).Node("n1", "n1.test")
		cfg.TLSCert, cfg.TLSKey, cfg.TLSCA = files.Cert, files.Key, files.CA
		testVisitors(t, cfg)
	})
}

func testVisitors(t *testing.T, cfg cluster.Config) {
	aliceToken, aliceHash := access.NewToken()
	bobToken, bobHash := access.NewToken()
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(cfg.AccessFile, fmt.Appendf(nil, `callers:
- {name: alice, token: %q, roles: {orders: read, default: operate}}
- {name: bob, token: %q, roles: {orders: operate}}
- {name: carol, certificate: carol, roles: {orders: read}}`, aliceHash, bobHash), 0o600); err != nil {
		t.Fatal(err)
	}
	node := greetItself(t, cfg)
	pages, signIn := http.StripPrefix("/ops", node.Console()), http.NewServeMux()
	node.Web().SignIn(signIn)
	bobSession := visit(signIn, "POST", "/sign-in", "token="+bobToken, func(*http.Request) {}).Result().Cookies()[0]
	for _, c := range []struct {
		who  string
		show func(*http.Request)
		want []int // read in orders, read in default, signal in orders
	}{
		{"nobody", func(*http.Request) {}, []int{401, 401, 401}},
		{"alice", func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+aliceToken) }, []int{200, 200, 403}},
		{"carol", func(r *http.Request) {
			r.TLS = &tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: "carol"}}}}}
		}, []int{200, 403, 403}},
		{"bob", func(r *http.Request) { r.AddCookie(bobSession) }, []int{200, 403, 303}},
	} {
		if got := []int{
			visit(pages, "GET", "/ops/instances?hub=orders", "", c.show).Code,
			visit(pages, "GET", "/ops/instances?hub=default", "", c.show).Code,
			visit(pages, "POST", "/ops/act", "operation=add&id=@a@1&hub=orders", c.show).Code,
		}; !slices.Equal(got, c.want) {
			t.Errorf("%s gets %v, want %v", c.who, got, c.want)
		}
	}
	browser := visit(pages, "GET", "/ops/instances", "", func(r *http.Request) { r.Header.Set("Accept", "text/html") })
	if to := browser.Header().Get("Location"); to != "/sign-in?to=%2Fops%2Finstances" {
		t.Errorf("a browser is led to %q", to)
	}

	var got []string
	for _, r := range auditLog(t, cfg) {
		if strings.HasSuffix(r.Call, "/SignalEntity") && r.Address == visitor && r.TaskHub == "orders" && r.Instance == "@a@1" {
			got = append(got, r.Caller+" "+r.Result)
		}
	}
	if want := []string{"alice denied", "carol denied", "bob ok"}; !slices.Equal(got, want) {
		t.Errorf("the audit log has %q, want %q", got, want)
	}
}

func auditLog(t *testing.T, cfg cluster.Config) (all []access.Record) {
	t.Helper()
	audit, err := os.ReadFile(filepath.Join(cfg.DataDir, "audit.log"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(audit)) {
		var r access.Record
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	return all
}

var hiddenField = regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`)

func TestDialogsNameTheMissingRole(t *testing.T) {
	cfg, callers := consoleConfig(t), "callers:"
	roles, as := []string{"read", "operate", "administer"}, map[string]func(*http.Request){}
	for _, role := range roles {
		token, hash := access.NewToken()
		callers += fmt.Sprintf("\n- {name: may-%s, token: %q, roles: {default: %[1]s, other: operate}}", role, hash)
		as[role] = func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
	}
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(cfg.AccessFile, []byte(callers), 0o600); err != nil {
		t.Fatal(err)
	}
	node := greetItself(t, cfg)
	spec := schedule.Spec{Name: "nightly", Cron: "0 2 * * *", Target: schedule.Target{Orchestration: greet.Name(), Input: []byte(`"you"`)}}
	if err := node.Client().Schedules().Create(t.Context(), spec); err != nil {
		t.Fatal(err)
	}
	open := func(role, view string) string { return visit(node.Console(), "GET", view, "", as[role]).Body.String() }

	const backfill = "/act?schedule=nightly&action=backfill&from=3d&to=1d"
	for view, need := range map[string]string{
		"/act?status=completed&action=restart": "operate",
		"/act?status=completed&action=purge":   "administer",
		"/act?id=@a@1":                         "operate",
		"/act?id=@a@1&operation=add":           "operate",
		"/act?id=@a@1&hub=other":               "read", // all may operate there
		"/act?schedule=nightly&action=pause":   "operate",
		backfill:                               "operate",
	} {
		for i, role := range roles {
			page, lacks := open(role, view), i < slices.Index(roles, need)
			if strings.Contains(page, "You need the role "+need) != lacks || strings.Contains(page, `id="confirm"`) == lacks {
				t.Errorf("%s needs %s; the role %s gets %s", view, need, role, page)
			}
		}
	}
	for _, view := range []string{"/instances", "/instances?hub=forbidden"} {
		if page := open("read", view); !strings.Contains(page, "<b>may-read</b>") || !strings.Contains(page, `action="/sign-out"`) {
			t.Errorf("%s lacks the visitor: %s", view, page)
		}
	}

	// The audit log has confirmations, also refused ones, but none of the dialogs.
	form := url.Values{}
	for _, field := range hiddenField.FindAllStringSubmatch(open("operate", backfill), -1) {
		form.Set(field[1], html.UnescapeString(field[2]))
	}
	visit(node.Console(), "POST", "/act", form.Encode(), as["read"])
	visit(node.Console(), "POST", "/act", form.Encode(), as["operate"])
	var got []string
	for _, r := range auditLog(t, cfg) {
		if strings.HasSuffix(r.Call, "/BackfillSchedule") {
			got = append(got, r.Caller+" "+r.Result)
		}
	}
	if want := []string{"may-read denied", "may-operate ok"}; !slices.Equal(got, want) {
		t.Errorf("the audit log has %q, want %q", got, want)
	}
}

func TestConsoleWithoutAccessFile(t *testing.T) {
	cfg := consoleConfig(t)
	cfg.Insecure = true
	node := greetItself(t, cfg)
	root := "http://" + node.HTTPAddr() + "/"
	d, err := node.Client().Cluster(t.Context())
	if err != nil || d.Nodes[0].ConsoleURL != root+"console/" {
		t.Errorf("%+v, %v", d.Nodes, err)
	}
	get := func(url string) *http.Response {
		answer, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		return answer
	}
	if to := get(root).Request.URL.Path; to != "/console/" {
		t.Errorf("/ leads to %s", to)
	}
	if answer := get(root + "console/instances?hub=default"); answer.StatusCode != http.StatusOK {
		t.Errorf("on loopback: %s", answer.Status)
	}
	if w := visit(node.Console(), "GET", root+"instances?hub=default", "", func(*http.Request) {}); w.Code != http.StatusForbidden {
		t.Errorf("from another machine: %d", w.Code)
	}
	if w := visit(node.HTTPHandler(), "GET", root+"console/instances", "", func(*http.Request) {}); w.Code != http.StatusNotFound {
		t.Errorf("the handler for probes and metrics has a console: %d", w.Code)
	}
}

package access

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/oidc"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

type claims = oidctest.Claims

var inShop = claims{"groups": []string{"all", "shop"}}

const staticToken = "rpt_static"

// withIssuer runs a test in simulated time, with an access file that has an issuer and staticToken.
func withIssuer(t *testing.T, test func(*testing.T, *oidctest.Issuer, Config)) {
	idp, dir := oidctest.New(t), t.TempDir()
	cfg := Config{File: filepath.Join(dir, "access.yaml"), Audit: filepath.Join(dir, "audit.log"), KeysDir: filepath.Join(dir, "issuers")}
	write(t, cfg.File, fmt.Sprintf(`
callers: [{name: static, token: "sha256:%x", roles: {orders: operate}}]
issuers:
- name: corp
  url: %s
  audience: reprise
  client-id: console
  grants:
  - {claims: {groups: [shop, "Shop, Europe"]}, roles: {orders: operate}}
  - {claims: {realm_access.roles: audit, level: 2}, roles: {"*": read}}
  - {claims: {kubernetes.io.namespace: bills}, roles: {bills: work}}
  - {claims: {email: root@example.com}, roles: {"*": administer}}
`, digestOf(staticToken), idp.URL))
	synctest.Test(t, func(t *testing.T) { test(t, idp, cfg) })
}

func running(t *testing.T, cfg Config) *Control {
	c := open(t, cfg)
	var run sync.WaitGroup
	run.Go(func() { c.Run(t.Context()) })
	t.Cleanup(run.Wait)
	synctest.Wait()
	return c
}

// hold begins a long call, whose refusal must be the wanted one.
func hold(t *testing.T, c *Control, token string, want error) context.Context {
	t.Helper()
	ctx, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Token: token}, Needs: api.Need{Role: api.RoleWork}, TaskHub: "orders", Long: true})
	t.Cleanup(func() { a.End("ok", api.Subject{}) })
	if !errors.Is(err, want) {
		t.Errorf("the call got %v, want %v", err, want)
	}
	return ctx
}

func pass(d time.Duration) {
	time.Sleep(d) // simulated
	synctest.Wait()
}

func wantCause(t *testing.T, call context.Context, want error) {
	t.Helper()
	if got := context.Cause(call); !errors.Is(got, want) {
		t.Errorf("the long call has the cause %v, want %v", got, want)
	}
}

func TestClaimsGiveRoles(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		c, audit := open(t, cfg), claims{"roles": []string{"audit"}}
		who := func(token string) string {
			ctx, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Token: token}, Needs: api.Need{Where: api.Somewhere}})
			defer a.End(wordFor(err), api.Subject{})
			if errors.Is(err, ErrUnauthenticated) {
				return err.Error()
			}
			return fmt.Sprint(CallerOf(ctx).Name, " ", CallerOf(ctx).Roles)
		}
		for _, row := range []struct {
			claims claims
			want   string
		}{
			{inShop, "corp:alice map[orders:operate]"},
			{claims{"groups": "Shop, Europe", "aud": []string{"x", "console"}, "preferred_username": "a\nb"}, "corp:a?b map[orders:operate]"},
			{claims{"groups": "shop", "realm_access": audit, "level": 2}, "map[*:read orders:operate]"},
			{claims{"realm_access": audit}, "no grant"},
			{claims{"groups": "shop", "aud": "console", "azp": "wiki"}, `issued to the client "wiki"`},
			{claims{"groups": "shop", "aud": "console", "azp": "console"}, "map[orders:operate]"},
			{claims{"groups": "shop", "azp": "billing"}, "map[orders:operate]"},
			{claims{"groups": []any{"Shop", nil, []string{"shop"}}, "realm_access": nil}, "no grant"},
			{claims{"kubernetes.io": claims{"namespace": "bills"}}, "map[bills:work]"},
			{claims{"email": "root@example.com", "email_verified": true}, "corp:root@example.com map[*:administer]"},
			{claims{"email": "root@example.com", "email_verified": false}, "matches the claims of corp:alice"},
			{claims{"email": "root@example.com"}, "no grant"},
			{claims{"_claim_names": claims{"groups": "src1"}, "_claim_sources": claims{"src1": claims{}}}, "so many groups"},
		} {
			if got := who(idp.Token(row.claims)); !strings.Contains(got, row.want) {
				t.Errorf("%v: %s; want %s", row.claims, got, row.want)
			}
		}
		if r := records(t, cfg.Audit)[0]; r.Caller != "corp:alice" || r.Result != "unauthenticated" {
			t.Errorf("without a grant: %+v", r)
		}
		before := c.Stats().WrongTokens
		says := map[string]string{
			"wrong issuer": "does not have the issuer", "wrong audience": `audience "other"`, "no audience": `audience ""`, "expired": "expired at",
			"no expiry": "exp and sub", "no subject": "exp and sub", "not yet valid": "not valid before", "wrong signature": "no key of the issuer",
			"algorithm none": `algorithm "none"`, "algorithm HS256": `algorithm "HS256"`,
		}
		for flaw, token := range idp.BadTokens(inShop) {
			if got := who(token); says[flaw] == "" || !strings.Contains(got, says[flaw]) {
				t.Errorf("%s: %s", flaw, got)
			}
		}
		if got := c.Stats().WrongTokens - before; got != uint64(len(says)) {
			t.Errorf("%d wrong tokens were counted", got)
		}
		want := &reprisev1.Issuer{Name: "corp", Url: idp.URL, ClientId: "console", Scopes: []string{"email", "openid", "profile"}}
		if got := c.Issuers(); len(got) != 1 || !proto.Equal(got[0], want) {
			t.Errorf("terminals learn %s", got)
		}
	})
}

func TestLongCallsLastAsLongAsTheRight(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		c, first := running(t, cfg), idp.Token(claims{"groups": "shop", "exp": time.Minute})
		left, renewed := hold(t, c, first, nil), hold(t, c, first, nil)
		if err := Renew(left, idp.Token(claims{"kubernetes.io.namespace": "bills"})); !errors.Is(err, ErrDenied) {
			t.Errorf("renewed without the role: %v", err)
		}
		pass(time.Minute + oidc.Leeway - time.Second)
		wantCause(t, left, nil)
		idp.Rotate()
		if err := Renew(renewed, idp.Token(inShop)); err != nil {
			t.Error(err)
		}
		pass(time.Second)
		wantCause(t, left, ErrRevoked)
		hold(t, c, first, errBadToken)
		wantCause(t, renewed, nil)
		write(t, cfg.File, strings.Replace(read(cfg.File).text, "[shop,", "[", 1))
		pass(4 * readPause)
		wantCause(t, renewed, ErrRevoked)
		if r := records(t, cfg.Audit)[0]; r.Caller != "corp:alice" || r.CallerID != "alice" {
			t.Errorf("%+v", r)
		}
	})
}

func TestKeysRotate(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		c := running(t, cfg)
		old := hold(t, c, idp.Token(inShop), nil)
		idp.Rotate()
		fresh := hold(t, c, idp.Token(inShop), nil)
		wantCause(t, old, nil)
		idp.Withdraw()
		pass(5*time.Minute + time.Second)
		wantCause(t, old, ErrRevoked)
		wantCause(t, fresh, nil)

		before, forged := idp.Fetches.Load(), idp.BadTokens(inShop)["wrong signature"]
		var calls sync.WaitGroup
		for range 50 {
			calls.Go(func() { hold(t, c, forged, errBadToken) })
		}
		calls.Wait()
		if n := idp.Fetches.Load() - before; n > 2 {
			t.Errorf("wrong tokens caused %d fetches", n)
		}
	})
}

func TestFetchOutlastsItsCaller(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		c := open(t, cfg)
		old := hold(t, c, idp.Token(inShop), nil)
		idp.Rotate()
		idp.Withdraw()
		impatient, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := c.learnKey(impatient, idp.Token(inShop)); err != nil {
			t.Error(err)
		}
		wantCause(t, old, ErrRevoked)
	})
}

func TestLongCallSeesWithItsLatestRoles(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, read(cfg.File).text+"isolate-task-hubs: true\n")
		c := open(t, cfg)
		call := hold(t, c, idp.Token(claims{"email": "root@example.com", "email_verified": true}), nil)
		if before, err := c.Sees(call, "bills"), Renew(call, staticToken); !before || err != nil || c.Sees(call, "bills") {
			t.Errorf("before: %v, after: %v, %v", before, c.Sees(call, "bills"), err)
		}
	})
}

func TestIssuerIsDown(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		token := idp.Token(inShop)
		call := hold(t, running(t, cfg), token, nil)
		idp.Down.Store(true)
		write(t, cfg.File, read(cfg.File).text+"isolate-task-hubs: true\n")
		pass(6 * time.Minute)
		wantCause(t, call, nil)
		restarted, added := running(t, cfg), running(t, Config{File: cfg.File})
		hold(t, restarted, token, nil)
		hold(t, added, staticToken, nil)
		hold(t, added, token, ErrIssuerDown)
		if r := ask(pagesOf(added), "GET", "/read", "", "Authorization", "Bearer "+token); r.StatusCode != 503 || added.Stats().IssuersDown != 1 {
			t.Errorf("status %d, %+v", r.StatusCode, added.Stats())
		}
		idp.Down.Store(false)
		if pass(11 * time.Second); added.Stats().IssuersDown != 0 {
			t.Error("the node has not asked again")
		}
		hold(t, added, token, nil)
	})
}

// The API server of Kubernetes has its own authority, and wants a token for its keys.
func TestPrivateIssuer(t *testing.T) {
	idp, dir := oidctest.New(t), t.TempDir()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer of-the-node" {
			idp.ServeHTTP(w, r)
		}
	}))
	defer server.Close()
	write(t, filepath.Join(dir, "ca.crt"), string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	write(t, filepath.Join(dir, "token"), "of-the-node\n")
	write(t, filepath.Join(dir, "access.yaml"), fmt.Sprintf(`issuers: {name: k8s, url: "%s/pods", keys-url: "%[1]s/keys", ca-file: ca.crt, token-file: token,
  audience: reprise, grants: {claims: {sub: alice}, roles: {orders: work}}}`, server.URL))
	hold(t, open(t, Config{File: filepath.Join(dir, "access.yaml")}), idp.Token(claims{"iss": server.URL + "/pods"}), nil)
}

func TestStaticTokenExpires(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	synctest.Test(t, func(t *testing.T) {
		end := time.Now().Add(time.Minute)
		write(t, path, fmt.Sprintf("callers: {name: a, roles: {orders: work}, token: [{hash: sha256:%x, expires: %s}, {hash: sha256:%x, expires: 2001-01-01}]}",
			digestOf("old"), end.Format(time.RFC3339), digestOf("new")))
		var said bytes.Buffer
		c := running(t, Config{File: path, Logger: slog.New(slog.NewTextHandler(&said, nil))})
		old, fresh := hold(t, c, "old", nil), hold(t, c, "new", nil)
		pass(time.Minute)
		wantCause(t, old, ErrRevoked)
		wantCause(t, fresh, nil)
		if got := said.String(); strings.Count(got, "expires soon") != 1 || strings.Count(got, "has expired") != 1 || !c.Stats().TokenExpiry.Equal(end) {
			t.Errorf("%s%+v", got, c.Stats())
		}
		hold(t, c, "old", errBadToken)
	})
}

func TestIsolationAndMetrics(t *testing.T) {
	path := filepath.Join(t.TempDir(), "access.yaml")
	for roles, want := range map[string]string{ // may read metrics; sees orders, bills, all
		"{orders: read}": "true true false false", `{"*": read}`: "true true true true", `{"*": metrics}`: "true true true true", `{"*": backup}`: "false false false false",
	} {
		token := file(t, path, roles)
		c := open(t, Config{File: path})
		write(t, path, read(path).text+"isolate-task-hubs: no\n")
		shared := open(t, Config{File: path})
		ctx, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Token: token}, Needs: api.Need{Where: api.Somewhere}})
		a.End("", api.Subject{})
		got := fmt.Sprint(CallerOf(ctx).Check(api.Need{Role: api.RoleMetrics, Where: api.Somewhere}, "") == nil, c.Sees(ctx, "orders"), c.Sees(ctx, "bills"), c.Sees(ctx, "*"))
		if got != want || err != nil || !shared.Sees(ctx, "*") {
			t.Errorf("%s: %s, %v; want %s", roles, got, err, want)
		}
	}
}

func TestRefusedCertificateEndsItsCalls(t *testing.T) {
	c := open(t, Config{})
	var refusal error
	c.RefuseCertificates(func(*x509.Certificate) error { return refusal })
	ctx, a, err := c.Admit(t.Context(), Call{Credentials: Credentials{Certificate: &x509.Certificate{}, Token: c.OwnToken()}, Long: true})
	if err != nil {
		t.Fatal(err)
	}
	defer a.End("", api.Subject{})
	refusal = errors.New("revoked")
	c.Recheck()
	wantCause(t, ctx, refusal)
}

func TestMistakesInIssuers(t *testing.T) {
	const corp = "issuers:\n- name: corp\n  url: https://id.example.com\n"
	const good = corp + "  audience: a\n"
	for text, want := range map[string]string{
		corp:                     "line 2: corp needs an audience",
		good:                     "names no callers",
		"issuers: {name: 'a:b'}": "no name for an issuer",
		"issuers: {url: 'http://id.example.com'}":                      "only for loopback",
		good + good[len("issuers:\n"):]:                                "line 5: corp has the name or the url of another",
		good + "  consent: always":                                     "neither true nor false",
		good + "  client-secret-file: s":                               "but not its ID",
		good + "  grants: {roles: {a: read}}":                          "line 5: a grant needs claims and roles",
		good + "  grants: {claims: {hd: ~, sub: a}, roles: {a: read}}": `the claim "hd" has no value`,
		good + "  grants: {claims: {sub: a}, roles: {a: metrics}}":     "only for all task hubs",
		"callers: {name: a, token: {hash: a, expires: }}":              "expires is missing",
		"session-lifetime: 0s":                                         "at least a minute",
		"isolate-task-hubs: perhaps":                                   "line 1",
		"callers: {name: a, token: {expires: 90d}}":                    "90d",
		"callers: {name: a, token: {expires: 2030-01-01}}":             "not the hash",
	} {
		if _, err := parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n%v, want %q", text, err, want)
		}
	}
}

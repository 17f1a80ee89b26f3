package access

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/testing/oidctest"
)

func pagesOf(c *Control) http.Handler {
	web, mux := Web{Control: c}, http.NewServeMux()
	web.SignIn(mux)
	mux.Handle("/read", web.Visit(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		token, _ := VisitToken(r.Context()) // without one, nobody is greeted
		ctx, a, _ := c.Admit(r.Context(), Call{Credentials: Credentials{Token: token}})
		defer a.End("", api.Subject{})
		if r.URL.Query().Has("live") {
			<-ctx.Done()
		}
		fmt.Fprint(out, "hello ", CallerOf(ctx).Name, "; ", context.Cause(ctx))
	})))
	return mux
}

func nodeWith(t *testing.T, cfg Config, secrets ...string) http.Handler {
	c := open(t, cfg)
	c.EncryptSessionsWith(func() (all [][]byte) {
		for _, s := range secrets {
			all = append(all, []byte(s))
		}
		return all
	})
	return pagesOf(c)
}

// browser has cookies, and keeps them beyond their expiry.
type browser map[string]string

// visit gets a page, or posts a form. The status and the text must contain what is wanted.
func (b browser) visit(t *testing.T, h http.Handler, target, form, want string) http.Header {
	t.Helper()
	r := httptest.NewRequest("GET", target, strings.NewReader(form))
	if form != "" {
		r.Method = "POST"
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if r.URL.Query().Has("live") {
		r.Header.Set("Accept", "text/event-stream")
	}
	for name, value := range b {
		r.AddCookie(&http.Cookie{Name: name, Value: value})
	}
	out := httptest.NewRecorder()
	h.ServeHTTP(out, r)
	for _, c := range out.Result().Cookies() {
		if b[c.Name] = c.Value; c.MaxAge < 0 {
			delete(b, c.Name)
		}
	}
	if got := fmt.Sprint(out.Code, " ", out.Body); !strings.Contains(got, want) {
		t.Errorf("%s: %s; want %s", target, got, want)
	}
	return out.Header()
}

// toProvider begins a sign-in, and returns where the provider sends the browser.
func (b browser) toProvider(t *testing.T, node http.Handler, idp *oidctest.Issuer, to string) string {
	next := b.visit(t, node, "/sign-in", url.Values{"issuer": {idp.URL}, "to": {to}}.Encode(), "Continue").Get("Refresh")
	return b.visit(t, idp, strings.TrimPrefix(next, "0; url="), "", "302").Get("Location")
}

func TestSessionOfAToken(t *testing.T) {
	withIssuer(t, func(t *testing.T, _ *oidctest.Issuer, cfg Config) {
		b, n1, began := browser{}, nodeWith(t, cfg, "old"), time.Now()
		if b.visit(t, n1, "/sign-in", "token="+staticToken, "303"); strings.Contains(fmt.Sprint(b), staticToken) {
			t.Errorf("the browser has the token: %v", b)
		}
		active := maps.Clone(b)
		active.visit(t, nodeWith(t, cfg, "new", "old"), "/read", "", "hello static")
		active.visit(t, nodeWith(t, cfg, "new"), "/read", "", "hello static")
		b.visit(t, nodeWith(t, cfg, "new"), "/read", "", "401")
		hold(t, open(t, cfg), b[sessionCookie+"0"], errWrongToken)
		browser{sessionCookie + "0": b[sessionCookie+"0"][:40]}.visit(t, n1, "/read", "", "401")
		file(t, cfg.File, "{orders: read}") // without that token
		b.visit(t, nodeWith(t, cfg, "old"), "/read", "", "401")

		if b.visit(t, n1, "/read?live", "", "hello static"); time.Since(began) != defaultSession {
			t.Errorf("a live page ended after %v", time.Since(began))
		}
		b.visit(t, n1, "/read", "", "401")
	})
}

func TestSessionOfAnIssuer(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		b, n1, n2 := browser{}, nodeWith(t, cfg, "key"), nodeWith(t, cfg, "key")
		after := func(d time.Duration, groups ...string) {
			pass(d)
			idp.SignsIn(claims{"groups": groups, "exp": time.Now().Add(5 * time.Minute).Unix()}) // the issuer has the real time
		}
		many := []string{"shop"}
		for range 200 {
			many = append(many, rand.Text()+"-0123-4567")
		}
		after(0, many...)
		if next := b.visit(t, n2, b.toProvider(t, n1, idp, "/read?a=b"), "", "Continue").Get("Refresh"); next != "0; url=/read?a=b" || len(b) < 2 {
			t.Errorf("went on to %q with %d cookies", next, len(b))
		}
		b.visit(t, n1, "/read", "", "hello corp:alice")
		if r := records(t, cfg.Audit); len(r) != 1 || r[0].Caller != "corp:alice" || r[0].Call != "GET /sign-in" {
			t.Errorf("recorded %+v", r)
		}

		b.visit(t, n1, "/read?live", "", "needs a refresh")
		after(0, "shop")
		otherTab := maps.Clone(b)
		b.visit(t, n1, "/read", "", "hello corp:alice")
		otherTab.visit(t, n1, "/read", "", "hello corp:alice")
		b.visit(t, n2, "/read", "", "hello corp:alice")

		after(time.Hour, "shop")
		idp.Down.Store(true)
		b.visit(t, n2, "/read", "", "session has ended")
		idp.Down.Store(false)
		after(time.Minute, "left")
		b.visit(t, n2, "/read", "", "no grant")
		after(time.Hour, "shop")
		b.visit(t, n2, "/read", "", "hello corp:alice")
		after(6*time.Hour, "shop")
		b.visit(t, n2, "/read", "", "401")
		if b.visit(t, n1, "/sign-out", "-", "303"); len(b) > 0 {
			t.Errorf("the browser still has %v", b)
		}
	})
}

// Each session begins with a token for a minute, and is used an hour later.
func TestWhichSessionsAreRefreshed(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		signIn := func(node http.Handler) browser {
			b := browser{}
			idp.SignsIn(claims{"groups": "shop", "exp": time.Now().Add(time.Minute).Unix()})
			b.visit(t, node, b.toProvider(t, node, idp, ""), "", "Continue")
			b.visit(t, node, "/read", "", "hello corp:alice")
			return b
		}
		bare := nodeWith(t, cfg)
		write(t, filepath.Join(filepath.Dir(cfg.File), "secret"), "of-the-console")
		write(t, cfg.File, read(cfg.File).text+"  client-secret-file: secret\n")
		node := nodeWith(t, cfg)
		unprotected, protected, copied := signIn(bare), signIn(node), signIn(node)
		maps.Clone(copied).visit(t, node, "/sign-out", "-", "303")
		if r := records(t, cfg.Audit); len(r) != 4 || r[3].Caller != "corp:alice" || r[3].Call != "POST /sign-out" {
			t.Errorf("recorded %+v", r)
		}
		pass(time.Hour)
		idp.SignsIn(inShop)
		unprotected.visit(t, bare, "/read", "", "session has ended")
		copied.visit(t, node, "/read", "", "session has ended")
		protected.visit(t, nodeWith(t, cfg), "/read", "", "hello corp:alice")
		protected.visit(t, bare, "/read", "", "401")
		idp.Down.Store(true)
		protected.visit(t, node, "/sign-out", "-", "not revoked")
		protected.visit(t, node, "/read", "", "401")
	})
}

// Each refresh token of the issuer works once, so the session must also keep one that came without an ID token.
func TestRefreshWithoutAnIDToken(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		node, b := nodeWith(t, cfg, "gossip"), browser{}
		idp.SignsIn(claims{"groups": "shop", "exp": time.Now().Add(time.Minute).Unix()})
		b.visit(t, node, b.toProvider(t, node, idp, ""), "", "Continue")
		pass(time.Hour)
		idp.SignsIn(inShop)
		idp.Terse.Store(true)
		idp.Mute.Store(true)
		b.visit(t, node, "/read", "", "session has ended")
		idp.Mute.Store(false)
		b.visit(t, node, "/read", "", "hello corp:alice")
	})
}

func TestFailedSignIns(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		b, node := browser{}, nodeWith(t, cfg)
		idp.Down.Store(true)
		b.visit(t, node, "/sign-in", "issuer="+idp.URL, "cannot reach")
		idp.Down.Store(false)
		b.visit(t, node, "/sign-in", "issuer="+idp.URL+"/other", "does not have this issuer")
		for want, person := range map[string]claims{
			"no grant": {}, "token belongs to another": {"groups": "shop", "nonce": "x"}, "audience": {"groups": "shop", "aud": oidctest.Audience},
		} {
			idp.SignsIn(person)
			b.visit(t, node, b.toProvider(t, node, idp, ""), "", want)
		}
		idp.SignsIn(inShop)
		back := b.toProvider(t, node, idp, "//elsewhere.example")
		browser{}.visit(t, node, back, "", "another browser")
		b.visit(t, node, back+"x", "", "began in another browser")
		b.visit(t, node, back+"&iss=other", "", "answer belongs to another")
		b.visit(t, node, back+"&error=<no>", "", "says: &lt;no&gt;")
		b.visit(t, node, strings.Replace(back, "code=", "code=x", 1), "", "invalid_grant")
		b.visit(t, node, "/read", "", "401")
		b.visit(t, node, back, "", `href="/sign-in"`)
	})
}

// The cookies and the saved keys in testdata must keep working. They are from the start of simulated time.
func TestGoldenSessionsAndKeys(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		write(t, cfg.File, strings.Replace(read(cfg.File).text, idp.URL, "https://issuer.invalid", 1))
		cfg.KeysDir = "testdata/issuers"
		c := open(t, cfg) // it does not run, so it fetches nothing
		c.EncryptSessionsWith(func() [][]byte { return [][]byte{[]byte("key")} })
		for name, want := range map[string]string{"token": `static "" 0001-01-01 00:00:00 true`, "issuer": `corp:alice "again" 2000-01-01 01:00:00 true`} {
			r := httptest.NewRequest("GET", "/", nil)
			r.Header.Set("Cookie", "reprise-session-0="+strings.TrimSpace(read("testdata/"+name+".cookie").text))
			s, ok := c.sessionOf(r)
			caller, err := c.identify(Credentials{Token: s.Tokens.ID})
			if !ok || err != nil {
				t.Fatalf("%s: %+v, %v", name, s, err)
			}
			if got := fmt.Sprintf("%s %q %s %t", caller.Name, s.Tokens.Refresh, s.Tokens.Expiry.Format(time.DateTime), s.Secure); got != want {
				t.Errorf("%s: %s, want %s", name, got, want)
			}
		}
	})
}

// Another host of the domain can set each cookie whose name has no prefix.
func TestPlantedCookiesDoNotCount(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		const site = "https://example.com"
		b, node := browser{}, nodeWith(t, cfg, "key")
		withoutPrefix := func() browser {
			planted := browser{}
			for name, value := range b {
				name, ok := strings.CutPrefix(name, "__Host-")
				if planted[name] = value; !ok {
					t.Errorf("the cookie %s has no prefix", name)
				}
			}
			return planted
		}
		idp.SignsIn(inShop)
		plain := browser{} // a client that also serves terminals has a redirect URI without HTTPS
		plain.visit(t, node, strings.Replace(plain.toProvider(t, node, idp, ""), "http:", "https:", 1), "", "another browser")
		begun := b.visit(t, node, site+"/sign-in", "issuer="+idp.URL, "Continue")
		back := b.visit(t, idp, strings.TrimPrefix(begun.Get("Refresh"), "0; url="), "", "302").Get("Location")
		withoutPrefix().visit(t, node, back, "", "another browser")
		for _, line := range append(b.visit(t, node, back, "", "Continue")["Set-Cookie"], begun["Set-Cookie"]...) {
			if c, err := http.ParseSetCookie(line); err != nil || !c.Secure || c.Path != "/" || c.Domain != "" {
				t.Errorf("a browser would refuse %s: %v", line, err)
			}
		}
		withoutPrefix().visit(t, node, site+"/read", "", "401")
		b[sessionCookie+"0"], b[sessionCookie+"1"] = "planted", "planted"
		b.visit(t, node, "/read", "", "hello corp:alice") // a proxy hides the scheme
		if b.visit(t, node, site+"/sign-out", "-", "303"); len(b) > 0 {
			t.Errorf("the browser still has %v", b)
		}
	})
}

func TestStrictIssuerWantsConsent(t *testing.T) {
	withIssuer(t, func(t *testing.T, idp *oidctest.Issuer, cfg Config) {
		idp.Strict.Store(true)
		rules := read(cfg.File).text + "  scopes: offline_access\n"
		for key, want := range map[string]string{"": "session has ended", "  consent: true\n": "hello corp:alice"} {
			var log strings.Builder
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			write(t, cfg.File, rules+key)
			b, node := browser{}, nodeWith(t, cfg, "key")
			idp.SignsIn(claims{"groups": "shop", "exp": time.Now().Add(time.Minute).Unix()})
			b.visit(t, node, b.toProvider(t, node, idp, ""), "", "Continue")
			if strings.Contains(log.String(), "consent: true") != (key == "") {
				t.Errorf("with %q, the log is: %s", key, &log)
			}
			pass(time.Hour)
			idp.SignsIn(inShop)
			b.visit(t, node, "/read", "", want)
		}
	})
}

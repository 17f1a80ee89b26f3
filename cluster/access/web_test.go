package access

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
)

// site serves pages that need different roles.
func site(t *testing.T) (handler http.Handler, token, audit string) {
	t.Helper()
	dir := t.TempDir()
	path, audit := filepath.Join(dir, "access.yaml"), filepath.Join(dir, "audit.log")
	token = file(t, path, "{orders: operate}")
	web := Web{Control: open(t, Config{File: path, Audit: audit})}
	mux := http.NewServeMux()
	web.SignIn(mux)
	greet := http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(out, "hello %s", CallerOf(r.Context()).Name)
	})
	mux.Handle("/read", web.Guard(api.Need{Role: api.RoleRead, Where: api.Somewhere}, greet))
	mux.Handle("/change", web.Guard(api.Need{Role: api.RoleOperate, Where: api.Somewhere}, greet))
	mux.Handle("/admin", web.Guard(api.Need{Role: api.RoleAdminister, Where: api.Everywhere}, greet))
	return mux, token, audit
}

func ask(h http.Handler, method, target, form string, headers ...string) *http.Response {
	r := httptest.NewRequest(method, target, strings.NewReader(form))
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if form != "" {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	out := httptest.NewRecorder()
	h.ServeHTTP(out, r)
	return out.Result()
}

// signedIn returns the cookie of a new session.
func signedIn(h http.Handler, token string) string {
	c := ask(h, "POST", "/sign-in", "token="+token).Cookies()[0]
	return c.Name + "=" + c.Value
}

func TestGuard(t *testing.T) {
	h, token, audit := site(t)
	const browser = "text/html,application/xhtml+xml"
	session := signedIn(h, token)
	for _, c := range []struct {
		method, path string
		headers      []string
		status       int
		says         string
	}{
		{"GET", "/read", nil, 401, "needs a token or a client certificate"},
		{"GET", "/read", []string{"Authorization", "Bearer " + token}, 200, "hello alice"},
		{"GET", "/read", []string{"Authorization", "bearer " + token}, 200, "hello alice"},
		{"GET", "/read", []string{"Authorization", "Basic " + token}, 401, ""},
		{"GET", "/read", []string{"Authorization", "Bearer " + token + "x"}, 401, "does not have this token"},
		{"GET", "/read", []string{"Cookie", session}, 200, "hello alice"},
		{"GET", "/admin", []string{"Cookie", session}, 403, "needs the role administer for all task hubs"},
		{"GET", "/read", []string{"Cookie", "reprise-token=" + token}, 401, ""}, // only a session counts
		{"GET", "/read?a=b", []string{"Accept", browser}, 303, "/sign-in?to=%2Fread%3Fa%3Db"},
		{"GET", "/admin", []string{"Accept", browser, "Cookie", session, "Sec-Fetch-Site", "none"}, 403, ""},
		{"POST", "/change", []string{"Cookie", session, "Sec-Fetch-Site", "same-origin"}, 200, "hello alice"},
		{"POST", "/change", []string{"Cookie", session, "Sec-Fetch-Site", "cross-site"}, 403, "cross-origin"},
		{"POST", "/change", []string{"Cookie", session, "Origin", "https://evil.example"}, 403, "cross-origin"},
		{"POST", "/change", []string{"Authorization", "Bearer " + token}, 200, "hello alice"},
	} {
		r := ask(h, c.method, c.path, "", c.headers...)
		text, err := io.ReadAll(r.Body)
		if r.StatusCode != c.status || !strings.Contains(string(text)+r.Header.Get("Location"), c.says) || err != nil {
			t.Errorf("%s %s %q: %d %s %s, want %d %q", c.method, c.path, c.headers, r.StatusCode, text, r.Header, c.status, c.says)
		}
	}
	var changes []string
	for _, r := range records(t, audit) {
		if r.Caller != "" {
			changes = append(changes, r.Caller+" "+r.Call+" "+r.Result)
		}
	}
	if got, want := strings.Join(changes, ", "), "alice POST /sign-in ok, alice GET /admin denied, alice GET /admin denied, alice POST /change began, alice POST /change ok, alice POST /change began, alice POST /change ok"; got != want {
		t.Errorf("recorded: %s; want %s", got, want)
	}
}

// People sign in with a token.
func TestSignIn(t *testing.T) {
	h, token, _ := site(t)
	page := ask(h, "GET", "/sign-in?to="+url.QueryEscape(`/read"><script>`), "")
	text, err := io.ReadAll(page.Body)
	if page.StatusCode != 200 || strings.Contains(string(text), "<script>") || !strings.Contains(string(text), `name="token"`) || err != nil {
		t.Errorf("%d %s %v", page.StatusCode, text, err)
	}
	for to, want := range map[string]string{
		"/read?a=b": "/read?a=b", "": "/sign-in", "//evil.example": "/sign-in", "https://evil.example/": "/sign-in",
		`/\evil.example`: "/sign-in", "evil": "/sign-in", "javascript:alert(1)": "/sign-in", "/\n/evil.example": "/sign-in",
		"/#/../\t/evil.example": "/sign-in",
	} {
		r := ask(h, "POST", "/sign-in", url.Values{"token": {" " + token + "\n"}, "to": {to}}.Encode())
		if r.StatusCode != 303 || r.Header.Get("Location") != want {
			t.Errorf("%q: %d to %s, want %s", to, r.StatusCode, r.Header.Get("Location"), want)
		}
		if c := r.Cookies(); len(c) != 1 || c[0].MaxAge <= 0 || !c[0].HttpOnly || c[0].SameSite != http.SameSiteLaxMode || c[0].Secure {
			t.Errorf("%+v", c)
		}
	}
	if r := ask(h, "POST", "/sign-in", "token=no"); r.StatusCode != 401 || len(r.Cookies()) != 0 {
		t.Errorf("with a wrong token: %d %v", r.StatusCode, r.Cookies())
	}
	if r := ask(h, "POST", "/sign-in", "token="+token, "Sec-Fetch-Site", "cross-site"); r.StatusCode != 403 || len(r.Cookies()) != 0 {
		t.Errorf("from another site: %d %v", r.StatusCode, r.Cookies())
	}
	if r := ask(h, "POST", "/sign-in", "token="+token, "Origin", "http://proxy.example"); r.StatusCode != 403 || len(r.Cookies()) != 0 {
		t.Errorf("over plain HTTP, behind a proxy that changes Host: %d %v", r.StatusCode, r.Cookies())
	}
	page = ask(h, "GET", "/sign-in", "", "Cookie", signedIn(h, token))
	if text, err := io.ReadAll(page.Body); !strings.Contains(string(text), "signed in as <b>alice</b>") || err != nil {
		t.Errorf("%s %v", text, err)
	}
	if r := ask(h, "POST", "/sign-out", "", "Cookie", signedIn(h, token)); len(r.Cookies()) != 1 || r.Cookies()[0].MaxAge >= 0 {
		t.Errorf("signed out: %v", r.Cookies())
	}
	secure := httptest.NewRequest("POST", "/sign-in", nil)
	secure.TLS, secure.PostForm = &tls.ConnectionState{}, url.Values{"token": {token}}
	out := httptest.NewRecorder()
	h.ServeHTTP(out, secure)
	if c := out.Result().Cookies(); len(c) != 1 || !c[0].Secure {
		t.Errorf("with TLS: %+v", c)
	}
}

// A program can add the pages to its own server, which other machines reach.
func TestGuardOnAnOpenServer(t *testing.T) {
	web := Web{Control: open(t, Config{}), Local: true}
	h := web.Guard(api.Need{Role: api.RoleAdminister, Where: api.Everywhere}, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for ip, want := range map[string]int{"127.0.0.1": 200, "::1": 200, "10.0.0.7": 401} {
		r := httptest.NewRequest("GET", "/debug/pprof/heap", nil)
		at := &net.TCPAddr{IP: net.ParseIP(ip), Port: 8080}
		out := httptest.NewRecorder()
		h.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, at)))
		if out.Code != want {
			t.Errorf("a caller of %s: status %d, want %d", ip, out.Code, want)
		}
	}
}

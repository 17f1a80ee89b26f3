//go:build long

package console

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestProtect(t *testing.T) {
	const far = "10.0.0.7:5000"
	ops, anyHost := []Option{Guarded("ops.test")}, []Option{Guarded(AnyHost)}
	for name, c := range map[string]struct {
		opts                        []Option
		method, host, from, headers string
		page, refusal               string
	}{
		"loopback":               {},
		"localhost":              {host: "localhost"},
		"IPv6":                   {host: "[::1]:4004", from: "[::1]:5000"},
		"another machine":        {from: far, refusal: "own machine"},
		"unknown address":        {from: "@", refusal: "own machine"},
		"rebinding":              {host: "localhost.evil.test:4004", refusal: "own machine"},
		"proxy for this machine": {headers: "X-Forwarded-For=::1"},
		"proxy for a stranger":   {headers: "X-Forwarded-For=127.0.0.1,10.0.0.7", refusal: "own machine"},
		"nginx for a stranger":   {headers: "X-Real-IP=10.0.0.7", refusal: "own machine"},
		"standard proxy":         {headers: "Forwarded=for=10.0.0.7", refusal: "own machine"},
		"forged proxy":           {from: far, headers: "X-Forwarded-For=127.0.0.1", refusal: "own machine"},

		"guarded":            {opts: ops, from: far, host: "OPS.test:443"},
		"guarded, rebinding": {opts: ops, from: far, host: "evil.test", refusal: "host name"},
		"guarded, any host":  {opts: anyHost, from: far, host: "n1.test"},

		"own form":                 {method: "POST", headers: "Sec-Fetch-Site=same-origin"},
		"foreign form":             {opts: anyHost, method: "POST", headers: "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document", refusal: "another site"},
		"form on another port":     {method: "POST", headers: "Origin=http://127.0.0.1:8080", refusal: "another site"},
		"link from another node":   {headers: "Sec-Fetch-Site=same-site Sec-Fetch-Dest=document"},
		"foreign link to a dialog": {page: "act", headers: "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document", refusal: "another site"},
		"foreign link to a file":   {page: "export", headers: "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document", refusal: "another site"},
		"foreign link to a blob":   {page: "blob", headers: "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document", refusal: "another site"},
		"foreign upload":           {page: "blob", method: "PUT", headers: "Origin=http://127.0.0.1:8080", refusal: "another site"},
		"foreign script":           {headers: "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=empty", refusal: "another site"},
	} {
		r := httptest.NewRequest(c.method, "/"+c.page, nil)
		r.Host, r.RemoteAddr = cmp.Or(c.host, "127.0.0.1:4004"), cmp.Or(c.from, "127.0.0.1:5000")
		for header := range strings.FieldsSeq(c.headers) {
			name, value, _ := strings.Cut(header, "=")
			r.Header.Set(name, value)
		}
		w, reached := httptest.NewRecorder(), false
		protect(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached = true }), newOptions(c.opts)).ServeHTTP(w, r)
		if reached != (c.refusal == "") || reached == (w.Code == http.StatusForbidden) || !strings.Contains(w.Body.String(), c.refusal) {
			t.Errorf("%s: reached the pages: %v; answer: %d %s", name, reached, w.Code, w.Body)
		}
		if policy := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") {
			t.Errorf("%s: the policy is %q", name, policy)
		}
	}
}

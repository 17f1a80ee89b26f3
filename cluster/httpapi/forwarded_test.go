//go:build long

package httpapi

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"strconv"
	"strings"
	"testing"
)

// linkOf returns the link to an instance, up to the base path. Headers are lines, in which XF stands for X-Forwarded.
func linkOf(t *testing.T, target, headers string) string {
	r := httptest.NewRequest(http.MethodGet, target+Path+"/instances/i", nil)
	r.URL.Path = Path + "/instances/i" // as after http.StripPrefix
	if r.URL.Scheme == "https" {
		r.TLS = new(tls.ConnectionState)
	}
	for line := range strings.SplitSeq(headers, "\n") {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(strings.Replace(name, "XF", "X-Forwarded", 1), value)
	}
	c, err := newCall(r)
	if err != nil {
		t.Fatal(err)
	}
	link, ok := strings.CutSuffix(c.instanceURL(), Path+"/instances/i")
	if !ok {
		t.Fatalf("the link %q does not end with the instance", link)
	}
	return link
}

const nodeURL = "http://node:4004"

var proxiedLinks = []struct{ target, headers, want string }{
	{nodeURL, "", nodeURL},
	{nodeURL, "XF-Host: shop.example", "http://shop.example"},
	{nodeURL, "XF-Host: shop.example:8443\nXF-Proto: HTTPS\nXF-Port: 9", "https://shop.example:8443"},
	{nodeURL, "XF-Host: shop.example, inner\nXF-Proto: https, http\nXF-Port: 8443,80", "https://shop.example:8443"},
	{nodeURL, "XF-Host: shop.example\nXF-Host: inner", "http://shop.example"},
	{nodeURL, "XF-Host: [2001:db8::1]\nXF-Port: 81", "http://[2001:db8::1]:81"},
	{nodeURL, "XF-Host: my_service.", "http://my_service."},
	{nodeURL, "XF-Port: 8443", nodeURL},
	{nodeURL, "XF-Host: shop.example\nXF-Proto: https\nXF-Port: 80", "https://shop.example"},
	{"http://shop.example", "XF-Proto: https\nXF-Port: 8443", "https://shop.example"},
	{"http://shop.example", "XF-Host: shop.example\nXF-Port: 8080", "http://shop.example"},
	{"http://shop.example", "XF-Host: shop.example:8080", "http://shop.example:8080"},
	{"http://Shop.example:8080", "XF-Host: shop.example", "http://Shop.example:8080"}, // $http_host and $host of nginx
	{"http://[::1]:8080", "XF-Host: [::1]", "http://[::1]:8080"},
	{"https://node", "XF-Proto: http", "https://node"},
	{nodeURL, `Forwarded: for=192.0.2.1;Proto=https;Host="shop.example:8443", for=10.0.0.1;host=inner`, "https://shop.example:8443"},
	{nodeURL, "Forwarded: for=\"[2001:db8::1]\";x=\"a,host=no\\\";\"\nForwarded: host=shop.example", "http://shop.example"},
	{nodeURL, "Forwarded: host=other\nXF-Host: shop.example", "http://shop.example"},
	{nodeURL, "XF-Prefix: /a/, /b%20c/v1.0\nXF-Prefix: /\nXF-Prefix: /d", nodeURL + "/a/b%20c/v1.0/d"},
	{nodeURL + "/own", "XF-Prefix: /a", nodeURL + "/a/own"},
	{nodeURL + "/own", "XF-Prefix: /own", nodeURL + "/own"},
}

var malformedHeaders = []string{
	"XF-Host: shop.example@evil.example", "XF-Host: evil.example/x?", "XF-Host: evil.example#", `XF-Host: evil.example\`, "XF-Host: a b",
	"XF-Host: https://shop.example", "XF-Host: a:0", "XF-Host: a:65536", "XF-Host: [1.2.3.4]", "XF-Host: [:::]", "XF-Host: ::1", "XF-Host: zürich",
	"XF-Host: " + strings.Repeat("a", 300), "XF-Proto: javascript", "XF-Port: +1", `Forwarded: host="evil.example`, `Forwarded: host="a/b"`,
	"XF-Prefix: //evil.example", "XF-Prefix: @evil.example", "XF-Prefix: /a/../b", "XF-Prefix: /%2E%2e", "XF-Prefix: /a?b", "XF-Prefix: /{text}",
	"XF-Prefix: /a, b", "XF-Prefix: " + strings.Repeat("/a", maxPrefixBytes),
}

func TestLinksBehindProxies(t *testing.T) {
	for _, c := range proxiedLinks {
		if got := linkOf(t, c.target, c.headers); got != c.want {
			t.Errorf("%s with %q: got %s, want %s", c.target, c.headers, got, c.want)
		}
	}
	for _, header := range malformedHeaders {
		if got := linkOf(t, "http://node", header); got != "http://node" {
			t.Errorf("%q: got %s", header, got)
		}
	}
}

// Whatever the headers are, package url reads a link as it is written: a scheme, a host and a clean path.
func FuzzLinks(f *testing.F) {
	for _, c := range proxiedLinks {
		f.Add(c.headers)
	}
	for _, header := range malformedHeaders {
		f.Add(header)
	}
	f.Fuzz(func(t *testing.T, headers string) {
		link := linkOf(t, "http://node", headers) + "/end"
		u, err := url.Parse(link)
		if err != nil || u.Scheme+"://"+u.Host+path.Clean(u.EscapedPath()) != link || u.Hostname() == "" {
			t.Errorf("%q gives %q, %v", headers, link, err)
		}
	})
}

// A quoted value cannot hide the parameter behind it, or pose as one.
func FuzzForwarded(f *testing.F) {
	f.Add(`a,host=no";\`, "shop.example:1")
	f.Fuzz(func(t *testing.T, other, host string) {
		if quoted := strconv.QuoteToASCII(host); quoted != `"`+host+`"` {
			return // hosts need no escapes
		}
		h := http.Header{"Forwarded": {"for=" + strconv.QuoteToASCII(other) + `; host="` + host + `", host=inner`}}
		if got := forwarded(h, "host"); got != host {
			t.Errorf("%q has the host %q", h, got)
		}
	})
}

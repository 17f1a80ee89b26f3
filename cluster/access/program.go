package access

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

var (
	errOtherSite = fmt.Errorf("%w: a page of another site has made this request", ErrDenied)
	errHostName  = fmt.Errorf("%w: callers without an identity must use localhost or an IP address; for other host names, give the node an access file", ErrDenied)
)

// AdmitProgram is [Control.Admit] for a request to an API for programs. The credentials come from the
// request; a token in the call counts if the request has no bearer token. Cookies do not count.
//
// It refuses what a web page can do in the name of its visitor: requests across sites, and requests
// without an identity to a host name, which the page's owner could let point here (DNS rebinding).
func (w Web) AdmitProgram(r *http.Request, call Call) (context.Context, *Admission, error) {
	if fromOtherSite(r) {
		return r.Context(), nil, errOtherSite
	}
	token := cmp.Or(BearerToken(r.Header.Get("Authorization")), call.Token)
	call.Credentials = w.call(r, call.Needs).Credentials
	call.Token, call.Local = token, call.Local && directlyFromLoopback(r)
	if host := withoutPort(r.Host); !w.Control.HasFile() && !strings.EqualFold(host, "localhost") && net.ParseIP(host) == nil {
		if caller, err := w.Control.identify(call.Credentials); err == nil && caller.Name == anonymous {
			return r.Context(), nil, errHostName
		}
	}
	return w.Control.Admit(r.Context(), call)
}

// fromOtherSite reports whether a page of another origin has made a request, other than by a link.
func fromOtherSite(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	return sameOrigin.Check(r) != nil || (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document"
}

// directlyFromLoopback reports whether a request comes from this machine, and shows no sign of a proxy.
func directlyFromLoopback(r *http.Request) bool {
	has := func(header string) bool { return r.Header.Get(header) != "" }
	return net.ParseIP(withoutPort(r.RemoteAddr)).IsLoopback() && !slices.ContainsFunc([]string{"Forwarded", "X-Forwarded-For", "X-Real-IP"}, has)
}

func withoutPort(address string) string { return (&url.URL{Host: address}).Hostname() }

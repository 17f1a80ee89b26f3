package console

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Option configures a console.
type Option func(*options)

type options struct {
	hosts    []string                                       // empty: only visitors on loopback
	identify func(context.Context, history.TaskHub) Visitor // nil: visitors are not known
}

func newOptions(opts []Option) (o options) {
	for _, opt := range opts {
		opt(&o)
	}
	return o
}

// Guarded opens the console to other machines. It says that your service decides who gets to the handler:
// everybody who does has the rights of the console's client. Without it, the console answers only on
// loopback.
//
// The hosts are the names in the URLs of visitors, without ports. The console refuses other names, because a
// foreign site can let its own name point to your service (DNS rebinding).
func Guarded(host string, more ...string) Option {
	return func(o *options) { o.hosts = append(append(o.hosts, host), more...) }
}

// AnyHost lets [Guarded] accept all names. That is safe if visitors must show a cookie, a token or a
// certificate. It is not safe if only the network keeps others out.
const AnyHost = "*"

// safeHeaders are in every answer. A handler can replace them, to let browsers keep a file for example.
var safeHeaders = map[string]string{
	"Content-Security-Policy": "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
	"Cache-Control":                "no-store",
	"Cross-Origin-Resource-Policy": "same-origin",
	"Referrer-Policy":              "same-origin",
	"X-Content-Type-Options":       "nosniff",
	"X-Frame-Options":              "DENY",
}

// protect keeps strangers and the pages of other sites away from a handler.
func protect(next http.Handler, o options) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for name, value := range safeHeaders {
			w.Header().Set(name, value)
		}
		if refusal := o.refusal(r); refusal != "" {
			http.Error(w, refusal, http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// refusal says why a request is refused; empty if it is not.
func (o options) refusal(r *http.Request) string {
	host := withoutPort(r.Host)
	named := func(h string) bool { return h == AnyHost || strings.EqualFold(h, host) }
	switch guarded := len(o.hosts) > 0; {
	case !guarded && !(fromThisMachine(r) && isLoopback(host)):
		return "This console does not know who you are, so it answers only on its own machine, as localhost or 127.0.0.1.\n" +
			"To open it to others, give the node an access file. In your own service, use the option console.Guarded."
	case guarded && !isLoopback(host) && !slices.ContainsFunc(o.hosts, named):
		return "This console does not answer to this host name. The option console.Guarded lists its names."
	case fromOtherSite(r):
		return "A page of another site has made this request. Open the console itself, and try again there."
	}
	return ""
}

// fromThisMachine reports whether a request comes from loopback. A proxy on this machine may say that it
// does not. Anybody can send such headers, so they count only against a request.
func fromThisMachine(r *http.Request) bool {
	if r.Header.Get("Forwarded") != "" {
		return false
	}
	way := strings.Join(slices.Concat([]string{r.RemoteAddr}, r.Header.Values("X-Forwarded-For"), r.Header.Values("X-Real-IP")), ",")
	for address := range strings.SplitSeq(way, ",") {
		if address = strings.TrimSpace(address); !isLoopback(address) && !isLoopback(withoutPort(address)) {
			return false
		}
	}
	return true
}

// fromOtherSite reports whether a page of another origin has made a request, other than by a link. Such a
// page cannot see the answer to a read, but it could measure its time, and load the cluster. It must not
// link to a dialog either: a key or a click that was meant for that page would confirm it. Nor may it put
// a history or a blob on the visitor's disk.
func fromOtherSite(r *http.Request) bool {
	site := r.Header.Get("Sec-Fetch-Site")
	harmless := r.Header.Get("Sec-Fetch-Dest") == "document" && !slices.Contains([]string{"act", "export", "blob"}, path.Base(r.URL.Path))
	if (site == "cross-site" || site == "same-site") && !harmless {
		return true
	}
	return http.NewCrossOriginProtection().Check(r) != nil
}

func withoutPort(address string) string { return (&url.URL{Host: address}).Hostname() }

func isLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

package access

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/reprise-run/reprise/api"
)

// Web guards the handlers of an HTTP port:
//
//	web := access.Web{Control: control}
//	mux.Handle("GET /instances", web.Guard(api.ReaderOfAny, list))
//	web.SignIn(mux)
//
// The handler finds out with [CallerOf] who calls it. If its answer depends on a task hub, it must
// ask [Caller.Check].
type Web struct {
	Control *Control
	// Local is set if only programs on the same machine can reach the port. It does not count for
	// requests to other addresses than loopback.
	Local bool
	// Home is the path to which a sign-in leads if no other page was asked for. Empty: it only says who is signed in.
	Home string
}

// sameOrigin refuses requests that a page of another site makes in the name of a visitor. Programs
// that are no browsers pass.
var sameOrigin = http.NewCrossOriginProtection()

// Guard lets only callers through who have what the handler needs. The context of a request also ends
// when its caller loses the right. Requests that need more than [Read] are recorded. A session does not count for
// a link from another site.
func (w Web) Guard(need api.Need, next http.Handler) http.Handler { return w.guard(need, false, next) }

// guard lets a session count for links from other sites if takesLinks is set. The handler knows them by Sec-Fetch-Site.
func (w Web) guard(need api.Need, takesLinks bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if err := sameOrigin.Check(r); err != nil {
			http.Error(out, err.Error(), http.StatusForbidden)
			return
		}
		call, session := w.browserCall(out, r, need)
		if !session.Began.IsZero() && mayBeForeign(r) {
			if !takesLinks {
				call = w.call(r, need)
			} else if r.Header.Get("Sec-Fetch-Site") == "" {
				r = r.Clone(r.Context())
				r.Header.Set("Sec-Fetch-Site", "cross-site")
				r.Header.Set("Sec-Fetch-Dest", "document")
			}
		}
		ctx, admission, err := w.Control.Admit(r.Context(), call)
		if err != nil {
			refuse(out, r, err)
			admission.End(wordFor(err), api.Subject{})
			return
		}
		ctx, stop := session.untilRefresh(ctx, r)
		defer stop()
		answer := &answer{ResponseWriter: out}
		defer func() { admission.End(answer.result(), api.Subject{}) }()
		next.ServeHTTP(answer, r.WithContext(ctx))
	})
}

// mayBeForeign reports whether another site may have sent the browser here. Browsers say that only over HTTPS and on
// loopback. Elsewhere the referrer decides, which a site can hide, but not forge.
func mayBeForeign(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site == "cross-site"
	}
	from, err := url.Parse(r.Referer())
	return wantsPage(r) && (err != nil || from.Host != r.Host)
}

func wantsPage(r *http.Request) bool { return r.Method == http.MethodGet && acceptsPage(r) }

func acceptsPage(r *http.Request) bool { return strings.Contains(r.Header.Get("Accept"), "text/html") }

// call describes a request, without its cookies.
func (w Web) call(r *http.Request, need api.Need) Call {
	local := w.Local
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); ok && !at.IP.IsLoopback() {
		local = false // the handler is in a server of the program, which other machines reach
	}
	c := Call{Credentials: Credentials{Local: local, Address: r.RemoteAddr}, Method: r.Method + " " + r.URL.Path, Needs: need, Long: true}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		c.Certificate = r.TLS.VerifiedChains[0][0]
	}
	c.Token = BearerToken(r.Header.Get("Authorization"))
	return c
}

// BearerToken returns the token in the value of an Authorization header; empty if there is none.
func BearerToken(header string) string {
	scheme, token, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// wordFor returns the result of a refusal for the audit log.
func wordFor(refusal error) string {
	if errors.Is(refusal, ErrUnauthenticated) {
		return "unauthenticated"
	}
	return "denied"
}

// refuse answers a request that is not allowed. A browser is led to the page where people sign in.
func refuse(out http.ResponseWriter, r *http.Request, err error) {
	switch {
	case !errors.Is(err, ErrUnauthenticated):
		http.Error(out, err.Error(), http.StatusForbidden)
	case wantsPage(r):
		to := r.RequestURI // it still has the path under which the handler is mounted
		if !strings.HasPrefix(to, "/") {
			to = r.URL.RequestURI()
		}
		leadToSignIn(out, r, to)
	case r.Method == http.MethodPost && acceptsPage(r) && r.Referer() != "": // a form, whose page is worth more than an error
		leadToSignIn(out, r, pageOf(r))
	case errors.Is(err, ErrIssuerDown):
		http.Error(out, err.Error(), http.StatusServiceUnavailable)
	default:
		out.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(out, err.Error(), http.StatusUnauthorized)
	}
}

// answer remembers the status of an answer.
type answer struct {
	http.ResponseWriter
	status int // 0: 200
}

func (a *answer) WriteHeader(status int) {
	a.status = status
	a.ResponseWriter.WriteHeader(status)
}

// Unwrap lets [http.ResponseController] find the other methods.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// result returns "ok" or the status, as the audit log has it.
func (a *answer) result() string {
	if a.status < http.StatusBadRequest {
		return "ok"
	}
	return fmt.Sprint(a.status)
}

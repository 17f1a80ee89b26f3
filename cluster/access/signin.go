package access

import (
	"cmp"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/oidc"
)

// maxFormBytes limits the form of somebody who signs in.
const maxFormBytes = 16 << 10

// formPatience is how long the form may take to arrive.
const formPatience = 10 * time.Second

// signInPage offers the issuers and asks for a token, or says who is signed in.
var signInPage = template.Must(template.New("").Parse(`<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Sign in to Reprise</title>
<style>
:root { color-scheme: light dark }
body { font: 1rem/1.5 system-ui, sans-serif; max-width: 24rem; margin: 15vh auto; padding: 0 1rem }
input, button { font: inherit; padding: .5rem; width: 100%; box-sizing: border-box; margin: .5rem 0 }
</style>
<h1>Reprise</h1>
{{if .Next}}<p><a href="{{.Next}}">Continue</a>
{{else if .Caller}}<p>You are signed in as <b>{{.Caller}}</b>.
{{if ne .To "/sign-in"}}<p><a href="{{.To}}">Go on to {{.To}}</a>{{end}}
<form method="post" action="/sign-out"><button>Sign out</button></form>
{{else}}{{with .Problem}}<p role="alert">{{.}}{{end}}
{{range $name, $url := .Issuers}}<form method="post" action="/sign-in">
<input type="hidden" name="to" value="{{$.To}}">
<button name="issuer" value="{{$url}}">Sign in with {{$name}}</button>
</form>
{{end}}{{if .Issuers}}<details><summary>Use a token instead</summary>{{end}}
<form method="post" action="/sign-in">
<input type="hidden" name="to" value="{{.To}}">
<label>Token <input type="password" name="token" autocomplete="current-password" required{{if not .Issuers}} autofocus{{end}}></label>
<button>Sign in</button>
</form>
<p>Paste the content of your token file. It begins with <code>rpt_</code>.
<p>No token yet? Run <code>reprise token create --file me.token</code>, and ask your administrator to add the printed hash to the access file.
{{if .Issuers}}</details>{{end}}{{end}}</html>
`))

type signIn struct {
	Caller, Problem, To string
	Issuers             map[string]string // URLs by name
	// Next is where the browser goes at once. A redirect would not do: to the provider, it breaks the policy for
	// forms; back from there, it counts as a link from another site.
	Next string
}

func (w Web) fail(out http.ResponseWriter, status int, to string, err error) {
	w.show(out, status, signIn{Problem: "The sign-in failed: " + err.Error() + ".", To: to})
}

func (w Web) show(out http.ResponseWriter, status int, s signIn) {
	s.Issuers = map[string]string{}
	for _, i := range w.Control.rules.Load().allIssuers() {
		if i.console.ID != "" {
			s.Issuers[i.name] = i.source.URL
		}
	}
	h := out.Header()
	if s.Next != "" {
		h.Set("Refresh", "0; url="+s.Next)
	}
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	out.WriteHeader(status)
	_ = signInPage.Execute(out, s) // or the client is gone
}

// SignIn adds the pages /sign-in and /sign-out, where people sign in with an issuer or a token. The browser
// keeps the session in cookies that expire, and that scripts cannot read.
func (w Web) SignIn(mux *http.ServeMux) {
	mux.HandleFunc("GET /sign-in", func(out http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("state") {
			w.finishFlow(out, r)
			return
		}
		page := signIn{To: r.FormValue("to")}
		call, _ := w.browserCall(out, r, api.Need{})
		caller, err := w.Control.learnCaller(r.Context(), call.Credentials)
		switch {
		case err == nil:
			page.Caller, page.To = caller.Name, w.localPath(page.To)
		case errors.Is(err, errBadToken):
			_ = w.Control.holdBack(r.Context(), err) // the page asks for another one
		}
		w.show(out, http.StatusOK, page)
	})
	mux.Handle("POST /sign-in", sameOrigin.Handler(http.HandlerFunc(w.takeForm)))
	mux.Handle("POST /sign-out", sameOrigin.Handler(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if err := w.closeSession(out, r); err != nil {
			w.show(out, http.StatusOK, signIn{Problem: "This browser is signed out, but " + err.Error() + ".", To: pageOf(r)})
			return
		}
		leadToSignIn(out, r, pageOf(r))
	})))
}

// takeForm serves somebody who signs in.
func (w Web) takeForm(out http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(out, r.Body, maxFormBytes)
	// Not every server has deadlines. The limit for connections protects the node also without.
	deadline := http.NewResponseController(out)
	_ = deadline.SetReadDeadline(time.Now().Add(formPatience))
	if err := r.ParseForm(); err != nil {
		http.Error(out, "read the form: "+err.Error(), http.StatusBadRequest)
		return
	}
	_ = deadline.SetReadDeadline(time.Time{})
	to := r.PostFormValue("to")
	if issuer := r.PostFormValue("issuer"); issuer != "" {
		w.beginFlow(out, r, issuer, to)
		return
	}
	switch err := w.openSession(out, r, oidc.Tokens{ID: strings.TrimSpace(r.PostFormValue("token"))}, isHTTPS(originOf(r))); {
	case errors.Is(err, errWrongToken):
		w.show(out, http.StatusUnauthorized, signIn{Problem: "Nobody has this token.", To: to})
	case err != nil:
		w.fail(out, http.StatusUnauthorized, to, err)
	default:
		http.Redirect(out, r, w.localPath(to), http.StatusSeeOther)
	}
}

// leadToSignIn sends a browser to the page where people sign in, and from there to a path, if there is one.
func leadToSignIn(out http.ResponseWriter, r *http.Request, to string) {
	page := "/sign-in"
	if to != "" {
		page += "?" + url.Values{"to": {to}}.Encode()
	}
	http.Redirect(out, r, page, http.StatusSeeOther)
}

// pageOf returns the path of the page that has posted a form; empty if it is not known. [sameOrigin] has checked the site.
func pageOf(r *http.Request) string {
	from, err := url.Parse(r.Referer())
	if err != nil || from.Path == "" || from.Path == "/sign-in" {
		return ""
	}
	return from.RequestURI()
}

// localPath returns a page of this server, also if the text leads elsewhere. Browsers drop tabs and line ends,
// which [url.Parse] allows in a fragment, and [http.Redirect] can turn a fragment into the path.
func (w Web) localPath(to string) string {
	u, err := url.Parse(to)
	if err != nil || u.Scheme != "" || u.Host != "" || !strings.HasPrefix(to, "/") || strings.HasPrefix(to, "//") || strings.ContainsAny(to, "\\\t\r\n") {
		return cmp.Or(w.Home, "/sign-in")
	}
	return to
}

package access

import (
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// maxFormBytes limits the form of somebody who signs in.
const maxFormBytes = 16 << 10

// formPatience is how long the form may take to arrive.
const formPatience = 10 * time.Second

// signInPage asks for a token, or says who is signed in.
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
{{if .Caller}}<p>You are signed in as <b>{{.Caller}}</b>.
<form method="post" action="/sign-out"><button>Sign out</button></form>
{{else}}{{with .Problem}}<p role="alert">{{.}}{{end}}
<form method="post" action="/sign-in">
<input type="hidden" name="to" value="{{.To}}">
<label>Token <input type="password" name="token" autocomplete="current-password" required autofocus></label>
<button>Sign in</button>
</form>
<p>Paste the content of your token file. It begins with <code>rpt_</code>.
<p>No token yet? Run <code>reprise token create --file me.token</code>, and ask your administrator to add the printed hash to the access file.
{{end}}</html>
`))

type signIn struct{ Caller, Problem, To string }

func (s signIn) show(out http.ResponseWriter, status int) {
	h := out.Header()
	h.Set("Content-Type", "text/html; charset=utf-8")
	h.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; form-action 'self'; frame-ancestors 'none'")
	h.Set("Cache-Control", "no-store")
	out.WriteHeader(status)
	_ = signInPage.Execute(out, s) // or the client is gone
}

// SignIn adds the pages /sign-in and /sign-out, where people sign in with a token. The browser keeps
// the token in a cookie that scripts and other sites cannot use.
func (w Web) SignIn(mux *http.ServeMux) {
	mux.HandleFunc("GET /sign-in", func(out http.ResponseWriter, r *http.Request) {
		page := signIn{To: r.FormValue("to")}
		caller, err := w.Control.identify(w.call(r, Need{}).Credentials)
		switch {
		case err == nil:
			page.Caller = caller.Name
		case errors.Is(err, errWrongToken):
			_ = w.Control.holdBack(r.Context(), err) // the page asks for another one
		}
		page.show(out, http.StatusOK)
	})
	mux.Handle("POST /sign-in", sameOrigin.Handler(http.HandlerFunc(w.takeToken)))
	mux.Handle("POST /sign-out", sameOrigin.Handler(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		setToken(out, r, "", -1)
		http.Redirect(out, r, "/sign-in", http.StatusSeeOther)
	})))
}

// takeToken checks the token of somebody who signs in.
func (w Web) takeToken(out http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(out, r.Body, maxFormBytes)
	// Not every server has deadlines. The limit for connections protects the node also without.
	deadline := http.NewResponseController(out)
	_ = deadline.SetReadDeadline(time.Now().Add(formPatience))
	if err := r.ParseForm(); err != nil {
		http.Error(out, "read the form: "+err.Error(), http.StatusBadRequest)
		return
	}
	_ = deadline.SetReadDeadline(time.Time{})
	call := w.call(r, Need{Where: Somewhere})
	call.Token = strings.TrimSpace(r.PostFormValue("token"))
	_, admission, err := w.Control.Admit(r.Context(), call)
	to := r.PostFormValue("to")
	if err != nil {
		admission.End("unauthenticated", Subject{})
		signIn{Problem: "Nobody has this token.", To: to}.show(out, http.StatusUnauthorized)
		return
	}
	admission.End("ok", Subject{})
	setToken(out, r, call.Token, 0)
	http.Redirect(out, r, localPath(to), http.StatusSeeOther)
}

func setToken(out http.ResponseWriter, r *http.Request, token string, age int) {
	http.SetCookie(out, &http.Cookie{
		Name: tokenCookie, Value: token, Path: "/", MaxAge: age,
		HttpOnly: true, SameSite: http.SameSiteStrictMode, Secure: r.TLS != nil,
	})
}

// localPath returns a page of this server, also if the text leads elsewhere.
func localPath(to string) string {
	u, err := url.Parse(to)
	if err != nil || u.Scheme != "" || u.Host != "" || !strings.HasPrefix(to, "/") || strings.HasPrefix(to, "//") || strings.Contains(to, `\`) {
		return "/sign-in"
	}
	return to
}

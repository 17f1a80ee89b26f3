package access

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
)

// originOf returns the scheme and host in the browser that has posted a form. A proxy may have changed both.
func originOf(r *http.Request) string {
	switch origin := r.Header.Get("Origin"); {
	case strings.HasPrefix(origin, "http"):
		return origin
	case overHTTPS(r):
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

func isHTTPS(url string) bool { return strings.HasPrefix(url, "https:") }

// beginFlow sends the browser to a provider.
func (w Web) beginFlow(out http.ResponseWriter, r *http.Request, url, to string) {
	i := w.Control.rules.Load().issuerAt(url)
	if i == nil || i.console.ID == "" {
		w.fail(out, http.StatusBadRequest, to, errors.New("the access file of the node does not have this issuer"))
		return
	}
	page, begun, err := i.console.Begin(r.Context(), originOf(r)+"/sign-in")
	if err != nil {
		w.fail(out, http.StatusServiceUnavailable, to, err)
		return
	}
	flow{begun, url, []byte(to)}.keep(out, r)
	w.show(out, http.StatusOK, signIn{Next: page})
}

// finishFlow serves a browser that comes back from a provider.
func (w Web) finishFlow(out http.ResponseWriter, r *http.Request) {
	f, ok := flowOf(r, r.URL.Query().Get("state"))
	i, to := w.Control.rules.Load().issuerAt(f.Issuer), string(f.To)
	if !ok || i == nil || i.console.ID == "" {
		w.fail(out, http.StatusBadRequest, to, errors.New("it took too long, or began in another browser"))
		return
	}
	select { // anybody can make the node call the provider here
	case w.Control.redeeming <- struct{}{}:
		defer func() { <-w.Control.redeeming }()
	default:
		w.fail(out, http.StatusServiceUnavailable, to, errors.New("too many people are signing in at the moment"))
		return
	}
	tokens, err := i.console.Finish(r.Context(), f.Flow, r.URL.Query())
	if err != nil {
		failed := Admission{control: w.Control, call: w.call(r, api.Need{}), began: time.Now(), refusal: errors.Join(ErrUnauthenticated, err)}
		failed.End("unauthenticated", api.Subject{})
	} else {
		f.forget(out, r)
		err = w.openSession(out, r, tokens, isHTTPS(f.Redirect))
	}
	if err != nil {
		w.fail(out, http.StatusUnauthorized, to, err)
		return
	}
	if tokens.Refresh == "" && !i.console.Consent && slices.Contains(i.console.Scopes, "offline_access") {
		if more, ok := w.Control.unrefreshed.next(1); ok {
			w.Control.log.Warn(`got no refresh token for a session; the issuer may need "consent: true" in the access file`, "issuer", f.Issuer, "more", more)
		}
	}
	w.show(out, http.StatusOK, signIn{Next: w.localPath(to)})
}

package access

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"strings"

	"github.com/reprise-run/reprise/api"
)

// visitPrefix begins the token of a visit, and no other token.
const visitPrefix = "rpv_"

var errNoVisit = fmt.Errorf("%w: the call belongs to no request of a visitor, or that request has ended", ErrUnauthenticated)

type visitKey struct{}

// Visit guards a handler that calls its own node in the name of visitors, who need [Read] in some task hub.
// The handler shows [VisitToken] with each call. The node then checks and records the call as if the
// visitor had made it. A link from another site reaches the handler, with "cross-site" in the header Sec-Fetch-Site.
func (w Web) Visit(next http.Handler) http.Handler {
	need := api.Need{Role: api.RoleRead, Where: api.Somewhere}
	guarded := w.guard(need, true, http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		token := visitPrefix + rand.Text()
		w.Control.visits.Store(digestOf(token), r.Context().Value(admissionKey{}).(*Admission).call.Credentials)
		defer w.Control.visits.Delete(digestOf(token))
		next.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), visitKey{}, token)))
	}))
	if w.Control.HasFile() {
		return guarded
	}
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if _, err := w.Control.check(w.call(r, need)); err != nil { // signing in would not help
			http.Error(out, "Nobody can sign in, because the node has no access file. Give it one, or an HTTP address on loopback.", http.StatusForbidden)
			return
		}
		guarded.ServeHTTP(out, r)
	})
}

// VisitToken returns a token that stands for the visitor, from the context of a request in [Web.Visit]. Only
// this node knows the token, and only until the request ends. Error: [ErrUnauthenticated].
func VisitToken(ctx context.Context) (string, error) {
	if token, ok := ctx.Value(visitKey{}).(string); ok {
		return token, nil
	}
	return "", errNoVisit
}

// visitorFor returns the credentials of the visitor if the token of a visit is shown, and otherwise those
// that are shown. Nothing else counts beside such a token: the connection is the node's own.
func (c *Control) visitorFor(shown Credentials) (Credentials, error) {
	if !strings.HasPrefix(shown.Token, visitPrefix) {
		return shown, nil
	}
	visitor, ok := c.visits.Load(digestOf(shown.Token))
	if !ok {
		return Credentials{}, errNoVisit
	}
	c.connections.know(shown.Address)
	return visitor.(Credentials), nil
}

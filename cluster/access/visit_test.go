package access

import (
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/certs"
)

// The calls of a visit come with the certificate of the node. That must never count.
func TestVisitNeverActsAsTheNode(t *testing.T) {
	c, err := Open(Config{Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	node, err := url.Parse(certs.NodeURI("n1"))
	if err != nil {
		t.Fatal(err)
	}
	call := Call{Needs: api.Need{Role: api.RoleOperate}, Credentials: Credentials{Local: true, Certificate: &x509.Certificate{URIs: []*url.URL{node}}}}
	caller := ""
	pages := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if call.Token, err = VisitToken(r.Context()); err != nil {
			t.Fatal(err)
		}
		ctx, admission, err := c.Admit(t.Context(), call)
		if err != nil {
			t.Error(err)
		}
		admission.End("ok", api.Subject{})
		caller = CallerOf(ctx).Name
	})
	Web{Control: c, Local: true}.Visit(pages).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	if caller != anonymous {
		t.Errorf("the caller is %q", caller)
	}
	if _, _, err := c.Admit(t.Context(), call); !errors.Is(err, ErrUnauthenticated) {
		t.Errorf("a call after the request: %v", err)
	}
	if _, err := VisitToken(t.Context()); !errors.Is(err, ErrUnauthenticated) {
		t.Errorf("a token without a request: %v", err)
	}
	answer := httptest.NewRecorder()
	Web{Control: c}.Visit(pages).ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/", nil))
	if answer.Code != http.StatusForbidden {
		t.Errorf("a stranger who cannot sign in gets %d", answer.Code)
	}
}
